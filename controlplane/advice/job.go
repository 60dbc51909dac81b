package advice

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
	"github.com/tunemesh/tunemesh/internal/assistant"
	"github.com/tunemesh/tunemesh/internal/results"
)

// How much the assistant reads.
const (
	curvePoints = 2000
	failedLines = 400 // at the end of a failed attempt
	earlierJobs = 20  // on the same data
)

// ExplainMetrics says what the curves of a job mean, or the given points.
func (a Advisor) ExplainMetrics(ctx context.Context, r api.MetricsRequest) (api.Advice, error) {
	if r.JobID == "" {
		if len(r.Loss)+len(r.EvalLoss) == 0 {
			return api.Advice{}, problem.Field("loss", "is missing: send the points of a curve, or a job_id")
		}
		return worded(assistant.Explain(assistant.Run{Loss: r.Loss, EvalLoss: r.EvalLoss, Finished: true}, nil)), nil
	}
	job, err := a.job(r.JobID)
	if err != nil {
		return api.Advice{}, err
	}
	run, err := a.runOf(ctx, job)
	if err != nil {
		return api.Advice{}, err
	}
	before, err := a.runBefore(ctx, job)
	if err != nil {
		return api.Advice{}, err
	}
	return worded(assistant.Explain(run, before)), nil
}

// DiagnoseErrors finds out why the stages of a job failed, or the program that wrote the given log.
func (a Advisor) DiagnoseErrors(ctx context.Context, r api.ErrorsRequest) (api.Advice, error) {
	if r.JobID == "" {
		if r.Log == "" {
			return api.Advice{}, problem.Field("log", "is missing: send the lines of a log, or a job_id")
		}
		return worded(assistant.Diagnose(assistant.Lines(r.Log), nil, assistant.Settings{})), nil
	}
	job, err := a.job(r.JobID)
	if err != nil {
		return api.Advice{}, err
	}
	var findings []api.AdviceFinding
	for _, st := range job.Stages {
		if st.Error == nil || st.State.Done() {
			continue
		}
		last, err := a.LastEvents(ctx, job.ID, st.Fence, failedLines)
		if err != nil {
			return api.Advice{}, err
		}
		var lines []assistant.Line
		for _, e := range last {
			if e.Type == api.EventLog {
				lines = append(lines, assistant.Line{Event: e.Seq, Code: e.ErrorCode, Text: e.Message, Patch: fieldsOf(e).Patch})
			}
		}
		findings = append(findings, assistant.Diagnose(lines, st.Error, settingsOf(job))...)
	}
	return worded(findings), nil
}

// eventFields are the fields of an event that the assistant understands.
type eventFields struct {
	Step  int64           `json:"step"`
	Rows  []int64         `json:"rows"`
	Count float64         `json:"count"` // of the rows with a problem
	Patch json.RawMessage `json:"config_patch"`
}

func fieldsOf(e api.Event) (f eventFields) {
	_ = json.Unmarshal(e.Fields, &f) // a custom stage may use these names for something else
	return f
}

// runOf returns what is known of a job's training run.
func (a Advisor) runOf(ctx context.Context, job api.JobDetail) (assistant.Run, error) {
	out := assistant.Run{JobID: job.ID, Finished: job.State.Terminal(), Settings: settingsOf(job)}
	curves, notes, err := a.Curves(ctx, job.ID, []string{"loss", "eval_loss"}, curvePoints)
	if err != nil {
		return out, err
	}
	out.Loss, out.EvalLoss = pointsOf(curves, "loss"), pointsOf(curves, "eval_loss")
	if e, ok := results.EvaluationOf(job.Stages); ok {
		out.Result = e.Verdict
	}
	rows := 1.0
	if d, ok := results.DataOf(job.Stages); ok && d.Rows > 0 {
		rows = float64(d.Rows)
	}
	for _, e := range notes {
		f := fieldsOf(e)
		note := assistant.Note{Code: e.ErrorCode, Message: e.Message, Event: e.Seq, Step: f.Step, Rows: f.Rows, Share: f.Count / rows}
		for _, st := range job.Stages { // the event of an error has its code and place before the message
			if e.Level == api.LevelError && st.Fence == e.Fence && st.Error != nil && st.Error.Code == e.ErrorCode {
				note.Message = st.Error.Message
			}
		}
		out.Notes = append(out.Notes, note)
	}
	return out, nil
}

// pointsOf joins the curves of all attempts. An attempt continues from a checkpoint, and the steps that it repeats
// count once.
func pointsOf(curves []api.Curve, name string) (out []api.MetricPoint) {
	for _, c := range curves {
		if c.Name != name || len(c.Steps) == 0 {
			continue
		}
		out = slices.DeleteFunc(out, func(p api.MetricPoint) bool { return p.Step >= c.Steps[0] })
		for i, v := range c.Values {
			out = append(out, api.MetricPoint{Step: c.Steps[i], Epoch: c.Epochs[i], Value: v, Event: c.Events[i]})
		}
	}
	return out
}

// runBefore returns the last earlier training run on the same data, or nil.
func (a Advisor) runBefore(ctx context.Context, job api.JobDetail) (*assistant.Run, error) {
	jobs, err := a.jobsOn(job.DatasetID)
	for _, j := range jobs {
		if !j.CreatedAt.Before(job.CreatedAt) || j.State != api.JobSucceeded {
			continue
		}
		if run, err := a.runOf(ctx, j); err != nil || len(run.EvalLoss) > 0 {
			return &run, err
		}
	}
	return nil, err
}

func (a Advisor) job(id string) (out api.JobDetail, err error) {
	if out.Job, err = a.View.Job(id); err == nil {
		out.Stages, err = a.View.Stages(id)
	}
	return out, err
}

// jobsOn returns the newest jobs on a dataset, the newest first.
func (a Advisor) jobsOn(dataset string) ([]api.JobDetail, error) {
	if dataset == "" {
		return nil, nil
	}
	list, err := a.View.Jobs(state.JobFilter{DatasetID: dataset}, earlierJobs)
	out := make([]api.JobDetail, len(list))
	for i, j := range list {
		if out[i], err = a.job(j.ID); err != nil {
			return nil, err
		}
	}
	return out, err
}

// settingsOf returns the settings of a job's training run, with those that it chose itself.
func settingsOf(job api.JobDetail) (out assistant.Settings) {
	if c, err := contract.ParseConfig(job.Config, false); err == nil {
		t := c.WithDefaults().Training
		out = assistant.Settings{BatchSize: t.BatchSize, GradientAccum: t.GradientAccum, MaxLength: c.Preprocessing.MaxLength,
			Epochs: t.Epochs, MaxSteps: t.MaxSteps, LearningRate: t.LearningRate, OwnRate: c.Training.LearningRate != 0}
	}
	chosen := results.SettingsOf(job.Stages)
	for name, value := range map[string]*int{"training.batch_size": &out.BatchSize, "training.gradient_accumulation": &out.GradientAccum} {
		if v, ok := chosen[name].(float64); ok {
			*value = int(v)
		}
	}
	if v, ok := chosen["training.learning_rate"].(float64); ok {
		out.LearningRate = v
	}
	return out
}
