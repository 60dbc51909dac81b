package planning_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api"
)

var adapterFiles = []string{"adapter/adapter_config.json", "adapter/adapter_model.safetensors"}

// Reading an adapter costs a process, so a request does it once however many stages continue from it.
func TestStagesInheritTheSettingsOfTheirAdapter(t *testing.T) {
	m := newMesh(t, box(8*gib))
	first := m.trained("billion", `{}`, adapterFiles...)
	spec := training(fmt.Sprintf(`"init_adapter":%q`, first),
		api.StageSpec{Name: "a", Kind: api.KindTraining}, api.StageSpec{Name: "b", Kind: api.KindTraining})
	p, err := m.planner().Plan(t.Context(), api.PlanRequest{JobSpec: spec})
	if err != nil || len(p.Stages) != 2 || m.adapterReads != 1 {
		t.Fatalf("%d reads, %+v, %v", m.adapterReads, p, err)
	}
	values := map[string]string{"init_adapter": first, "rank": "3", "alpha": "5", "use_rslora": "true", "target_modules": "q_proj,v_proj"}
	for field, want := range values {
		if got := settings(p.Stages[1])["training."+field]; !strings.HasPrefix(got, want+": ") {
			t.Errorf("the plan says %s is %q, want %s", field, got, want)
		}
	}
	if c, err := m.planner().Submit(t.Context(), spec); err != nil || !slices.Equal(c.Continues, []string{first}) {
		t.Errorf("continues %v, %v", c.Continues, err)
	}
}

func TestAnAdapterThatCannotBeContinuedIsRefused(t *testing.T) {
	m := newMesh(t, box(8*gib))
	first := m.trained("billion", `{}`, adapterFiles...)
	for _, c := range []struct{ adapter, more, field, words string }{
		{"/srv/adapter", ``, "init_adapter", "want the id of a job"},
		{"job_01JDCK3V5W8M2N4P6Q7R8S9T0V", ``, "init_adapter", "there is no job"},
		{m.trained("billion", `{}`, "full/config.json"), ``, "init_adapter", "made no adapter"},
		{m.start("billion"), ``, "init_adapter", "not made an adapter yet: stage training is"},
		{m.trained("small", `{}`, adapterFiles...), ``, "init_adapter", "trained on model small and this job uses model billion"},
		{first, `,"method":"full"`, "init_adapter", "method full"},
		{first, `,"rank":8`, "rank", "is 8, but the initial adapter was trained with 3"},
		{first, `,"target_modules":["k_proj"]`, "target_modules", "is k_proj, but the initial adapter was trained with q_proj,v_proj"},
		{first, `,"use_rslora":false`, "use_rslora", "is false"},
		{first, `,"alpha":6`, "alpha", "is 6, but"},
	} {
		m.wantRefused(training(fmt.Sprintf(`"init_adapter":%q`, c.adapter)+c.more), "config.training."+c.field, c.words)
	}
}

func TestOnlyATunedModelCanBeServed(t *testing.T) {
	m := newMesh(t)
	config := fmt.Sprintf(`{"inference":{"job":%q}}`, m.start("small"))
	m.wantRefused(job(config, api.StageSpec{Name: "inference"}), "config.inference.job", "has not tuned a model")
	m.wantRefused(job("", configured("inference", config)), "pipeline.stages[0].config.inference.job", "has not tuned a model")
}
