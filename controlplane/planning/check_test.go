package planning_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/controlplane/planning"
	"github.com/tunemesh/tunemesh/controlplane/reader"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

func TestSubmittingReportsEveryError(t *testing.T) {
	custom := func(name string) api.StageSpec { return api.StageSpec{Name: name, Command: []string{"x"}} }
	cycle := job("", custom("a"), custom("b"))
	cycle.Pipeline.Edges = []api.Edge{{From: "a", To: "b"}, {From: "b", To: "a"}}
	several := job(`{"model":"gpt"}`, api.StageSpec{Name: "nope"})
	several.DatasetID = ""
	for _, c := range []struct {
		name string
		spec api.JobSpec
		want string
	}{
		{"nothing but a dataset", job(""), ""},
		{"keys for a custom stage", job(`{"mine":1}`, custom("a")), ""},
		{"no dataset", api.JobSpec{ID: someID}, "dataset_id"},
		{"unknown dataset", api.JobSpec{ID: someID, DatasetID: "ds_nothing"}, "dataset_id"},
		{"bad id", api.JobSpec{ID: "../x", DatasetID: dataset}, "id"},
		{"misspelled config", job(`{"trainig":{}}`), "config.trainig"},
		{"wrong type", job(`{"training":{"rank":"x"}}`), "config.training.rank"},
		{"out of range", job(`{"training":{"rank":5000,"epochs":-2}}`), "config.training.rank config.training.epochs"},
		{"the spelling that the stage would read", job(`{"training":{"rank":5000},"Training":{"rank":8}}`), "config.training.rank"},
		{"config is not an object", job(`[1]`), "config"},
		{"config is too large", job(`{"instruction":"` + strings.Repeat("x", 1<<20) + `"}`), "config"},
		{"unknown model", job(`{"model":"gpt"}`), "config.model"},
		{"stage's config", job("", configured("training", `{"training":{"rank":5000}}`)), "pipeline.stages[0].config.training.rank"},
		{"stage's config is not an object", job("", configured("training", `[1]`)), "pipeline.stages[0].config"},
		{"hidden secret", job("", custom("a"), configured("export", `{"token":"(hidden)"}`)), "pipeline.stages[1].config.token"},
		{"cycle", cycle, "pipeline.edges"},
		{"several at once", several, "pipeline.stages[0].command dataset_id config.model"},
	} {
		_, err := newMesh(t).planner().Submit(t.Context(), c.spec)
		var fields []string
		for _, f := range faults(err) {
			fields = append(fields, f.Field)
		}
		if got := strings.Join(fields, " "); got != c.want {
			t.Errorf("%s: names %q, want %q: %v", c.name, got, c.want, err)
		}
	}
}

func TestOnlyBuiltInStagesNeedAModel(t *testing.T) {
	p := newMesh(t).planner()
	p.DefaultModel = ""
	if _, err := p.Submit(t.Context(), job("")); err == nil || !strings.Contains(err.Error(), "choose one of billion, small") {
		t.Errorf("the default pipeline: %v", err)
	}
	if c, err := p.Submit(t.Context(), job("", api.StageSpec{Name: "a", Command: []string{"x"}})); err != nil || c.Model != "" {
		t.Errorf("a custom stage: model %q, %v", c.Model, err)
	}
}

func TestAPolicyHoldsInEveryConfig(t *testing.T) {
	m := newMesh(t)
	m.apply(state.SetClusterSettings{Settings: api.ClusterSettings{RedactPII: true}})
	const keep = `{"preprocessing":{"pii":"keep"}}`
	m.wantRefused(job(keep), "config.preprocessing.pii", contract.RedactionPolicy)
	m.wantRefused(job("", configured("preprocessing", keep)), "pipeline.stages[0].config.preprocessing.pii", contract.RedactionPolicy)
	m.wantRefused(job("null"), "config", "is not a JSON object")
	for _, own := range []string{
		``, `{"seed":1}`, `{"Preprocessing":{}}`, `{"preprocessing":null}`, `{"seed":"x","seed":1,"preprocessing":{}}`,
	} {
		c, err := m.planner().Submit(t.Context(), job("", configured("preprocessing", own)))
		if err != nil {
			t.Fatalf("%s: %v", own, err)
		}
		config, err := planning.StageConfig(api.Job{JobSpec: c.Spec}, api.Stage{StageSpec: c.Pipeline.Stages[0]})
		if got, _ := contract.ParseConfig(config, true); err != nil || got.Preprocessing.PII != "redact" {
			t.Errorf("with %s, the stage gets %s, %v", own, config, err)
		}
	}
}

func TestAModelThatCannotBeReadNowIsLeftToTheStage(t *testing.T) {
	m := newMesh(t, box(gib))
	m.unreadable = errors.New("the store is down")
	if _, err := m.planner().Submit(t.Context(), job("")); err != nil || len(m.postponed) != 1 || !errors.Is(m.postponed[0], m.unreadable) {
		t.Errorf("%v, postponed %v", err, m.postponed)
	}
	m.unreadable = &reader.LimitError{Files: "config.json", Limit: reader.Crash}
	m.wantRefused(job(""), "config.model", "cannot read config.json")
}

func TestAJobTakesItsWorkspaceAndNameFromItsDataset(t *testing.T) {
	m := newMesh(t)
	m.apply(state.PutWorkspace{Name: "blue", Create: true})
	m.apply(state.CreateDataset{Dataset: api.Dataset{ID: "ds_blue", Name: ".csv", Workspace: "blue"}})
	for _, c := range []struct{ dataset, workspace, name, want string }{
		{dataset, "", "", "/tickets"},
		{dataset, api.DefaultWorkspace, "mine", "/mine"},
		{"ds_blue", "", "", "blue/.csv"},
		{dataset, "blue", "", "refused"},
	} {
		spec := api.JobSpec{DatasetID: c.dataset, Workspace: c.workspace, Name: c.name}
		view, err := planning.Settle(m.store.At(), &spec, func(named string) (string, error) { return named, nil })
		got := spec.Workspace + "/" + spec.Name
		if slices.ContainsFunc(faults(err), func(f api.FieldError) bool { return f.Field == "workspace" }) {
			got = "refused"
		}
		if got != c.want || err == nil && len(view.Datasets()) != 1 {
			t.Errorf("%+v: %s, sees %d datasets, %v", c, got, len(view.Datasets()), err)
		}
	}
}
