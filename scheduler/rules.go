package scheduler

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/internal/human"
)

// demand is what a stage requires and reserves. Stages with equal demands form a class. labels
// contains sorted lines, so that demands can be compared.
type demand struct {
	cores            int
	memory, disk     int64
	gpus             int
	gpuMemory        int64
	share            bool // the GPUs, of which only gpuMemory is needed
	engine, slot     string
	labels           string
	workspace        string
	takesWhatIsThere bool
}

func demandOf(r Request) demand {
	q := r.Requires
	d := demand{cores: q.CPUCores, memory: q.MemoryBytes, disk: max(q.DiskBytes, r.NeedsDiskBytes),
		gpus: q.GPUs, gpuMemory: q.GPUMemoryBytes, engine: q.Engine, workspace: r.Workspace}
	if d.gpuMemory > 0 && d.gpus == 0 {
		d.gpus = 1
	}
	d.share = q.ShareGPU && d.gpuMemory > 0
	if len(q.Labels) > 0 {
		lines := make([]string, 0, len(q.Labels))
		for k, v := range q.Labels {
			lines = append(lines, k+"="+v)
		}
		slices.Sort(lines)
		d.labels = strings.Join(lines, "\n")
	}
	if kind, _ := api.KindNamed(r.Kind); kind.OnePerNode && d.gpus == 0 {
		d.slot = SlotTraining
	}
	if d.cores == 0 {
		if d.slot == "" {
			d.cores = 1
		} else {
			d.takesWhatIsThere = true
		}
	}
	return d
}

// rule is one requirement on a node. The rules are in the order in which people would ask:
// the first one that no node passes is the reason for waiting.
type rule struct {
	pass func(n *node, d demand) bool
	// replicated holds the rule's name if the state machine checks the rule again. Leave it empty
	// in a new rule, and never change what such a rule passes: see Verify.
	replicated string
	// missing says what no node offers.
	missing func(d demand) string
	// nearest says what the closest node offers instead. close ranks the nodes: higher is
	// closer, and nil means that all are equally close.
	nearest func(n *node, d demand) string
	close   func(n *node, d demand) int64
	// state is set instead of nearest where all nodes fail for the same reason. They are
	// listed after it.
	state string
	// secret is set where the names of the nodes are not for everybody.
	secret bool
	// hint says what a user can do, if it is not obvious.
	hint string
}

// staticRules do not depend on what runs on the node.
var staticRules = []rule{
	{
		// This is the first rule, so that the others name only nodes that the workspace may use.
		pass: func(n *node, d demand) bool {
			return len(n.Workspaces) == 0 || slices.Contains(n.Workspaces, d.workspace)
		},
		replicated: "workspace",
		missing:    func(d demand) string { return "no node runs jobs of the workspace " + d.workspace },
		state:      "runs only jobs of other workspaces",
		secret:     true,
		hint:       "ask an admin of the mesh to let a node run them",
	}, {
		pass:    func(n *node, _ demand) bool { return n.Alive },
		missing: func(demand) string { return "waiting for a node to connect" },
		state:   "disconnected",
	}, {
		pass:       func(n *node, _ demand) bool { return !n.Drain },
		replicated: "drain",
		missing:    func(demand) string { return "waiting for a node that accepts new work" },
		state:      "draining",
	}, {
		pass: func(n *node, d demand) bool {
			return d.engine == "" || n.Capability.RunsEngine(d.engine, d.gpus > 0)
		},
		replicated: "engine",
		missing:    func(d demand) string { return api.NoEngine(d.engine, d.gpus > 0) },
		nearest:    func(n *node, d demand) string { return n.Capability.LacksEngine(d.engine) },
	}, {
		pass: func(n *node, d demand) bool {
			if d.labels == "" {
				return true
			}
			missing, _ := missingLabel(n, d)
			return missing == ""
		},
		missing: func(d demand) string {
			if strings.Contains(d.labels, "\n") {
				return "no node has the labels " + strings.ReplaceAll(d.labels, "\n", ", ")
			}
			return "no node has the label " + d.labels
		},
		nearest: func(n *node, d demand) string {
			label, _ := missingLabel(n, d)
			k, _, _ := strings.Cut(label, "=")
			if have, ok := n.Labels[k]; ok {
				return "has " + k + "=" + have
			}
			return "has no label " + k
		},
		close: func(n *node, d demand) int64 { _, matching := missingLabel(n, d); return matching },
	}, {
		pass: func(n *node, d demand) bool { return d.gpus == 0 || largeEnough(n.Capability.GPUs, d) >= d.gpus },
		missing: func(d demand) string {
			gpus := "a GPU"
			if d.gpus > 1 {
				gpus = fmt.Sprintf("%d GPUs", d.gpus)
			}
			return "no node has " + gpus + d.gpuMemoryAs(" with %s free")
		},
		nearest: func(n *node, _ demand) string { return listGPUs(n.Capability.GPUs) },
		close: func(n *node, d demand) int64 {
			best := int64(largeEnough(n.Capability.GPUs, d)) << 50
			for _, g := range n.Capability.GPUs {
				best = max(best, gpuMemory(g))
			}
			return best
		},
	}, {
		pass:    func(n *node, d demand) bool { return n.Capability.CPU.Cores >= max(d.cores, 0) },
		missing: func(d demand) string { return "no node has " + human.Plural(d.cores, "core") },
		nearest: func(n *node, _ demand) string { return human.Plural(n.Capability.CPU.Cores, "core") },
		close:   func(n *node, _ demand) int64 { return int64(n.Capability.CPU.Cores) },
	}, {
		pass:    func(n *node, d demand) bool { return n.Capability.MemoryBytes >= d.memory },
		missing: func(d demand) string { return "no node has " + size(d.memory) + " of memory" },
		nearest: func(n *node, _ demand) string { return size(n.Capability.MemoryBytes) },
		close:   func(n *node, _ demand) int64 { return n.Capability.MemoryBytes },
	}, {
		pass:    func(n *node, d demand) bool { return n.diskFree() >= d.disk },
		missing: func(d demand) string { return "no node has " + size(d.disk) + " of free disk space" },
		nearest: func(n *node, _ demand) string { return size(n.diskFree()) + " free" },
		close:   func(n *node, _ demand) int64 { return n.diskFree() },
		hint:    "delete files there or add a node",
	},
}

// capacityRules depend on what is free right now. Waiting helps.
var capacityRules = []rule{
	{
		pass:       func(n *node, d demand) bool { return d.slot == "" || !slices.Contains(n.slots, d.slot) },
		replicated: "training slot",
		missing:    func(demand) string { return "waiting for a node that is not already training or evaluating" },
		state:      "busy",
	}, {
		pass: func(n *node, d demand) bool { return d.gpus == 0 || largeEnough(n.open(d), d) >= d.gpus },
		missing: func(d demand) string {
			return "waiting for a node with " + human.Plural(d.gpus, "free GPU") + d.gpuMemoryAs(" of %s")
		},
		nearest: func(n *node, d demand) string {
			return fmt.Sprintf("%d of %d free", largeEnough(n.open(d), d), largeEnough(n.Capability.GPUs, d))
		},
		close: func(n *node, d demand) int64 { return int64(largeEnough(n.open(d), d)) },
	}, {
		pass:       func(n *node, d demand) bool { return n.freeCores >= d.cores },
		replicated: "cores",
		missing:    func(d demand) string { return "waiting for a node with " + human.Plural(d.cores, "free core") },
		nearest: func(n *node, _ demand) string {
			return fmt.Sprintf("%d of %d free", max(n.freeCores, 0), n.Capability.CPU.Cores)
		},
		close: func(n *node, _ demand) int64 { return int64(n.freeCores) },
	}, {
		pass:       func(n *node, d demand) bool { return n.freeMemory >= d.memory },
		replicated: "memory",
		missing:    func(d demand) string { return "waiting for a node with " + size(d.memory) + " of free memory" },
		nearest: func(n *node, _ demand) string {
			return size(max(n.freeMemory, 0)) + " of " + size(n.Capability.MemoryBytes) + " free"
		},
		close: func(n *node, _ demand) int64 { return n.freeMemory },
	},
}

func largeEnough(gpus []api.GPU, d demand) int {
	count := 0
	for _, g := range gpus {
		if gpuMemory(g) >= d.gpuMemory {
			count++
		}
	}
	return count
}

// missingLabel returns the first required label that a node lacks, and how many of the
// required labels it has.
func missingLabel(n *node, d demand) (label string, matching int64) {
	for line := range strings.SplitSeq(d.labels, "\n") {
		k, v, _ := strings.Cut(line, "=")
		if have, ok := n.Labels[k]; ok && have == v {
			matching++
		} else if label == "" {
			label = line
		}
	}
	return label, matching
}
