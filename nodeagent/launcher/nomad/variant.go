package nomad

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"

	nomad "github.com/hashicorp/nomad/api"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/nodeagent/launcher/remote"
)

// fromVersion is a variant's meta key with the version of the job that it is a copy of.
const fromVersion = "tunemesh_copy_of_version"

// variant returns the copy of the job for stages with the resources of a task. It registers the copy
// if there is none, or if the job has changed since.
func (c *Cluster) variant(ctx context.Context, t remote.Task) (string, error) {
	job, read, err := c.stageJob(ctx)
	if err != nil {
		return "", err
	}
	task := workerOf(job)
	nodes, err := c.nodes(ctx, job)
	if err != nil {
		return "", err
	}
	resize(task.Resources, t, nodes)
	id := *job.ID + "-" + nameOf(task.Resources)
	version := strconv.FormatUint(*job.JobModifyIndex, 10)
	have, _, err := c.client.Jobs().Info(id, read)
	if err == nil && have.Meta[fromVersion] == version && (have.Stop == nil || !*have.Stop) {
		return id, nil
	}
	if err != nil && status(err) != http.StatusNotFound {
		return "", fmt.Errorf("nomad: job for stages: %w", err)
	}
	job.ID, job.Name = &id, &id
	if job.Meta == nil {
		job.Meta = map[string]string{}
	}
	job.Meta[fromVersion] = version
	runOnce(job)
	write, err := c.writing(ctx)
	if err != nil {
		return "", err
	}
	if _, _, err := c.client.Jobs().Register(job, write); err != nil {
		return "", refused(fmt.Errorf("nomad: register the job for stages with %s: %w", nameOf(task.Resources), err))
	}
	return id, nil
}

// stageJob returns the job for stages, which has a worker, and the options that it was read with.
func (c *Cluster) stageJob(ctx context.Context) (*nomad.Job, *nomad.QueryOptions, error) {
	read, err := c.reading(ctx)
	if err != nil {
		return nil, nil, err
	}
	job, _, err := c.client.Jobs().Info(c.cfg.Job, read)
	switch {
	case status(err) == http.StatusNotFound:
		err = &contract.Error{Class: contract.ClassResources, Code: "LAUNCH_FAILED",
			Message: fmt.Sprintf("Nomad has no job %s, which says how to run stages", c.cfg.Job),
			Hint:    "register it: nomad job run nomad/tunemesh-stage.nomad.hcl"}
	case err != nil:
		err = fmt.Errorf("nomad: job for stages: %w", err)
	case workerOf(job) == nil:
		err = &contract.Error{Class: contract.ClassResources, Code: "LAUNCH_FAILED",
			Message: fmt.Sprintf("the Nomad job %s is not a job for stages: it needs parameterized and a task with dispatch_payload", c.cfg.Job),
			Hint:    "register the job in nomad/tunemesh-stage.nomad.hcl"}
	}
	return job, read, err
}

// workerOf returns the task that runs the worker: the one that gets the ticket.
func workerOf(job *nomad.Job) *nomad.Task {
	if job.ParameterizedJob == nil {
		return nil
	}
	for _, g := range job.TaskGroups {
		for _, t := range g.Tasks {
			if t.DispatchPayload != nil && t.Resources != nil {
				return t
			}
		}
	}
	return nil
}

// runOnce makes Nomad never start a second worker for a task. The mesh starts another attempt itself,
// with a new fence and the last checkpoint.
func runOnce(job *nomad.Job) {
	never, off, fail, original := 0, false, nomad.RestartPolicyModeFail, nomad.ReconcileOption(nomad.ReconcileOptionKeepOriginal)
	for _, g := range job.TaskGroups {
		g.RestartPolicy = &nomad.RestartPolicy{Attempts: &never, Mode: &fail}
		g.ReschedulePolicy = &nomad.ReschedulePolicy{Attempts: &never, Unlimited: &off}
		if g.Disconnect != nil {
			g.Disconnect.Replace, g.Disconnect.Reconcile = &off, &original
		}
		for _, t := range g.Tasks {
			t.RestartPolicy = nil
		}
	}
}

// resize sets the resources of the worker. What the task does not say stays as in the job.
func resize(r *nomad.Resources, t remote.Task, nodes []*nomad.NodeListStub) {
	if t.CPUCores > 0 {
		// Nomad counts MHz. A stage that takes all cores means those of one machine.
		most, perCore := 1, int64(1000)
		for i, n := range nodes {
			cpu := n.NodeResources.Cpu
			if cpu.TotalCpuCores == 0 {
				continue
			}
			most = max(most, int(cpu.TotalCpuCores))
			if speed := cpu.CpuShares / int64(cpu.TotalCpuCores); i == 0 || speed < perCore {
				perCore = speed
			}
		}
		mhz := int(perCore) * min(t.CPUCores, most)
		r.CPU, r.Cores = &mhz, nil
	}
	if t.MemoryBytes > 0 {
		// Few sizes need few copies of the job.
		const step = 256
		mb := int((t.MemoryBytes>>20 + step - 1) / step * step)
		r.MemoryMB, r.MemoryMaxMB = &mb, nil
	}
	if len(t.GPUs) > 0 {
		r.Devices = devices(t.GPUs)
	}
}

// devices requests GPUs by their models, as the scheduler of the mesh has counted them.
func devices(gpus []api.GPU) []*nomad.RequestedDevice {
	count := map[string]uint64{}
	for _, g := range gpus {
		count[g.Name]++
	}
	var out []*nomad.RequestedDevice
	for _, name := range slices.Sorted(maps.Keys(count)) {
		n := count[name]
		out = append(out, &nomad.RequestedDevice{Name: name, Count: &n})
	}
	return out
}

// nameOf returns a name for resources, such as 4890mhz-2048mb-gpu-1a2b3c4d.
func nameOf(r *nomad.Resources) string {
	name := fmt.Sprintf("%dmhz-%dmb", value(r.CPU), value(r.MemoryMB))
	if len(r.Devices) == 0 {
		return name
	}
	h := sha256.New()
	for _, d := range r.Devices {
		fmt.Fprintf(h, "%s\x00%d\x00", d.Name, *d.Count)
	}
	return name + "-gpu-" + hex.EncodeToString(h.Sum(nil)[:4])
}

func value(p *int) int {
	if p == nil {
		return 0
	}
	return *p
}
