package scheduler_test

import (
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/scheduler"
)

// Stages that need little memory can share a GPU. One that does not say so gets a GPU for itself.
func TestSmallStagesShareAGPU(t *testing.T) {
	const gib = 1 << 30
	node := scheduler.Node{ID: "n", Alive: true, Capability: api.Capability{CPU: api.CPU{Cores: 64}, MemoryBytes: 1 << 40, GPUs: []api.GPU{
		{Index: 0, Kind: "cuda", MemoryBytes: 24 * gib, MemoryFreeBytes: 23 * gib}, {Index: 1, Kind: "cuda", MemoryBytes: 24 * gib},
	}}}
	var requests []scheduler.Request
	for i, r := range []api.Requirements{
		{GPUMemoryBytes: 10 * gib, ShareGPU: true}, {GPUMemoryBytes: 10 * gib, ShareGPU: true},
		{GPUs: 1}, {GPUMemoryBytes: 10 * gib, ShareGPU: true},
	} {
		requests = append(requests, scheduler.Request{JobID: string(rune('a' + i)), Stage: "s", Kind: "custom", Requires: r})
	}
	plan := scheduler.Plan(scheduler.View{Nodes: []scheduler.Node{node}, Requests: requests}, noon)
	where := map[string]api.Devices{}
	for _, p := range plan.Placements {
		where[p.JobID] = p.Devices
	}
	a, b, c := where["a"], where["b"], where["c"]
	if len(where) != 3 || a.GPUs[0] != b.GPUs[0] || c.GPUs[0] == a.GPUs[0] || !a.SharedGPU || a.GPUMemoryBytes != 10*gib || c.SharedGPU {
		t.Fatalf("placed %+v", where)
	}
	if len(plan.Waits) != 1 || !strings.Contains(plan.Waits[0].Reason, "free GPU of 10 GiB") {
		t.Errorf("the last one waits: %+v", plan.Waits)
	}

	// What runs already counts too.
	node.Used = scheduler.Used{GPUs: []int{1}, Shared: []scheduler.GPUPart{{Index: 0, MemoryBytes: 15 * gib}}}
	small := scheduler.Request{JobID: "d", Stage: "s", Kind: "custom", Requires: api.Requirements{GPUMemoryBytes: 9 * gib, ShareGPU: true}}
	if p := scheduler.Plan(scheduler.View{Nodes: []scheduler.Node{node}, Requests: []scheduler.Request{small}},
		noon).Placements; len(p) != 1 || p[0].Devices.GPUs[0] != 0 {
		t.Errorf("9 of 9 GiB: placed %+v", p)
	}
	small.Requires.GPUMemoryBytes++
	if p := scheduler.Plan(scheduler.View{Nodes: []scheduler.Node{node}, Requests: []scheduler.Request{small}}, noon).Placements; len(p) != 0 {
		t.Errorf("more than 9 of 9 GiB: placed %+v", p)
	}
}
