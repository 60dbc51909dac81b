package rest_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api"
)

// Whoever says nothing about hardware gets the GPU that the mesh has, and learns why.
func TestATrainingUsesAGPUIfANodeHasOneThatSuits(t *testing.T) {
	m := planned(t, 64*gib)
	c := m.client(api.RoleUser)
	d := upload(t, c, "t.csv", "text,label\na,b\n")
	check := func(config string, pipeline *api.Pipeline, gpus int, engine, why string) {
		t.Helper()
		spec := ofPEFT(config, pipeline)
		spec.DatasetID = d.ID
		p, err := c.PlanJob(t.Context(), api.PlanRequest{JobSpec: spec})
		if err != nil {
			t.Errorf("%s: %v", config, err)
			return
		}
		reason := ""
		for _, s := range theTraining(t, p).Settings {
			if s.Field == "training.gpus" {
				reason = s.Value + ": " + s.Reason
			}
		}
		if !strings.Contains(reason, why) || why == "" && reason != "" {
			t.Errorf("%s: the reason is %q, want %q", config, reason, why)
		}
		j, err := c.SubmitJob(t.Context(), spec)
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range j.Stages {
			gpus := gpus
			switch s.Kind {
			case api.KindTraining:
			case api.KindEvaluation:
				gpus = min(gpus, 1)
			default:
				continue
			}
			if r := s.Requires; r.GPUs != gpus || r.Engine != engine || (r.GPUMemoryBytes > 0) != (gpus > 0) {
				t.Errorf("%s: the %s requires %+v, want %d GPUs and %s", config, s.Name, r, gpus, engine)
			}
		}
	}
	check(`"seed":1`, nil, 0, "native", "")

	bare := withPEFT(64*gib, 1, l4)
	bare.Engines[1] = api.Engine{Name: "peft", Reason: "not installed; run tunemesh engine install peft"}
	joined(t, m, "anna", bare)
	check(`"seed":1`, nil, 0, "native", "0: the NVIDIA L4 of node anna cannot be used: not installed; run tunemesh engine install peft")

	small := l4
	small.MemoryBytes = 2 * gib
	joined(t, m, "carl", withPEFT(64*gib, 1, small))
	check(`"training":{"base_precision":"f32"}`, nil, 0, "native", "0: the model does not fit on the NVIDIA L4 of node carl")

	joined(t, m, "ben", withPEFT(64*gib, 2, l4))
	check(`"seed":1`, nil, 1, "peft", "1: the NVIDIA L4 of node ben can train the model")
	check(`"training":{"engine":"peft"}`, nil, 1, "peft", "1: ")
	check(`"training":{"workers":2}`, nil, 2, "peft", "2: ")
	check(`"training":{"gpus":2}`, nil, 2, "peft", "")
	check(`"training":{"gpus":0}`, nil, 0, "native", "")
	check(`"training":{"engine":"native"}`, nil, 0, "native", "")
	cores := &api.Pipeline{Stages: []api.StageSpec{{Name: "training", Requires: api.Requirements{CPUCores: 4}}}}
	check(`"seed":1`, cores, 0, "native", "")

	spec := ofPEFT(`"training":{"gpus":1}`, onGPUs(2))
	spec.DatasetID = d.ID
	if _, err := c.SubmitJob(t.Context(), spec); err == nil || !strings.Contains(err.Error(), "is 2, but training.gpus in the config is 1") {
		t.Errorf("contradictory numbers of GPUs: %v", err)
	}
}

func TestASmallModelIsNotWorthAGPU(t *testing.T) {
	m := newMesh(t)
	m.small(t, "small")
	joined(t, m, "ben", withPEFT(64*gib, 1, l4))
	p, err := m.client(api.RoleUser).PlanJob(t.Context(), api.PlanRequest{JobSpec: api.JobSpec{Config: json.RawMessage(`{"model":"small"}`)}})
	if err != nil {
		t.Fatal(err)
	}
	if s := theTraining(t, p); s.Engine != "native" || !strings.Contains(s.Settings[0].Reason, "so small") {
		t.Errorf("%+v", s)
	}
}
