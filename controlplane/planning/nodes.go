package planning

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/internal/human"
	"github.com/tunemesh/tunemesh/scheduler"
	"github.com/tunemesh/tunemesh/trainer/plan"
)

// assumedLength is the assumed length of the longest sample, in tokens, if max_length is not set. The real
// length is unknown because the data are not tokenized yet.
const assumedLength = 512

// fitted is a training run as planned for the best node.
type fitted struct {
	plan    plan.Plan
	machine plan.Machine
	node    *api.Node      // nil if none can run it
	nodes   []api.PlanNode // what to tell the user about each
}

// fitToBest chooses the open settings of a training run for the node with the most memory. If no node has
// the engine, it chooses among those that lack nothing else. If there is none either, the hardware is
// unknown and nothing is refused.
func fitToBest(nodes []api.Node, n api.StageSpec, c contract.Config, shape plan.Shape) (best fitted, err error) {
	const lacksEngine, suitable = 1, 2
	bestRank := 0
	if n.Requires.Engine == "peft" {
		best.machine.Torch = torchOn(n, api.GPU{Kind: "rocm"}, c.Training) // computes in BF16, like most GPUs today
	}
	best.nodes = []api.PlanNode{}
	for i := range nodes {
		node := &nodes[i]
		canRun, reason := suits(node, n)
		best.nodes = append(best.nodes, api.PlanNode{Node: nameOf(node), CanRun: canRun, Reason: reason})
		if !canRun && !lacksOnlyEngine(node, n) {
			continue
		}
		m, rank := machineOf(node, n, c.Training), suitable
		if !canRun {
			m.MemoryLabel, rank = m.MemoryLabel+" once it has the engine", lacksEngine
		}
		if rank > bestRank || rank == bestRank && m.Memory > best.machine.Memory {
			best.machine, best.node, bestRank = m, node, rank
		}
	}
	best.plan, err = plan.ChooseSettings(c.Training, shape, best.machine, longestSample(c, shape))
	return best, err
}

func nameOf(n *api.Node) string { return cmp.Or(n.Name, n.ID) }

func longestSample(c contract.Config, shape plan.Shape) plan.Data {
	answers := 1
	if c.Task == preferenceTask {
		answers = 2
	}
	if n := c.Preprocessing.MaxLength; n > 0 {
		return plan.Data{Length: answers * min(n, shape.Context)}
	}
	return plan.Data{Length: answers * min(assumedLength, shape.Context), Assume: "assumed"}
}

// request returns what the scheduler is asked to place for a training run. Its memory, cores and disk
// are left out: the plan chooses settings that fit the best node.
func request(n api.StageSpec) scheduler.Request {
	r := n.Requires // so that a new kind of requirement counts here too
	r.GPUs, r.GPUMemoryBytes, r.MemoryBytes, r.CPUCores, r.DiskBytes = r.GPUCount(), 0, 0, 0, 0
	return scheduler.Request{Stage: n.Name, Kind: n.Kind, Requires: r}
}

// schedulerNode returns a node as the scheduler would see it if it were connected and idle.
func schedulerNode(n *api.Node) scheduler.Node {
	return scheduler.Node{ID: n.ID, Name: n.Name, Labels: n.Labels, Alive: true, Drain: n.Drain, Capability: n.Capability}
}

// suits reports whether a node could run a stage, whatever its memory. The reason names the
// hardware that the stage would use, or what the node lacks.
func suits(node *api.Node, n api.StageSpec) (ok bool, reason string) {
	if node.Approval != "" {
		return false, "not approved"
	}
	if ok, has := scheduler.Suits(schedulerNode(node), request(n)); !ok {
		return false, has
	}
	if onGPU(n) {
		g := largestGPUs(node)[n.Requires.GPUCount()-1]
		return true, fmt.Sprintf("%s with %s", g.Name, human.Memory(g.MemoryBytes))
	}
	reason = fmt.Sprintf("CPU, %s", human.Memory(node.Capability.MemoryBytes))
	engines := node.Capability.Engines
	if i := slices.IndexFunc(engines, func(e api.Engine) bool { return e.Name == n.Requires.Engine }); i >= 0 && engines[i].Version != "" {
		reason += ", " + engines[i].Version
	}
	return true, reason
}

// lacksOnlyEngine reports whether a node could run a stage if the engine were installed.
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
		if gpus := n.Requires.GPUCount(); gpus > 0 {
			g := largestGPUs(node)[gpus-1] // the smallest of those that the stage would get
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
	if n.Requires.GPUCount() == 0 || !known {
		return plan.TorchOn("cpu", false, c)
	}
	version, _, _ := strings.Cut(g.ComputeCapability, ".")
	major, _ := strconv.Atoi(version) // 0 if it is unknown
	return plan.TorchOn(accelerator.TorchDevice, accelerator.ComputesBF16(major), c)
}

// largestGPUs returns a node's GPUs, the one with the most memory first.
func largestGPUs(node *api.Node) []api.GPU {
	byMemory := func(a, b api.GPU) int { return cmp.Compare(b.MemoryBytes, a.MemoryBytes) }
	return slices.SortedStableFunc(slices.Values(node.Capability.GPUs), byMemory)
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
