package rest

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/scheduler"
	"github.com/tunemesh/tunemesh/trainer/plan"
)

// bestMachine returns the resources of the node with the most memory for a training run, and what
// to tell the user about each node. If no node has the engine, it chooses among the nodes that
// lack nothing else. If there is none either, the machine is unknown, the node is nil, and nothing
// is refused.
func bestMachine(nodes []api.Node, n api.StageSpec, c contract.TrainingConfig) (plan.Machine, *api.Node, []api.PlanNode) {
	const lacksEngine, suitable = 1, 2
	best, bestRank := plan.Machine{}, 0
	var bestNode *api.Node
	if n.Requires.Engine == "peft" {
		best.Torch = torchOn(n, api.GPU{Kind: "rocm"}, c) // computes in BF16, like most GPUs today
	}
	list := []api.PlanNode{}
	for i := range nodes {
		node := &nodes[i]
		canRun, reason := suits(node, n)
		list = append(list, api.PlanNode{Node: cmp.Or(node.Name, node.ID), CanRun: canRun, Reason: reason})
		var m plan.Machine
		var rank int
		switch {
		case canRun:
			m, rank = machineOf(node, n, c), suitable
		case lacksOnlyEngine(node, n):
			m, rank = machineOf(node, n, c), lacksEngine
			m.MemoryLabel += " once it has the engine"
		default:
			continue
		}
		if rank > bestRank || rank == bestRank && m.Memory > best.Memory {
			best, bestRank, bestNode = m, rank, node
		}
	}
	return best, bestNode, list
}

// request returns what the scheduler is asked to place for a training run. Its memory is left out:
// the plan chooses settings that fit into the memory of the best node.
func request(n api.StageSpec) scheduler.Request {
	return scheduler.Request{Stage: n.Name, Kind: n.Kind, Requires: api.Requirements{Engine: n.Requires.Engine, GPUs: gpusOf(n.Requires), Labels: n.Requires.Labels}}
}

// schedulerNode returns a node as the scheduler would see it if it were connected and idle.
func schedulerNode(n *api.Node) scheduler.Node {
	return scheduler.Node{ID: n.ID, Name: n.Name, Labels: n.Labels, Alive: true, Drain: n.Drain, Capability: n.Capability}
}

// suits reports whether a node could run the training, whatever its memory. The reason names the
// hardware that the training would use, or what the node lacks.
func suits(node *api.Node, n api.StageSpec) (ok bool, reason string) {
	if node.Approval != "" {
		return false, "not approved"
	}
	if ok, has := scheduler.Suits(schedulerNode(node), request(n)); !ok {
		return false, has
	}
	engine := n.Requires.Engine
	if gpus := gpusOf(n.Requires); engine == "peft" && gpus > 0 {
		g := largestGPUs(node)[gpus-1]
		return true, fmt.Sprintf("%s with %s", g.Name, plan.Bytes(g.MemoryBytes))
	}
	reason = fmt.Sprintf("CPU, %s", plan.Bytes(node.Capability.MemoryBytes))
	if i := slices.IndexFunc(node.Capability.Engines, func(e api.Engine) bool { return e.Name == engine }); i >= 0 && node.Capability.Engines[i].Version != "" {
		reason += ", " + node.Capability.Engines[i].Version
	}
	return true, reason
}

// lacksOnlyEngine reports whether a node could run the training if the engine were installed.
func lacksOnlyEngine(node *api.Node, n api.StageSpec) bool {
	with := *node
	with.Capability.Engines = []api.Engine{{Name: n.Requires.Engine, Available: true}}
	ok, _ := suits(&with, n)
	return ok
}

// machineOf returns the resources that a suitable node offers to a training run.
func machineOf(node *api.Node, n api.StageSpec, c contract.TrainingConfig) plan.Machine {
	m := plan.Machine{Memory: node.Capability.MemoryBytes, Cores: node.Capability.CPU.Cores,
		MemoryLabel: fmt.Sprintf("on node %s, which has the most", node.Name)}
	if n.Requires.Engine == "peft" {
		m.Torch = torchOn(n, api.GPU{}, c)
		if gpus := gpusOf(n.Requires); gpus > 0 {
			g := largestGPUs(node)[gpus-1] // the smallest of those that the training would get
			m.Torch = torchOn(n, g, c)
			m.Memory, m.MemoryLabel = g.MemoryBytes, fmt.Sprintf("on %s of node %s, which has the largest", g.Name, node.Name)
		}
		return m
	}
	m.BF16 = slices.Contains(node.Capability.CPU.Features, "avx512_bf16")
	if len(node.Capability.CPU.Features) > 0 {
		m.Kernels = plan.PureGo
	}
	for _, isa := range []string{"avx512f", "avx2"} {
		if slices.Contains(node.Capability.CPU.Features, isa) {
			m.Kernels = isa
			break
		}
	}
	return m
}

// torchOn returns how peft computes on a GPU, or on the CPU if the stage reserves no GPU.
func torchOn(n api.StageSpec, g api.GPU, c contract.TrainingConfig) *plan.Torch {
	accelerator, known := contract.AcceleratorFor(g.Kind)
	if gpusOf(n.Requires) == 0 || !known {
		return plan.TorchOn("cpu", false, c)
	}
	version, _, _ := strings.Cut(g.ComputeCapability, ".")
	major, _ := strconv.Atoi(version) // 0 if it is unknown
	return plan.TorchOn(accelerator.TorchDevice, accelerator.ComputesBF16(major), c)
}

// largestGPUs returns a node's GPUs, the one with the most memory first.
func largestGPUs(node *api.Node) []api.GPU {
	return slices.SortedStableFunc(slices.Values(node.Capability.GPUs), func(a, b api.GPU) int { return cmp.Compare(b.MemoryBytes, a.MemoryBytes) })
}

// gpusOf returns how many GPUs a stage reserves.
func gpusOf(r api.Requirements) int {
	if r.GPUMemoryBytes > 0 {
		return max(r.GPUs, 1)
	}
	return r.GPUs
}

// tooFewGPUs returns an error if a training run has more workers than GPUs.
func tooFewGPUs(c contract.TrainingConfig, n api.StageSpec) (api.FieldError, bool) {
	gpus := gpusOf(n.Requires)
	if n.Requires.Engine != "peft" || gpus == 0 || c.Workers <= gpus {
		return api.FieldError{}, false
	}
	field := "requires.gpus"
	if c.GPUs > 0 {
		field = gpusField
	}
	return api.FieldError{Field: "training.workers",
		Message: fmt.Sprintf("is %d, but each worker needs a GPU and the stage reserves only %d: set %s to %d, or this to %d", c.Workers, gpus, field, c.Workers, gpus)}, true
}

// waitReason returns why a stage that is submitted now would have to wait, in the scheduler's
// words, or "" if some node could run it.
func waitReason(n api.StageSpec, nodes []api.Node) string {
	view := scheduler.View{Requests: []scheduler.Request{request(n)}}
	for i := range nodes {
		if nodes[i].Approval == "" {
			view.Nodes = append(view.Nodes, schedulerNode(&nodes[i]))
		}
	}
	if len(nodes) > 0 && len(view.Nodes) == 0 {
		return "no node has been approved yet"
	}
	if waits := scheduler.Plan(view, time.Time{}).Waits; len(waits) > 0 {
		return waits[0].Reason
	}
	return ""
}
