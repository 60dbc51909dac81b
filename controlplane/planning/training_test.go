package planning_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
)

// A training run is planned even if no node has its engine. The plan says what each node lacks and what to
// do, in the same words as the wait reason of the stage.
func TestAPlanSaysThatNoNodeHasTheEngine(t *testing.T) {
	m := newMesh(t, box(16*gib), withoutPEFT("ws-anna", 64*gib))
	for _, more := range []string{``, `,"workers":2`, `,"base_precision":"int4"`} {
		p, stages := m.accepted(training(`"engine":"peft"` + more))
		if p.Engine != "peft" || p.MemoryBytes < 2*gib || len(p.Settings) == 0 || stages["training"].Requires.MemoryBytes != p.MemoryBytes {
			t.Errorf("%s: %+v, requires %+v", more, p, stages["training"].Requires)
		}
		want := []api.PlanNode{{Node: "box", Reason: "runs native"}, {Node: "ws-anna", Reason: notInstalled}}
		if !strings.HasPrefix(p.Waits, api.NoEngine("peft", false)+"; closest: ") || !slices.Equal(p.Nodes, want) {
			t.Errorf("waits %q, nodes %+v", p.Waits, p.Nodes)
		}
	}
	m.wantRefused(training(`"engine":"peft","workers":16`), "config.training.workers",
		" GiB on node ws-anna, which has the most once it has the engine")
}

// The plan of a training run is based on the best node that has the engine: on its memory or that of its GPUs.
func TestPeftIsPlannedForTheBestNodeThatHasIt(t *testing.T) {
	t4 := api.GPU{Kind: "cuda", Name: "Tesla T4", MemoryBytes: 15 * gib, ComputeCapability: "7.5"}
	m := newMesh(t, box(512*gib), withPEFT("gpu-1", 64*gib, l4(23*gib), l4(23*gib)),
		withPEFT("gpu-2", 64*gib, t4), withPEFT("cpu-1", 32*gib))

	cpu, _ := m.accepted(training(`"engine":"peft","gpus":0`))
	if got := settings(cpu); !strings.HasPrefix(got["training.base_precision"], "f32: ") ||
		!strings.Contains(got["memory"], "64 GiB on node gpu-1") {
		t.Errorf("on the CPU: %v", got)
	}
	card, stages := m.accepted(training(``, onGPUs(1)...))
	if got := settings(card); card.Engine != "peft" || card.Waits != "" || !strings.HasPrefix(got["training.base_precision"], "bf16: ") ||
		!strings.Contains(got["memory"], "23 GiB on NVIDIA L4 of node gpu-1") {
		t.Errorf("on a GPU: %q %v", card.Waits, got)
	}
	if r := stages["training"].Requires; r.GPUMemoryBytes != card.MemoryBytes || r.MemoryBytes != 0 {
		t.Errorf("reserves %+v, but the plan has %d bytes of a GPU", r, card.MemoryBytes)
	}
	can := map[string]bool{}
	for _, n := range card.Nodes {
		if can[n.Node] = n.CanRun; n.Reason == "" {
			t.Errorf("nothing is said of %s", n.Node)
		}
	}
	if want := map[string]bool{"box": false, "gpu-1": true, "gpu-2": true, "cpu-1": false}; !maps.Equal(can, want) {
		t.Errorf("%v, want %v", can, want)
	}
	replica, _ := m.accepted(training(`"workers":2`, onGPUs(2)...))
	if shard, _ := m.accepted(training(`"workers":2,"sharding":"fsdp"`, onGPUs(2)...)); shard.MemoryBytes >= replica.MemoryBytes {
		t.Errorf("of each GPU, a shard takes %d and a replica %d", shard.MemoryBytes, replica.MemoryBytes)
	}
	if p, _ := m.accepted(training(``, onGPUs(4)...)); !strings.HasPrefix(p.Waits, "no node has 4 GPUs; closest: gpu-1 (") {
		t.Errorf("four GPUs: %q", p.Waits)
	}
}

// The error names the field where the request has it, and settings that would fit.
func TestATrainingRunThatFitsNowhereIsRefused(t *testing.T) {
	m := newMesh(t, box(8*gib))
	m.wantRefused(training(`"method":"full"`), "config.training.method", "training.method=lora", "on node box")
	m.wantRefused(job(`{"training":{"batch_size":256},"preprocessing":{"max_length":2048}}`), "config.training.batch_size",
		"training.batch_size=", "on node box")
	m.wantRefused(job("", configured("training", `{"training":{"method":"full"}}`)), "pipeline.stages[0].config.training.method")

	m = newMesh(t, box(512*gib), withPEFT("gpu-1", 6*gib, l4(6*gib), l4(6*gib)))
	const onCPU = `"engine":"peft","gpus":0,`
	for _, c := range []struct {
		spec  api.JobSpec
		field string
		says  []string
	}{
		{training(`"method":"full"`, onGPUs(1)...), "method", []string{"6.0 GiB on NVIDIA L4 of node gpu-1", "training.method=lora ("}},
		{training(`"base_precision":"f32"`, onGPUs(1)...), "base_precision", []string{"training.base_precision=bf16 ("}},
		{training(onCPU + `"base_precision":"f32"`), "base_precision", []string{"6.0 GiB on node gpu-1", "training.engine=native ("}},
		{training(onCPU + `"workers":2,"base_precision":"int4"`), "workers", []string{"training.workers=1 ("}},
		{training(`"workers":3`, onGPUs(2)...), "workers", []string{"the stage reserves only 2", "set requires.gpus to 3"}},
		{training(`"workers":3,"gpus":2`), "workers", []string{"the stage reserves only 2", "set training.gpus to 3"}},
	} {
		m.wantRefused(c.spec, "config.training."+c.field, c.says...)
	}
}

// Every task can be planned on both engines, and is refused if it does not fit.
func TestEveryTaskIsPlanned(t *testing.T) {
	m := newMesh(t, box(16*gib), withPEFT("cpu-1", 16*gib))
	for _, engine := range []string{"native", "peft"} {
		for _, task := range contract.Tasks {
			config := fmt.Sprintf(`{"task":%q,"preprocessing":{"max_length":128},"training":{"engine":%q`, task, engine)
			p, _ := m.accepted(job(config + `}}`))
			for _, field := range []string{
				"training.batch_size", "training.gradient_accumulation", "training.base_precision", "training.learning_rate", "memory",
			} {
				if _, reason, _ := strings.Cut(settings(p)[field], ": "); reason == "" {
					t.Errorf("%s, %s: nothing is said of %s", engine, task, field)
				}
			}
			m.wantRefused(job(config+`,"method":"full"}}`), "config.training.method")
		}
	}
}

func (m *mesh) duration(spec api.JobSpec, data *api.PlanData) *api.PlanTime {
	m.t.Helper()
	p, err := m.planner().Plan(m.t.Context(), api.PlanRequest{JobSpec: spec, Data: data})
	if err != nil {
		m.t.Fatal(err)
	}
	return p.Stages[0].Time
}

func TestAPlanSaysHowLongATrainingRunTakes(t *testing.T) {
	m := newMesh(t, box(8*gib))
	spec := api.JobSpec{Config: []byte(`{"preprocessing":{"max_length":64}}`)}
	if got := m.duration(spec, nil); got != nil {
		t.Errorf("without data: %+v", got)
	}
	counted := &api.PlanData{Samples: 1000, Tokens: 50_000}
	got := m.duration(spec, counted)
	const tokens = 160_000 // four epochs of 80 %
	if got == nil || got.Tokens != tokens || got.Node != "box" || got.MeasuredBy != "" || !strings.Contains(got.Basis, "hardware") {
		t.Fatalf("estimated: %+v", got)
	}
	if got.AtLeast >= got.Seconds || got.AtMost <= got.Seconds || got.Seconds < 10*60 || got.Seconds > 10*3600 {
		t.Errorf("a billion parameters on four cores: %+v", got)
	}
	if rough := m.duration(spec, &api.PlanData{Bytes: 150_000}); rough == nil || rough.AtMost/rough.AtLeast <= got.AtMost/got.AtLeast {
		t.Errorf("from the size of the file: %+v", rough)
	}
	earlier := m.trained("billion", `{"training":{"engine":"native","method":"lora","compute":"f32","tokens_per_sec":80}}`)
	if got := m.duration(spec, counted); got.MeasuredBy != earlier || got.Seconds != tokens/80 || got.AtMost > 2700 {
		t.Errorf("measured: %+v", got)
	}
}

func TestAPlanSaysWhatATrainingRunCosts(t *testing.T) {
	m := newMesh(t, withPEFT("gpu-1", 64*gib, l4(23*gib), l4(23*gib)))
	for gpus := range 3 {
		got := m.duration(training(fmt.Sprintf(`"engine":"peft","gpus":%d`, gpus)), &api.PlanData{Samples: 1000, Tokens: 1_000_000})
		if got == nil || got.GPUHours != got.Seconds/3600*float64(gpus) {
			t.Errorf("on %d GPUs: %+v", gpus, got)
		}
	}
}
