package catalog_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/catalog"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

var (
	now        = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	anna, bert = api.Owner{ID: "user_a", Name: "anna"}, api.Owner{ID: "user_b", Name: "bert"}
)

// mesh has the model base, Anna's dataset ds, her job tuned with an adapter, and Bert's job waiting.
type mesh struct {
	*state.Store
	t *testing.T
}

func newMesh(t *testing.T) mesh {
	store, err := state.New()
	if err != nil {
		t.Fatal(err)
	}
	m := mesh{store, t}
	weights := api.Artifact{Name: "model.safetensors", Key: "blobs/1", Size: 1000}
	config := api.Artifact{Name: "config.json", Key: "blobs/2", Size: 7}
	m.apply(state.CreateModel{Model: api.Model{Name: "base", Files: []api.Artifact{weights, config}}})
	m.apply(state.CreateDataset{Dataset: api.Dataset{ID: "ds", Name: "t.csv.gz", Size: 50, Owner: anna}})
	capability := api.Capability{MemoryBytes: 1 << 30, Engines: []api.Engine{{Name: "native", Available: true}}}
	m.apply(state.UpsertNode{Node: api.Node{ID: "n", Name: "box", Capability: capability}})
	pipeline := api.Pipeline{Stages: []api.StageSpec{{Name: "training", Kind: api.KindTraining, MaxAttempts: 1}}}
	m.apply(state.CreateJob{Spec: api.JobSpec{ID: "tuned", DatasetID: "ds"}, Pipeline: pipeline, Model: "base", Owner: anna, At: now})
	m.apply(state.CreateJob{Spec: api.JobSpec{ID: "waiting", DatasetID: "ds"}, Pipeline: pipeline, Model: "base", Owner: bert, At: now})
	adapter := api.Artifact{Name: "adapter/model.bin", Bucket: api.BucketModels, Key: "adapters/tuned/model.bin", Size: 30}
	m.report(m.place("tuned", "training"), api.AttemptReport{State: api.AttemptSucceeded, Artifacts: []api.Artifact{adapter}})
	return m
}

func (m mesh) apply(c state.Command) state.Result {
	m.t.Helper()
	entry, err := state.Encode(c)
	if err != nil {
		m.t.Fatal(err)
	}
	result, err := m.Apply(m.Index()+1, entry)
	if err = errors.Join(err, result.Err, errors.Join(result.Errs...)); err != nil {
		m.t.Fatal(err)
	}
	return result
}

func (m mesh) place(job, stage string) (fence uint64) {
	return m.apply(state.PlaceAttempts{Placements: []state.Placement{{JobID: job, Stage: stage, NodeID: "n", At: now}}}).Placed[0].Fence
}

func (m mesh) report(fence uint64, r api.AttemptReport) {
	m.apply(state.ReportAttempts{Reports: []state.Report{{Fence: fence, Report: r, At: now}}})
}

// editor returns somebody who controls what they created, or everything if they are named admin.
func (m mesh) editor(name string) catalog.Editor {
	return catalog.Editor{View: m.At(), Name: name, Now: now,
		Controls:     func(_ string, by api.Owner) bool { return name == "admin" || name == by.Name },
		ChangesModel: func(string) bool { return name == "admin" }}
}

func (mesh) WaitReason(_, _ string) string { return "no node has room" }
func (mesh) FillStage(*api.Stage)          {}

// says reports whether an error contains some words, or is nil if there are none.
func says(err error, words string) bool {
	return err == nil && words == "" || err != nil && words != "" && strings.Contains(err.Error(), words)
}

func TestWhatCanBeEdited(t *testing.T) {
	m := newMesh(t)
	name := func(s string) api.Edit { return api.Edit{Name: &s} }
	labels := api.Edit{Labels: map[string]*string{"a": nil}}
	for _, c := range []struct {
		who     string
		kind    api.DeletionKind
		id      string
		edit    api.Edit
		refusal string
	}{
		{"anna", api.DeletionJob, "tuned", labels, ""},
		{"bert", api.DeletionJob, "tuned", labels, "was created by anna"},
		{"bert", api.DeletionJob, "nothing", labels, "there is no job"},
		{"anna", api.DeletionDataset, "ds", name("u.csv.gz"), ""},
		{"bert", api.DeletionDataset, "ds", name("u.csv.gz"), "was created by anna"},
		{"anna", api.DeletionDataset, "ds", name("u.json.gz"), "must keep the extension .csv.gz"},
		{"anna", api.DeletionDataset, "ds", name(".csv.gz"), "must keep the extension .csv.gz"},
		{"anna", api.DeletionDataset, "ds", name("../u.csv.gz"), "without slashes"},
		{"anna", api.DeletionDataset, "ds", labels, "only jobs have labels"},
		{"admin", api.DeletionModel, "base", api.Edit{Notes: new("good")}, ""},
		{"anna", api.DeletionModel, "base", api.Edit{Notes: new("good")}, "requires the role admin"},
		{"admin", api.DeletionModel, "base", name("other"), "jobs refer to it"},
	} {
		if _, err := m.editor(c.who).Edit(c.kind, c.id, c.edit); !says(err, c.refusal) {
			t.Errorf("%s edits %s: %v, want %q", c.who, c.id, err, c.refusal)
		}
	}
}

func TestDeletingNeedsTheRightToEveryJobThatItAffects(t *testing.T) {
	m := newMesh(t)
	for _, c := range []struct {
		who            string
		cascade, force bool
		refusal        string
		want           state.Dependents
	}{
		{who: "anna"}, // the state refuses it, because it is in use
		{who: "bert", refusal: "dataset ds was created by anna"},
		{who: "anna", cascade: true, refusal: "job waiting, which uses it, was created by bert"},
		{who: "anna", force: true, refusal: "job waiting, which uses it, was created by bert"},
		{who: "admin", force: true, want: state.Dependents{Force: true}},
		{who: "admin", cascade: true, force: true, want: state.Dependents{Jobs: []string{"tuned", "waiting"}}},
	} {
		got, err := m.editor(c.who).Delete(api.DeletionDataset, "ds", c.cascade, c.force)
		want := state.DeleteDataset{ID: "ds", Dependents: c.want, By: c.who, At: now}
		if !says(err, c.refusal) || err == nil && !reflect.DeepEqual(got, want) {
			t.Errorf("%+v: %+v, %v", c, got, err)
		}
	}
	if _, err := m.editor("bert").Delete(api.DeletionJob, "gone", false, false); err != nil {
		t.Errorf("only the state knows whether a missing job was deleted before: %v", err)
	}
}

func TestADryRunAddsUpWhatWouldBeRemoved(t *testing.T) {
	m := newMesh(t)
	for _, c := range []struct {
		kind    api.DeletionKind
		id      string
		cascade bool
		want    string
	}{
		{api.DeletionJob, "tuned", false, "3 files, 100 bytes, 0 dependents"},
		{api.DeletionDataset, "ds", false, "1 files, 50 bytes, 2 dependents"},
		{api.DeletionDataset, "ds", true, "7 files, 250 bytes, 2 dependents"},
	} {
		d, err := m.editor("admin").DryRun(c.kind, c.id, c.cascade, func(string) (int64, int64, error) { return 3, 100, nil })
		if got := fmt.Sprintf("%d files, %d bytes, %d dependents", d.Files, d.Bytes, len(d.Dependents)); err != nil || got != c.want {
			t.Errorf("%+v: %s, %v", c, got, err)
		}
	}
}

func TestWhatADeploymentReserves(t *testing.T) {
	m := newMesh(t)
	const overhead = 512 << 20
	for _, c := range []struct {
		spec      api.DeploymentSpec
		refusal   string
		memory    int64
		continues string
	}{
		{spec: api.DeploymentSpec{Model: "base", WithBase: true}, memory: overhead + 1000},
		{spec: api.DeploymentSpec{Model: "tuned"}, memory: overhead + 1000, continues: "tuned"},
		{spec: api.DeploymentSpec{Model: "tuned", WithBase: true}, memory: overhead + 2000, continues: "tuned"},
		{spec: api.DeploymentSpec{Model: "waiting"}, refusal: "has not tuned a model"},
		{spec: api.DeploymentSpec{Model: "nothing"}, refusal: "there is no such base model"},
	} {
		got, _, err := catalog.Deployments{View: m.At(), Leader: m}.Create(c.spec)
		if !says(err, c.refusal) || err == nil && (got.Model != "base" || got.Pipeline.Stages[0].Requires.MemoryBytes != c.memory ||
			strings.Join(got.Continues, ",") != c.continues) {
			t.Errorf("%+v: %+v, %v", c.spec, got, err)
		}
	}
}

func TestADeploymentIsSharedUntilItStops(t *testing.T) {
	m := newMesh(t)
	loaded := false
	ds := catalog.Deployments{View: m.View, Leader: m, Ready: func(string) bool { return loaded }}
	spec := api.DeploymentSpec{Model: "tuned"}
	command, _, err := ds.Create(spec)
	if err != nil {
		t.Fatal(err)
	}
	command.Spec.ID, command.At = "serving", now
	var fence uint64
	for _, step := range []struct {
		do     func()
		want   string
		shared bool
	}{
		{func() { m.apply(command) }, "starting: no node has room", true},
		{func() { fence = m.place("serving", "serve") }, "starting: loads the model", true},
		{func() { loaded = true }, "ready: ", true},
		{func() { m.report(fence, api.AttemptReport{State: api.AttemptSucceeded}) }, "stopped: there was no request for a while", false},
	} {
		step.do()
		d, err := ds.Get("serving")
		_, existing, _ := ds.Create(spec)
		if got := string(d.State) + ": " + d.Reason; err != nil || got != step.want || (existing != nil) != step.shared {
			t.Errorf("%q, want %q; shared: %v; %v", got, step.want, existing != nil, err)
		}
	}
	if _, err := ds.Get("tuned"); !says(err, "there is no deployment") {
		t.Errorf("a job that trains: %v", err)
	}
}

func TestAJobWithAnAdapterIsAModel(t *testing.T) {
	m := newMesh(t)
	for kind, want := range map[string]string{"": "base:base tuned:tuned ", api.ModelBase: "base:base ", api.ModelTuned: "tuned:tuned "} {
		models, err := catalog.Models(m.At(), kind)
		got := ""
		for _, model := range models {
			got += model.Kind + ":" + model.Name + " "
		}
		if err != nil || got != want {
			t.Errorf("kind %q: %q, %v", kind, got, err)
		}
	}
	if _, err := catalog.Model(m.At(), "waiting"); !says(err, "has not tuned a model") {
		t.Errorf("a job without an adapter: %v", err)
	}
}

func TestAnOutputWithoutDataHasNoAnswers(t *testing.T) {
	for output, want := range map[string]string{
		`{"evaluation":{"answers":["a row"],"loss":1}}`: `{"evaluation":{"loss":1}}`,
		`{"mine":"answers"}`:                            `{"mine":"answers"}`,
		`["answers"]`:                                   `["answers"]`,
	} {
		if got := catalog.WithoutData(json.RawMessage(output)); string(got) != want {
			t.Errorf("%s becomes %s", output, got)
		}
	}
}
