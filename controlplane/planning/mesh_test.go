package planning_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/planning"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
	"github.com/tunemesh/tunemesh/trainer/plan"
)

const (
	gib     = 1 << 30
	dataset = "ds_1"
	someID  = "job_01JD0000000000000000000NEW"
)

// models are the config.json of the base models. The default one, billion, has TinyLlama's shape.
var models = map[string]string{
	"billion": `{"hidden_size":2048,"intermediate_size":5632,"num_hidden_layers":22,"num_attention_heads":32,"num_key_value_heads":4,
		"vocab_size":32000,"max_position_embeddings":2048,"torch_dtype":"bfloat16"}`,
	"small": `{"hidden_size":64,"intermediate_size":128,"num_hidden_layers":2,"num_attention_heads":4,"num_key_value_heads":2,
		"vocab_size":500,"max_position_embeddings":128,"torch_dtype":"float32"}`,
}

// mesh is a state without servers, and the files that it names.
type mesh struct {
	t            *testing.T
	store        *state.Store
	jobs         int
	adapterReads int
	unreadable   error // of every file
	postponed    []error
}

func newMesh(t *testing.T, nodes ...api.Node) *mesh {
	t.Helper()
	store, err := state.New()
	if err != nil {
		t.Fatal(err)
	}
	m := &mesh{t: t, store: store}
	m.apply(state.CreateDataset{Dataset: api.Dataset{ID: dataset, Name: "tickets.csv.gz"}})
	for name := range models {
		m.apply(state.CreateModel{Model: api.Model{Name: name, SHA256: name}})
	}
	for _, n := range nodes {
		m.apply(state.UpsertNode{Node: n})
	}
	return m
}

func (m *mesh) apply(c state.Command) state.Result {
	m.t.Helper()
	entry, err := state.Encode(c)
	if err != nil {
		m.t.Fatal(err)
	}
	result, err := m.store.Apply(m.store.Index()+1, entry)
	if err = errors.Join(err, result.Err, errors.Join(result.Errs...)); err != nil {
		m.t.Fatal(err)
	}
	return result
}

// start adds a job whose only stage trains a model, and returns its id.
func (m *mesh) start(model string) string {
	m.jobs++
	id := fmt.Sprintf("job_01JD%022d", m.jobs)
	m.apply(state.CreateJob{Spec: api.JobSpec{ID: id}, Model: model, At: time.Now(),
		Pipeline: api.Pipeline{Stages: []api.StageSpec{{Name: "training", Kind: api.KindTraining, MaxAttempts: 1}}}})
	return id
}

// trained adds a job that has trained a model on the node box, and returns its id.
func (m *mesh) trained(model, output string, files ...string) string {
	id := m.start(model)
	placed := m.apply(state.PlaceAttempts{Placements: []state.Placement{{JobID: id, Stage: "training", NodeID: "box", At: time.Now()}}})
	report := api.AttemptReport{State: api.AttemptSucceeded, Output: json.RawMessage(output)}
	for _, name := range files {
		report.Artifacts = append(report.Artifacts, api.Artifact{Name: name, Bucket: api.BucketModels, Key: id + "/" + name})
	}
	m.apply(state.ReportAttempts{Reports: []state.Report{{Fence: placed.Placed[0].Fence, Report: report, At: time.Now()}}})
	return id
}

func (m *mesh) Shape(_ context.Context, model api.Model) (plan.Shape, error) {
	shape, err := plan.ParseShape([]byte(models[model.Name]))
	return shape, errors.Join(err, m.unreadable)
}

func (m *mesh) Adapter(context.Context, string, api.Artifact) (plan.Adapter, error) {
	m.adapterReads++
	return plan.Adapter{Rank: 3, Alpha: 5, RSLoRA: true, Targets: []string{"q_proj", "v_proj"}}, nil
}

// planner sees the node named away as disconnected.
func (m *mesh) planner() planning.Planner {
	return planning.Planner{View: m.store.At().In(api.DefaultWorkspace), Files: m, DefaultModel: "billion",
		FillNode: func(n *api.Node) {
			if n.Name == "away" {
				n.Status = api.NodeDisconnected
			}
		},
		Postponed: func(_ string, err error) { m.postponed = append(m.postponed, err) }}
}

// accepted returns the plan of a job with one training stage, and the job's stages as they are submitted.
func (m *mesh) accepted(spec api.JobSpec) (api.StagePlan, map[string]api.StageSpec) {
	m.t.Helper()
	p, err := m.planner().Plan(m.t.Context(), api.PlanRequest{JobSpec: spec})
	if err != nil || len(p.Stages) != 1 {
		m.t.Fatalf("%s: %+v, %v", spec.Config, p, err)
	}
	command, err := m.planner().Submit(m.t.Context(), spec)
	if err != nil {
		m.t.Fatal(err)
	}
	stages := map[string]api.StageSpec{}
	for _, s := range command.Pipeline.Stages {
		stages[s.Name] = s
	}
	return p.Stages[0], stages
}

// wantRefused checks that a job has one invalid field, whether it is planned or submitted.
func (m *mesh) wantRefused(spec api.JobSpec, field string, words ...string) {
	m.t.Helper()
	_, err := m.planner().Submit(m.t.Context(), spec)
	got := faults(err)
	if len(got) != 1 || got[0].Field != field {
		m.t.Errorf("%s: %v, want an error in %s", spec.Config, err, field)
		return
	}
	for _, want := range words {
		if !strings.Contains(got[0].Message, want) {
			m.t.Errorf("%s: %q lacks %q", spec.Config, got[0].Message, want)
		}
	}
	if _, planned := m.planner().Plan(m.t.Context(), api.PlanRequest{JobSpec: spec}); !reflect.DeepEqual(faults(planned), got) {
		m.t.Errorf("the plan says %v, the submission %v", planned, err)
	}
}

func faults(err error) []api.FieldError {
	if p, ok := errors.AsType[*problem.Error](err); ok {
		return p.Errors
	}
	return nil
}

// job returns a job with a config and, if there are stages, a pipeline of its own.
func job(config string, stages ...api.StageSpec) api.JobSpec {
	spec := api.JobSpec{ID: someID, DatasetID: dataset, Config: json.RawMessage(config)}
	if len(stages) > 0 {
		spec.Pipeline = &api.Pipeline{Stages: stages}
	}
	return spec
}

// training returns a job with short samples and the given members of the section training.
func training(members string, stages ...api.StageSpec) api.JobSpec {
	return job(`{"preprocessing":{"max_length":128},"training":{`+members+`}}`, stages...)
}

func requiring(r api.Requirements) []api.StageSpec {
	return []api.StageSpec{{Name: "training", Requires: r}}
}

func onGPUs(n int) []api.StageSpec { return requiring(api.Requirements{GPUs: n}) }

func configured(name, config string) api.StageSpec {
	return api.StageSpec{Name: name, Config: json.RawMessage(config)}
}

// settings returns "VALUE: REASON" by field.
func settings(p api.StagePlan) map[string]string {
	out := map[string]string{}
	for _, s := range p.Settings {
		out[s.Field] = s.Value + ": " + s.Reason
	}
	return out
}

// box returns a node that has only the engine native.
func box(memory int64) api.Node {
	return api.Node{ID: "box", Name: "box", Capability: api.Capability{
		CPU: api.CPU{Cores: 4, Features: []string{"avx2"}}, MemoryBytes: memory, Engines: []api.Engine{{Name: "native", Available: true}}}}
}

func l4(memory int64) api.GPU {
	return api.GPU{Kind: "cuda", Name: "NVIDIA L4", MemoryBytes: memory, ComputeCapability: "8.9"}
}

func withPEFT(name string, memory int64, gpus ...api.GPU) api.Node {
	c := api.Capability{CPU: api.CPU{Cores: 8}, MemoryBytes: memory, Engines: []api.Engine{
		{Name: "native", Available: true}, {Name: "peft", Available: true, Devices: []string{"cpu"}, Version: "torch 2.15.0"}}}
	for i, g := range gpus {
		g.Index = i
		c.GPUs, c.Engines[1].Devices = append(c.GPUs, g), []string{"cpu", "cuda"}
	}
	return api.Node{ID: name, Name: name, Capability: c}
}

const notInstalled = "not installed; run tunemesh engine install peft"

func withoutPEFT(name string, memory int64, gpus ...api.GPU) api.Node {
	n := withPEFT(name, memory, gpus...)
	n.Capability.Engines[1] = api.Engine{Name: "peft", Reason: notInstalled}
	return n
}
