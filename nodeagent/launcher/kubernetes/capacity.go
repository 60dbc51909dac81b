package kubernetes

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"strconv"
	"strings"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/nodeagent/launcher/remote"
)

// Labels that the GPU feature discovery gives to machines.
const (
	productLabel = "nvidia.com/gpu.product"
	memoryLabel  = "nvidia.com/gpu.memory" // MiB
)

type node struct {
	Metadata metadata
	Spec     struct{ Unschedulable bool }
	Status   struct {
		Allocatable map[string]string
		Conditions  []condition
		NodeInfo    struct{ OperatingSystem, Architecture string }
	}
}

// fits reports whether stages can run on a machine.
func (n node) fits(selector map[string]any) bool {
	for name, value := range selector {
		if n.Metadata.Labels[name] != value {
			return false
		}
	}
	for _, c := range n.Status.Conditions {
		if c.Type == "Ready" {
			return c.Status == "True" && !n.Spec.Unschedulable
		}
	}
	return false
}

// Capability implements remote.Backend. It counts the machines that the PodTemplate selects.
func (c *Cluster) Capability(ctx context.Context) (api.Capability, error) {
	template, err := c.stageTemplate(ctx)
	if err != nil {
		return api.Capability{}, err
	}
	var all struct{ Items []node }
	if err := c.do(ctx, http.MethodGet, "/api/v1/nodes", nil, &all); err != nil {
		return api.Capability{}, err
	}
	selector, _ := template.Template.Spec["nodeSelector"].(map[string]any)
	out, machines := api.Capability{Hostname: "kubernetes"}, 0
	for _, n := range all.Items {
		if !n.fits(selector) {
			continue
		}
		machines++
		out.OS, out.Arch = n.Status.NodeInfo.OperatingSystem, n.Status.NodeInfo.Architecture
		out.CPU.Cores += int(quantity(n.Status.Allocatable["cpu"]))
		out.MemoryBytes += int64(quantity(n.Status.Allocatable["memory"]))
		for _, g := range []api.GPU{{Kind: "cuda", Name: "nvidia.com/gpu"}, {Kind: "rocm", Name: "amd.com/gpu"}} {
			count := int(quantity(n.Status.Allocatable[g.Name]))
			if product := n.Metadata.Labels[productLabel]; product != "" && g.Kind == "cuda" {
				g.Name = product
				g.MemoryBytes = int64(quantity(n.Metadata.Labels[memoryLabel])) << 20
			}
			for range count {
				g.Index = len(out.GPUs)
				out.GPUs = append(out.GPUs, g)
			}
		}
	}
	out.CPU.Model = fmt.Sprintf("%d Kubernetes nodes", machines)
	out.Engines = remote.Engines(template.Metadata.Annotations[enginesKey], out.GPUs)
	return out, nil
}

// Isolation implements remote.Backend.
func (c *Cluster) Isolation() api.Isolation {
	return api.Isolation{Level: api.IsolationFull, Detail: "each stage runs in a pod of its own and has no credentials of the mesh"}
}

// quantity returns the value of a quantity such as 1500m, 16Gi or 3, or 0 if it is none.
func quantity(s string) float64 {
	units := map[string]float64{"m": 1e-3, "": 1, "k": 1e3, "M": 1e6, "G": 1e9,
		"T": 1e12, "Ki": 1 << 10, "Mi": 1 << 20, "Gi": 1 << 30, "Ti": 1 << 40}
	number := strings.TrimRight(s, "mkKMGTi")
	value, err := strconv.ParseFloat(number, 64)
	if err != nil || math.IsNaN(value) {
		return 0
	}
	return value * units[s[len(number):]]
}
