package advice_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/controlplane/advice"
	"github.com/tunemesh/tunemesh/controlplane/planning"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/reader"
	"github.com/tunemesh/tunemesh/controlplane/state"
	"github.com/tunemesh/tunemesh/internal/assistant"
	"github.com/tunemesh/tunemesh/trainer/plan"
)

const dataset = "ds_1"

// mesh is a state with one node, one dataset of 5,000 samples and one base model, and the events of its jobs.
type mesh struct {
	planning.Files
	t      *testing.T
	store  *state.Store
	shape  plan.Shape
	curves map[string][]api.Curve
	events map[string][]api.Event
}

func newMesh(t *testing.T, memory int64) *mesh {
	store, err := state.New()
	if err != nil {
		t.Fatal(err)
	}
	m := &mesh{t: t, store: store, curves: map[string][]api.Curve{}, events: map[string][]api.Event{},
		shape: plan.Shape{Hidden: 2048, Intermediate: 5632, Layers: 22, Heads: 32,
			KVHeads: 4, HeadDim: 64, Vocab: 32000, Context: 2048, DType: "BF16"}}
	m.apply(state.CreateDataset{Dataset: api.Dataset{ID: dataset, Name: "tickets.csv"}})
	m.apply(state.CreateModel{Model: api.Model{Name: "base", SHA256: "1"}})
	m.apply(state.UpsertNode{Node: api.Node{ID: "box", Name: "box", Capability: api.Capability{
		CPU: api.CPU{Cores: 4, Features: []string{"avx2"}}, MemoryBytes: memory, Engines: []api.Engine{{Name: "native", Available: true}}}}})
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

// ended adds a job on the dataset whose only stage has ended with a report, and returns its id.
func (m *mesh) ended(training string, report api.AttemptReport, events ...api.Event) string {
	id := fmt.Sprintf("job_01JD%022d", m.store.Index())
	at := time.Unix(int64(m.store.Index()), 0)
	m.apply(state.CreateJob{Spec: api.JobSpec{ID: id, DatasetID: dataset, Config: []byte(`{"training":{` + training + `}}`)},
		Model: "base", At: at,
		Pipeline: api.Pipeline{Stages: []api.StageSpec{{Name: "training", Kind: api.KindTraining, MaxAttempts: 1}}}})
	fence := m.apply(state.PlaceAttempts{Placements: []state.Placement{{JobID: id, Stage: "training", NodeID: "box", At: at}}}).Placed[0].Fence
	m.apply(state.ReportAttempts{Reports: []state.Report{{Fence: fence, Report: report, At: at}}})
	for i, e := range events {
		e.Seq, e.Fence, e.Type = uint64(i+1), fence, api.EventLog
		m.events[id] = append(m.events[id], e)
	}
	return id
}

func trained(steps, best int, epochs float64) api.AttemptReport {
	return api.AttemptReport{State: api.AttemptSucceeded,
		Output: fmt.Appendf(nil, `{"training":{"steps":%d,"best_step":%d,"epochs":%v}}`, steps, best, epochs)}
}

func failed(class, code, message string) api.AttemptReport {
	return api.AttemptReport{State: api.AttemptFailed, Error: &api.StageError{Class: class, Code: code, Message: message}}
}

// curve returns values at every second step, beginning at a step.
func curve(name string, from int64, values ...float64) api.Curve {
	c := api.Curve{Name: name, Values: values, Epochs: make([]float64, len(values)), Events: make([]uint64, len(values))}
	for i := range values {
		c.Steps = append(c.Steps, from+2*int64(i))
	}
	return c
}

func (m *mesh) Shape(context.Context, api.Model) (plan.Shape, error) { return m.shape, nil }

func (m *mesh) Preview(context.Context, string, reader.Options) (*contract.Preview, api.TaskAdvice, error) {
	return &contract.Preview{Samples: 5000, Tokens: 250_000}, api.TaskAdvice{TaskType: "chat"}, nil
}

func (m *mesh) Detect(ctx context.Context, name string, data []byte) (api.TaskAdvice, error) {
	return assistant.Detect(ctx, name, data)
}

func (m *mesh) advisor() advice.Advisor {
	return advice.Advisor{
		Planner: planning.Planner{View: m.store.At().In(api.DefaultWorkspace), Files: m, FillNode: func(*api.Node) {}},
		Data:    m, Previews: true,
		Curves: func(_ context.Context, job string, _ []string, _ int) ([]api.Curve, []api.Event, error) {
			return m.curves[job], m.events[job], nil
		},
		LastEvents: func(_ context.Context, job string, _ uint64, _ int) ([]api.Event, error) { return m.events[job], nil },
	}
}

func (m *mesh) suggest(r api.ConfigRequest) api.ConfigAdvice {
	m.t.Helper()
	a, err := m.advisor().SuggestConfig(m.t.Context(), r)
	if err != nil {
		m.t.Fatal(err)
	}
	return a
}

func errorOf[T any](_ T, err error) error { return err }

func TestInvalidRequestsNameTheirField(t *testing.T) {
	a, ctx := newMesh(t, 8<<30).advisor(), t.Context()
	for field, err := range map[string]error{
		"samples":              errorOf(a.DetectTask(ctx, api.TaskRequest{})),
		"samples[1]":           errorOf(a.DetectTask(ctx, api.TaskRequest{Samples: []json.RawMessage{[]byte(`{}`), []byte(`[]`)}})),
		"loss":                 errorOf(a.ExplainMetrics(ctx, api.MetricsRequest{})),
		"log":                  errorOf(a.DiagnoseErrors(ctx, api.ErrorsRequest{})),
		"task_type":            errorOf(a.SuggestConfig(ctx, api.ConfigRequest{TaskType: "poetry"})),
		"config.model":         errorOf(a.SuggestConfig(ctx, api.ConfigRequest{Config: []byte(`{"model":"nothing"}`)})),
		"config.training.rank": errorOf(a.SuggestConfig(ctx, api.ConfigRequest{Config: []byte(`{"training":{"rank":-1}}`)})),
	} {
		if p, ok := errors.AsType[*problem.Error](err); !ok || len(p.Errors) != 1 || p.Errors[0].Field != field {
			t.Errorf("%s: %v", field, err)
		}
	}
}

func TestJobsOfOtherWorkspacesAreNotFound(t *testing.T) {
	m := newMesh(t, 8<<30)
	id := m.ended("", failed("config", "WRONG", "secret"))
	a := m.advisor()
	a.View = m.store.At().In("other")
	for _, err := range []error{
		errorOf(a.ExplainMetrics(t.Context(), api.MetricsRequest{JobID: id})),
		errorOf(a.DiagnoseErrors(t.Context(), api.ErrorsRequest{JobID: id})),
	} {
		if !errors.Is(err, state.ErrNotFound) {
			t.Errorf("got %v", err)
		}
	}
}

func TestTheTaskIsFoundInAnyFormOfData(t *testing.T) {
	row := json.RawMessage("{\n\"question\": \"Why is it dark?\",\n\"answer\": \"The lamp is off.\"}")
	for want, r := range map[string]api.TaskRequest{
		"chat":          {DatasetID: dataset},
		"qa":            {Samples: []json.RawMessage{row}},
		"summarization": {Name: "news.csv", Text: "article,summary\nIt rained all day in the town.,Rain all day.\n"},
	} {
		if got, err := newMesh(t, 8<<30).advisor().DetectTask(t.Context(), r); err != nil || got.TaskType != want {
			t.Errorf("%s: %+v, %v", want, got, err)
		}
	}
}

func TestSuggestedSettingsFollowTheData(t *testing.T) {
	for _, want := range []struct {
		samples      int64
		epochs, rank int
	}{{160, 8, 16}, {5000, 4, 16}, {200_000, 2, 32}} {
		a := newMesh(t, 8<<30).suggest(api.ConfigRequest{Data: &api.PlanData{Samples: want.samples, Tokens: 50 * want.samples}})
		if a.Epochs != want.epochs || a.Rank != want.rank || a.Model != "base" || a.Precision != "f32" || a.BatchSize == 0 || a.Time == nil {
			t.Errorf("%d samples: %+v", want.samples, a)
		}
		if s := a.Settings[0]; s.Field != "training.epochs" || s.Value != fmt.Sprint(want.epochs) || s != *a.Findings[1].Setting {
			t.Errorf("%d samples: the first setting is %+v", want.samples, s)
		}
		c, err := contract.ParseConfig(a.ConfigPatch, true)
		if err != nil || c.Model != "base" || c.Training.Epochs != want.epochs || c.Training.Rank != want.rank {
			t.Errorf("%d samples: the patch is %s (%v)", want.samples, a.ConfigPatch, err)
		}
	}
}

func TestSuggestionsKeepWhatIsDecided(t *testing.T) {
	a := newMesh(t, 8<<30).suggest(api.ConfigRequest{Data: &api.PlanData{Samples: 100},
		Config: []byte(`{"model":"base","training":{"epochs":2}}`)})
	if a.Epochs != 2 || string(a.ConfigPatch) != `{"training":{"rank":16}}` || a.Choices[0].Note != "the model that you have chosen" {
		t.Errorf("%s: %+v", a.ConfigPatch, a)
	}
}

func TestSuggestionSaysIfNoModelFits(t *testing.T) {
	a := newMesh(t, 1<<30).suggest(api.ConfigRequest{DatasetID: dataset})
	if a.Findings[0].Rule != "too_large" || strings.Contains(string(a.ConfigPatch), "model") {
		t.Errorf("%+v", a)
	}
}

func TestALargerModelIsOfferedIfThereIsTime(t *testing.T) {
	m := newMesh(t, 8<<30)
	m.shape.Layers, m.shape.Vocab = 1, 500
	for minutes, want := range map[int]bool{1: false, 100_000: true} {
		a := m.suggest(api.ConfigRequest{DatasetID: dataset, MaxMinutes: minutes})
		offered := slices.ContainsFunc(a.Findings, func(f api.AdviceFinding) bool { return f.Rule == "better_model" })
		if marked := slices.ContainsFunc(a.Choices, func(c api.ModelChoice) bool { return c.Better }); offered != want || marked != want {
			t.Errorf("%d minutes: %+v", minutes, a.Choices)
		}
	}
}

func TestEpochsFollowAnEarlierJob(t *testing.T) {
	for name, c := range map[string]struct {
		training string
		report   api.AttemptReport
		epochs   int
	}{
		"best early":                      {`"epochs":10`, trained(1000, 200, 10), 3},
		"best at the end":                 {`"epochs":10`, trained(1000, 1000, 10), contract.DefaultEpochs},
		"cut short by max_steps":          {`"max_steps":20`, trained(20, 20, 0.04), contract.DefaultEpochs},
		"best long before its step limit": {`"epochs":10,"max_steps":800`, trained(800, 100, 8), 2},
	} {
		m := newMesh(t, 8<<30)
		m.ended(c.training, c.report)
		if a := m.suggest(api.ConfigRequest{DatasetID: dataset}); a.Epochs != c.epochs {
			t.Errorf("%s: %+v, want %d epochs", name, a.Settings[0], c.epochs)
		}
	}
}

func TestCurvesOfAJobAreExplained(t *testing.T) {
	falling := curve("loss", 2, 5, 4.6, 4.2, 3.8, 3.4, 3, 2.6, 2.2, 1.8, 1.4)
	for name, c := range map[string]struct {
		training    string
		curves      []api.Curve
		rule, patch string
	}{
		"too few epochs":             {`"epochs":2`, []api.Curve{falling}, "underfitting", `{"training":{"epochs":4}}`},
		"cut short by max_steps":     {`"max_steps":20`, []api.Curve{falling}, "underfitting", `{"training":{"max_steps":null}}`},
		"steps that a retry repeats": {`"epochs":2`, []api.Curve{curve("loss", 2, 5, 4, 3, 2), curve("loss", 4, 4, 3, 2)}, "too_early", ""},
	} {
		m := newMesh(t, 8<<30)
		id := m.ended(c.training, trained(20, 20, 1))
		m.curves[id] = c.curves
		a, err := m.advisor().ExplainMetrics(t.Context(), api.MetricsRequest{JobID: id})
		if err != nil || a.Findings[0].Rule != c.rule || string(a.Findings[0].ConfigPatch) != c.patch {
			t.Errorf("%s: %+v, %v", name, a, err)
		}
	}
}

func TestAJobIsComparedWithTheOneBefore(t *testing.T) {
	m := newMesh(t, 8<<30)
	var ids []string
	for range 3 {
		ids = append(ids, m.ended("", trained(20, 20, 1)))
		m.curves[ids[len(ids)-1]] = []api.Curve{curve("eval_loss", 0, 5, 2, 1, 1, 1, 1)}
	}
	a, err := m.advisor().ExplainMetrics(t.Context(), api.MetricsRequest{JobID: ids[1]})
	if err != nil || len(a.Findings) != 2 || !slices.Equal(a.Findings[1].Evidence.Jobs, ids[:1]) {
		t.Errorf("%+v, %v", a, err)
	}
}

func TestAnErrorIsQuotedWithoutItsCode(t *testing.T) {
	m := newMesh(t, 8<<30)
	e := contract.Error{Code: contract.CodeDiverged, Field: "training.learning_rate", Message: "the loss is NaN"}
	id := m.ended("", failed("config", e.Code, e.Message), api.Event{Level: api.LevelError, ErrorCode: e.Code, Message: e.Error()})
	a, err := m.advisor().ExplainMetrics(t.Context(), api.MetricsRequest{JobID: id})
	if err != nil || a.Findings[0].Message != "the learning rate is too high: the loss is NaN" {
		t.Errorf("%+v, %v", a, err)
	}
}

func TestFailedJobsAreDiagnosed(t *testing.T) {
	const smaller = `{"training":{"batch_size":4,"gradient_accumulation":2}}`
	crash := "it crashed" + contract.LastLines("CUDA out of memory")
	for name, c := range map[string]struct {
		report      api.AttemptReport
		event       api.Event
		rule, patch string
	}{
		"cause in the log": {failed("crashed", "CRASHED", "it crashed"),
			api.Event{Message: "CUDA out of memory"}, "gpu_out_of_memory", smaller},
		"cause in the error": {failed("crashed", "CRASHED", crash), api.Event{}, "gpu_out_of_memory", smaller},
		"settings in the event": {failed("resources", "DOES_NOT_FIT", "too large"),
			api.Event{ErrorCode: "DOES_NOT_FIT", Fields: []byte(`{"config_patch":` + smaller + `}`)}, "does_not_fit", smaller},
	} {
		m := newMesh(t, 8<<30)
		id := m.ended(`"batch_size":8`, c.report, c.event)
		a, err := m.advisor().DiagnoseErrors(t.Context(), api.ErrorsRequest{JobID: id})
		if err != nil || a.Findings[0].Rule != c.rule || string(a.Findings[0].ConfigPatch) != c.patch {
			t.Errorf("%s: %+v, %v", name, a, err)
		}
	}
	m := newMesh(t, 8<<30)
	id := m.ended("", trained(1, 1, 1))
	a, err := m.advisor().DiagnoseErrors(t.Context(), api.ErrorsRequest{JobID: id})
	if err != nil || a.Findings == nil || len(a.Findings) > 0 {
		t.Errorf("a job that succeeded: %+v, %v", a, err)
	}
}
