package nomad

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"time"

	nomad "github.com/hashicorp/nomad/api"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/nodeagent/launcher/remote"
)

// enginesKey is the meta key of the job for stages that lists further engines in the workers' image,
// separated by commas: peft.
const enginesKey = "engines"

// nodes returns the machines that can run a job.
func (c *Cluster) nodes(ctx context.Context, job *nomad.Job) ([]*nomad.NodeListStub, error) {
	read, err := c.reading(ctx)
	if err != nil {
		return nil, err
	}
	read.Params = map[string]string{"resources": "true"}
	all, _, err := c.client.Nodes().List(read)
	if err != nil {
		return nil, fmt.Errorf("nomad: list the machines: %w", err)
	}
	driver := workerOf(job).Driver
	return slices.DeleteFunc(all, func(n *nomad.NodeListStub) bool {
		d := n.Drivers[driver]
		inCenter := slices.ContainsFunc(job.Datacenters, func(pattern string) bool {
			ok, _ := path.Match(pattern, n.Datacenter)
			return ok
		})
		inPool := job.NodePool == nil || *job.NodePool == nomad.NodePoolAll || *job.NodePool == n.NodePool
		return n.Status != "ready" || n.SchedulingEligibility != "eligible" ||
			d == nil || !d.Healthy || n.NodeResources == nil || !inCenter || !inPool
	}), nil
}

// Capability implements remote.Backend. It counts the machines in the datacenters and the node pool of
// the job for stages that have its driver.
func (c *Cluster) Capability(ctx context.Context) (api.Capability, error) {
	job, _, err := c.stageJob(ctx)
	if err != nil {
		return api.Capability{}, err
	}
	nodes, err := c.nodes(ctx, job)
	if err != nil {
		return api.Capability{}, err
	}
	slices.SortFunc(nodes, func(a, b *nomad.NodeListStub) int { return cmp.Compare(a.ID, b.ID) })
	out := api.Capability{Hostname: "nomad", CPU: api.CPU{Model: fmt.Sprintf("%d Nomad clients", len(nodes))}}
	for _, n := range nodes {
		out.OS, out.Arch = n.Attributes["kernel.name"], n.Attributes["cpu.arch"]
		out.CPU.Cores += int(n.NodeResources.Cpu.TotalCpuCores)
		out.MemoryBytes += n.NodeResources.Memory.MemoryMB << 20
		if r := n.ReservedResources; r != nil {
			out.MemoryBytes -= int64(r.Memory.MemoryMB) << 20
		}
		for _, d := range n.NodeResources.Devices {
			out.GPUs = append(out.GPUs, gpus(d, len(out.GPUs))...)
		}
	}
	out.Engines = remote.Engines(job.Meta[enginesKey], out.GPUs)
	return out, nil
}

// gpus returns the healthy GPUs of a group of equal devices. Their name is what a job requests.
func gpus(d *nomad.NodeDeviceResource, first int) []api.GPU {
	kind := map[string]string{"nvidia": "cuda", "amd": "rocm"}[d.Vendor]
	if d.Type != "gpu" || kind == "" {
		return nil
	}
	g := api.GPU{Kind: kind, Name: d.ID()}
	if m := d.Attributes["memory"]; m != nil && m.IntVal != nil {
		unit := map[string]int64{"MiB": 1 << 20, "GiB": 1 << 30, "MB": 1e6, "GB": 1e9}[m.Unit]
		g.MemoryBytes = *m.IntVal * max(unit, 1)
	}
	var out []api.GPU
	for _, instance := range d.Instances {
		if instance.Healthy {
			g.Index, g.UUID = first+len(out), instance.ID
			out = append(out, g)
		}
	}
	return out
}

// Isolation implements remote.Backend.
func (c *Cluster) Isolation() api.Isolation {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	job, _, err := c.stageJob(ctx)
	if err != nil {
		return api.Isolation{Level: api.IsolationNone, Detail: "unknown: " + err.Error()}
	}
	driver := workerOf(job).Driver
	if driver == "raw_exec" {
		return api.Isolation{Level: api.IsolationNone, Detail: "a stage can read all files that Nomad's client can read: use another driver than raw_exec in the job for stages"}
	}
	return api.Isolation{Level: api.IsolationFull,
		Detail: "each stage runs in an allocation of its own, with the driver " + driver + ", and has no credentials of the mesh"}
}
