package planning_test

import (
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api"
)

// The engine in the config becomes a requirement of the training stage only.
func TestTheTrainingStageRequiresTheConfiguredEngine(t *testing.T) {
	m := newMesh(t)
	peft := requiring(api.Requirements{Engine: "peft"})
	for name, c := range map[string]struct {
		spec api.JobSpec
		want string
	}{
		"nothing said":       {job(`{}`), "native"},
		"auto":               {training(`"engine":"auto"`), "native"},
		"auto with a GPU":    {job(`{}`, onGPUs(1)...), "peft"},
		"peft":               {training(`"engine":"peft"`), "peft"},
		"native with a GPU":  {training(`"engine":"native"`, onGPUs(1)...), "native"},
		"the stage's config": {job(`{}`, configured("training", `{"training":{"engine":"peft"}}`)), "peft"},
		"the pipeline's own": {job(`{}`, peft...), "peft"},
	} {
		_, stages := m.accepted(c.spec)
		for _, s := range stages {
			want := map[string]string{"training": c.want, "evaluation": "native", "export": "native"}[s.Kind]
			if s.Requires.Engine != want {
				t.Errorf("%s: stage %s requires %q, want %q", name, s.Name, s.Requires.Engine, want)
			}
		}
	}
	m.wantRefused(training(`"engine":"native"`, peft...), "pipeline.stages[0].requires.engine")
	m.wantRefused(training(`"gpus":1`, onGPUs(2)...), "pipeline.stages[0].requires.gpus", "is 2, but training.gpus in the config is 1")
}

// Whoever says nothing about hardware gets the GPU that the mesh has, and learns why.
func TestATrainingRunUsesAGPUIfANodeHasOneThatSuits(t *testing.T) {
	card := l4(23 * gib)
	anna, carl := withoutPEFT("anna", 64*gib, card), withPEFT("carl", 64*gib, l4(2*gib))
	all := []api.Node{anna, carl, withPEFT("ben", 64*gib, card, card)}
	for _, c := range []struct {
		nodes []api.Node
		spec  api.JobSpec
		gpus  int
		why   string
	}{
		{nil, training(``), 0, ""},
		{[]api.Node{withPEFT("away", 64*gib, card)}, training(``), 0, ""},
		{all[:1], training(``), 0, "0: the NVIDIA L4 of node anna cannot be used: " + notInstalled},
		{all[:2], training(`"base_precision":"f32"`), 0, "0: the model does not fit on the NVIDIA L4 of node carl"},
		{all, job(`{"model":"small"}`), 0, "0: the model is so small"},
		{all, training(``), 1, "1: the NVIDIA L4 of node ben can train the model"},
		{all, training(`"engine":"peft"`), 1, "1: "},
		{all, training(`"workers":2`), 2, "2: "},
		{all, training(`"gpus":2`), 2, ""},
		{all, training(`"gpus":0`), 0, ""},
		{all, training(`"engine":"native"`), 0, ""},
		{all, training(``, requiring(api.Requirements{CPUCores: 4})...), 0, ""},
	} {
		p, stages := newMesh(t, append([]api.Node{box(64 * gib)}, c.nodes...)...).accepted(c.spec)
		if why := settings(p)["training.gpus"]; !strings.HasPrefix(why, c.why) || c.why == "" && why != "" {
			t.Errorf("%s: the reason is %q, want %q", c.spec.Config, why, c.why)
		}
		engine := map[bool]string{false: "native", true: "peft"}[c.gpus > 0]
		for name, gpus := range map[string]int{"training": c.gpus, "evaluation": min(c.gpus, 1)} {
			s, ok := stages[name]
			if r := s.Requires; ok && (r.GPUs != gpus || r.Engine != engine || (r.GPUMemoryBytes > 0) != (gpus > 0)) {
				t.Errorf("%s: the %s requires %+v, want %d GPUs and %s", c.spec.Config, name, r, gpus, engine)
			}
		}
	}
}

func TestAShardedModelIsEvaluatedOnTheCPU(t *testing.T) {
	_, stages := newMesh(t, withPEFT("ben", 64*gib, l4(23*gib), l4(23*gib))).accepted(training(`"gpus":2,"sharding":"fsdp"`))
	if r := stages["evaluation"].Requires; r.GPUCount() != 0 || r.Engine != "native" {
		t.Errorf("the evaluation requires %+v", r)
	}
}
