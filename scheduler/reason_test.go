package scheduler_test

import (
	"testing"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/scheduler"
)

func TestWhyAStageWaits(t *testing.T) {
	gpu8 := api.Requirements{GPUs: 1, GPUMemoryBytes: 8 * gib}
	broken := func(n *scheduler.Node) {
		n.Capability.Engines = append(n.Capability.Engines, api.Engine{Name: "peft", Reason: "python3 has no module torch"})
	}
	cpuOnly := func(n *scheduler.Node) {
		n.Capability.Engines = append(n.Capability.Engines, api.Engine{Name: "peft", Available: true, Devices: []string{"cpu"}})
	}
	tests := []struct {
		name   string
		nodes  []scheduler.Node
		kind   string
		needs  api.Requirements
		reason string
	}{
		{"no node at all", nil, "custom", api.Requirements{},
			"no node has joined yet"},
		{"all disconnected", []scheduler.Node{box("n1", 2, dead)}, "custom", api.Requirements{},
			"waiting for a node to connect; disconnected: n1"},
		{"all draining", []scheduler.Node{box("n1", 2, draining)}, "custom", api.Requirements{},
			"waiting for a node that accepts new work; draining: n1"},
		{"no GPU", []scheduler.Node{box("n1", 2)}, "training", gpu8,
			"no node has a GPU with 8 GiB free; closest: n1 (CPU only)"},
		{"no GPU, whatever its memory", []scheduler.Node{box("n1", 2)}, "training", api.Requirements{GPUs: 1},
			"no node has a GPU; closest: n1 (CPU only)"},
		{"small GPUs", []scheduler.Node{box("n1", 2), box("n2", 2, gpus(4)), box("n3", 2, gpus(6, 2))}, "training", gpu8,
			"no node has a GPU with 8 GiB free; closest: n3 (RTX 4090 with 6 GiB, RTX 4090 with 2 GiB)"},
		{"too few GPUs", []scheduler.Node{box("n1", 2, gpus(24)), box("n2", 2, gpus(4, 4, 4, 4, 4))},
			"training", api.Requirements{GPUs: 2, GPUMemoryBytes: 8 * gib},
			"no node has 2 GPUs with 8 GiB free each; closest: n1 (RTX 4090 with 24 GiB)"},
		{"many GPUs", []scheduler.Node{box("n2", 2, gpus(4, 4, 4, 4, 4))}, "training", gpu8,
			"no node has a GPU with 8 GiB free; closest: n2 (5 x RTX 4090 with 4 GiB)"},
		{"the node with the GPU is disconnected", []scheduler.Node{box("n1", 2), box("n2", 2, gpus(24), dead)}, "training", gpu8,
			"no node has a GPU with 8 GiB free; closest: n1 (CPU only); n2 would fit but is disconnected"},
		{"the node with the GPU is draining", []scheduler.Node{box("n1", 2), box("n2", 2, gpus(24), draining)}, "training", gpu8,
			"no node has a GPU with 8 GiB free; closest: n1 (CPU only); n2 would fit but is draining"},
		{"different GPUs", []scheduler.Node{box("n2", 2, gpus(1, 2, 3, 4, 5))}, "training", gpu8,
			"no node has a GPU with 8 GiB free; closest: n2 (RTX 4090 with 1 GiB, RTX 4090 with 2 GiB, RTX 4090 with 3 GiB and 2 more)"},
		{"busy GPUs of several", []scheduler.Node{box("lab-3", 2, gpus(24, 24, 4), used(scheduler.Used{GPUs: []int{0}}))},
			"training", api.Requirements{GPUs: 2, GPUMemoryBytes: 8 * gib},
			"waiting for a node with 2 free GPUs of 8 GiB each; closest: lab-3 (1 of 2 free)"},
		{"busy GPUs", []scheduler.Node{box("n1", 2), box("n2", 2, gpus(24, 24), used(scheduler.Used{GPUs: []int{0, 1}}))}, "training", gpu8,
			"waiting for a node with 1 free GPU of 8 GiB; closest: n2 (0 of 2 free)"},
		{"an engine that no node has", []scheduler.Node{box("n1", 2)}, "training", api.Requirements{Engine: "peft"},
			"no node can run the engine peft; closest: n1 (runs native)"},
		{"an engine that sees no GPU", []scheduler.Node{box("n1", 2, cpuOnly)}, "training", api.Requirements{Engine: "peft", GPUs: 1},
			"no node can run the engine peft on a GPU; closest: n1 (runs peft on cpu only)"},
		{"an engine that is broken", []scheduler.Node{box("n1", 2, broken)}, "training", api.Requirements{Engine: "peft"},
			"no node can run the engine peft; closest: n1 (python3 has no module torch)"},
		{"a label", []scheduler.Node{box("n1", 2), box("n2", 2, labels("zone", "b", "rack", "1"))},
			"custom", api.Requirements{Labels: map[string]string{"zone": "a", "rack": "1"}},
			"no node has the labels rack=1, zone=a; closest: n2 (has zone=b)"},
		{"a label that no node has", []scheduler.Node{box("n1", 2)}, "custom", api.Requirements{Labels: map[string]string{"zone": "a"}},
			"no node has the label zone=a; closest: n1 (has no label zone)"},
		{"cores", []scheduler.Node{box("n1", 2), box("n2", 4)}, "custom", api.Requirements{CPUCores: 16},
			"no node has 16 cores; closest: n2 (4 cores)"},
		{"memory", []scheduler.Node{box("n1", 2)}, "custom", api.Requirements{MemoryBytes: 20*gib + gib/2},
			"no node has 20.5 GiB of memory; closest: n1 (16 GiB)"},
		{"disk", []scheduler.Node{box("n1", 2)}, "custom", api.Requirements{DiskBytes: 1000 * gib},
			"no node has 1000 GiB of free disk space; closest: n1 (100 GiB free): delete files there or add a node"},
		{"a disk that has filled up since the node joined",
			[]scheduler.Node{box("n1", 2, func(n *scheduler.Node) { n.DiskFreeBytes = 3 << 20 })}, "custom", api.Requirements{DiskBytes: 10 * gib},
			"no node has 10 GiB of free disk space; closest: n1 (3 MiB free): delete files there or add a node"},
		{"cores in use", []scheduler.Node{box("n1", 2, used(scheduler.Used{CPUCores: 2})), box("n2", 4, used(scheduler.Used{CPUCores: 3}))},
			"custom", api.Requirements{CPUCores: 2},
			"waiting for a node with 2 free cores; closest: n2 (1 of 4 free)"},
		{"memory in use", []scheduler.Node{box("n1", 2, used(scheduler.Used{MemoryBytes: 16*gib - 500<<20}))},
			"custom", api.Requirements{MemoryBytes: gib},
			"waiting for a node with 1 GiB of free memory; closest: n1 (500 MiB of 16 GiB free)"},
		{"a running training", []scheduler.Node{box("n1", 2, used(scheduler.Used{Slots: []string{"training"}}))}, "training", api.Requirements{},
			"waiting for a node that is not already training or evaluating; busy: n1"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			d := scheduler.Plan(scheduler.View{Nodes: tt.nodes, Requests: []scheduler.Request{want("j", tt.kind, tt.needs)}}, noon)
			if len(d.Placements) != 0 || len(d.Waits) != 1 {
				t.Fatalf("%+v", d)
			}
			if got := d.Waits[0].Reason; got != tt.reason {
				t.Errorf("got  %s\nwant %s", got, tt.reason)
			}
		})
	}
}

func TestTheReasonReflectsTheWholePlan(t *testing.T) {
	v := scheduler.View{Nodes: []scheduler.Node{box("n1", 1)}, Requests: []scheduler.Request{
		want("a", "custom", api.Requirements{}), want("b", "custom", api.Requirements{}),
	}}
	d := scheduler.Plan(v, noon)
	if len(d.Waits) != 1 || d.Waits[0].JobID != "b" || d.Waits[0].Reason != "waiting for a node with 1 free core; closest: n1 (0 of 1 free)" {
		t.Errorf("%+v", d)
	}
}
