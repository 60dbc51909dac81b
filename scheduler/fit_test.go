package scheduler_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/scheduler"
)

// Every submitted training run asks this for each node. It once crashed as soon as one node was draining.
func TestADrainingNodeSuitsNoStage(t *testing.T) {
	for state, n := range map[string]scheduler.Node{"draining": {Alive: true, Drain: true}, "disconnected": {}} {
		if ok, has := scheduler.Suits(n, scheduler.Request{}); ok || has != state {
			t.Errorf("Suits returns %v, %q; want false, %q", ok, has, state)
		}
	}
}

// Servers replay old logs with Verify, so no row may ever change: see there.
func TestWhatTheStateMachineAcceptsNeverChanges(t *testing.T) {
	half := used(scheduler.Used{CPUCores: 2, MemoryBytes: 8 * gib,
		GPUs: []int{0}, Shared: []scheduler.GPUPart{{Index: 1, MemoryBytes: 4 * gib}}})
	training := used(scheduler.Used{Slots: []string{"training"}})
	only := func(workspace string) func(*scheduler.Node) {
		return func(n *scheduler.Node) { n.Workspaces = []string{workspace} }
	}
	engine := func(e api.Engine) func(*scheduler.Node) {
		return func(n *scheduler.Node) { n.Capability.Engines = []api.Engine{e} }
	}
	part := func(gpu int, bytes int64) api.Devices {
		return api.Devices{GPUs: []int{gpu}, GPUMemoryBytes: bytes, SharedGPU: true}
	}
	// The stage requires far more than any node has, but only its engine counts.
	r := scheduler.Request{Workspace: "teal", Kind: "training", Requires: everything(t)}
	r.Requires.Engine = "peft"
	for name, c := range map[string]struct {
		node    func(*scheduler.Node)
		devices api.Devices
		slot    string
		refusal string
	}{
		"a node without a lease":     {node: dead},
		"a draining node":            {node: draining, refusal: "draining"},
		"a node of the workspace":    {node: only("teal")},
		"a node of another one":      {node: only("blue"), refusal: "other workspaces"},
		"an engine that is broken":   {node: engine(api.Engine{Name: "peft"}), refusal: "engine"},
		"an engine only for the CPU": {node: engine(api.Engine{Name: "peft", Available: true, Devices: []string{"cpu"}}), devices: part(0, 1)},
		"a free slot":                {node: half, slot: "training"},
		"a slot in use":              {node: training, slot: "training", refusal: "training slot"},
		"no slot":                    {node: training},
		"all that is left":           {node: half, devices: api.Devices{CPUCores: 2, MemoryBytes: 8 * gib, GPUs: []int{2}}},
		"a core too many":            {node: half, devices: api.Devices{CPUCores: 3}, refusal: "cores"},
		"a byte too many":            {node: half, devices: api.Devices{MemoryBytes: 8*gib + 1}, refusal: "memory"},
		"a GPU in use":               {node: half, devices: api.Devices{GPUs: []int{0}}, refusal: "GPU 0"},
		"a part of a GPU in use":     {node: half, devices: part(0, 1), refusal: "GPU 0"},
		"all of a shared GPU":        {node: half, devices: api.Devices{GPUs: []int{1}}, refusal: "GPU 1"},
		"the rest of a shared GPU":   {node: half, devices: part(1, 4*gib)},
		"more than the rest":         {node: half, devices: part(1, 4*gib+1), refusal: "GPU 1"},
		"an empty part":              {node: half, devices: part(2, 0), refusal: "GPU 2"},
		"the same GPU twice":         {node: half, devices: api.Devices{GPUs: []int{2, 2}}, refusal: "GPU 2"},
		"a GPU that is gone":         {node: half, devices: api.Devices{GPUs: []int{3}}, refusal: "GPU 3"},
	} {
		err := scheduler.Verify(box("n", 4, gpus(8, 8, 8), c.node), r, scheduler.Placement{Devices: c.devices, Slot: c.slot})
		if (err == nil) != (c.refusal == "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("%s: got %v, want %q", name, err, c.refusal)
		}
	}
}

// everything returns requirements of which no node meets any. It includes fields that are added later.
func everything(t *testing.T) api.Requirements {
	var r api.Requirements
	for field, v := range reflect.ValueOf(&r).Elem().Fields() {
		switch {
		case v.CanInt():
			v.SetInt(1 << 50)
		case v.Kind() == reflect.Bool:
			v.SetBool(true)
		case v.Kind() == reflect.String:
			v.SetString("unheard-of")
		case field.Name == "Labels":
			r.Labels = map[string]string{"zone": "nowhere"}
		default:
			t.Fatalf("give Requirements.%s a value here that no node meets", field.Name)
		}
	}
	return r
}

func TestEveryRequirementHasARule(t *testing.T) {
	for field, v := range reflect.ValueOf(everything(t)).Fields() {
		var one api.Requirements
		reflect.ValueOf(&one).Elem().FieldByIndex(field.Index).Set(v)
		if ok, _ := scheduler.Suits(box("n", 4), want("j", "custom", one)); ok && !one.ShareGPU { // which only allows more
			t.Errorf("a node that lacks Requirements.%s suits a stage that requires it: add a rule to rules.go", field.Name)
		}
	}
}
