package rest

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"reflect"
	"slices"

	"github.com/danielgtaylor/huma/v2"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/controlplane/events"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/reader"
	"github.com/tunemesh/tunemesh/controlplane/state"
	"github.com/tunemesh/tunemesh/internal/assistant"
	"github.com/tunemesh/tunemesh/internal/results"
)

const (
	// advicePoints is how many points of a curve the assistant reads.
	advicePoints = 2000
	// failedLines is how many of the last lines of a failed attempt it reads.
	failedLines = 400
	// earlierJobs is how many jobs on the same data it learns from.
	earlierJobs = 20
)

// adviceRoutes registers the routes of the assistant.
func (s *Server) adviceRoutes() {
	add(s, api.RoleUser, op("POST", "/api/v1/ai/detect-task", tagAdvice, "detect-task", "Find the task that some data are for", may(http.StatusNotFound), func(o *huma.Operation) {
		o.Description = "Needs a dataset, some rows, or the beginning of a file. A dataset is read as a whole, with the code of a job's stages."
	}), s.detectTask)
	add(s, api.RoleUser, op("POST", "/api/v1/ai/suggest-config", tagAdvice, "suggest-config", "Suggest a base model and settings", may(http.StatusNotFound), func(o *huma.Operation) {
		o.Description = "From the amount and the kind of the data, the machines of the mesh, and earlier jobs on the same data."
	}), s.suggestConfig)
	add(s, api.RoleViewer, op("POST", "/api/v1/ai/explain-metrics", tagAdvice, "explain-metrics", "Explain the curves of a training", may(http.StatusNotFound)), s.explainMetrics)
	add(s, api.RoleViewer, op("POST", "/api/v1/ai/diagnose-errors", tagAdvice, "diagnose-errors", "Find out why a job or a program failed", may(http.StatusNotFound)), s.diagnoseErrors)
	raw(s, api.RoleViewer, op("GET", "/api/v1/ai/answers/{id}", tagAdvice, "stream-answer", "Stream the wording of an advice by a language model", func(o *huma.Operation) {
		o.Description = "Ends with a message that has done. Each message is one api.AnswerPiece."
		o.Parameters = []*huma.Param{{Name: "id", In: "path", Required: true, Schema: &huma.Schema{Type: "string"}, Description: "the answer_id of an advice"}}
		schema := s.api.OpenAPI().Components.Schemas.Schema(reflect.TypeFor[api.AnswerPiece](), true, "AnswerPiece")
		o.Responses = map[string]*huma.Response{"200": {Description: "Sentences", Content: map[string]*huma.MediaType{"text/event-stream": {Schema: &huma.Schema{Type: "string"}}, "application/x-ndjson": {Schema: schema}}}}
	}), s.streamAnswer)
}

// word replaces the text of an advice by that of a language model, if there is one and it has answered.
func (s *Server) word(a *api.Advice) {
	if a.Findings == nil {
		a.Findings = []api.AdviceFinding{}
	}
	if s.Wording == nil || len(a.Findings) == 0 {
		return
	}
	answer := s.Wording.Word(a.Findings)
	if answer == nil {
		return
	}
	if text, ok := answer.Text(); ok {
		a.Text, a.WordedBy = text, answer.Model
	} else if !answer.Ended() {
		a.AnswerID = answer.ID
	}
}

func (s *Server) streamAnswer(w http.ResponseWriter, r *http.Request) error {
	var answer interface {
		Follow(ctx context.Context, fn func(string) error) (bool, error)
	}
	model := ""
	if s.Wording != nil {
		if a := s.Wording.Answer(r.PathValue("id")); a != nil {
			answer, model = a, a.Model
		}
	}
	if answer == nil {
		return problem.NotFound("there is no answer %q: ask for the advice again", r.PathValue("id"))
	}
	end, err := s.openStream(r)
	if err != nil {
		return err
	}
	defer end()
	ctx, stop := s.untilClose(r.Context())
	defer stop()
	lines, control := wantsLines(r), http.NewResponseController(w)
	w.Header().Set("Content-Type", map[bool]string{true: "application/x-ndjson", false: "text/event-stream"}[lines])
	w.Header().Set("Cache-Control", "no-store")
	send := func(p api.AnswerPiece) error {
		data, err := json.Marshal(p)
		if err != nil {
			return err
		}
		if !lines {
			data = append(append([]byte("data: "), data...), '\n')
		}
		if _, err := w.Write(append(data, '\n')); err != nil {
			return err
		}
		return control.Flush()
	}
	ok, err := answer.Follow(ctx, func(sentence string) error { return send(api.AnswerPiece{Sentence: sentence}) })
	if err == nil {
		_ = send(api.AnswerPiece{Done: true, Refused: !ok, WordedBy: model})
	}
	return nil // the client has the status already
}

type detectIn struct{ Body api.TaskRequest }

func (s *Server) detectTask(ctx context.Context, in *detectIn) (*one[api.TaskAdvice], error) {
	b := in.Body
	var out api.TaskAdvice
	var err error
	switch {
	case b.DatasetID != "" && s.Reader.Previews():
		_, out, err = s.inspector(ctx).Preview(ctx, b.DatasetID, reader.Options{Samples: 20, Findings: 200, Advise: true, Compare: true})
	case len(b.Samples) > 0:
		var lines bytes.Buffer
		for i, row := range b.Samples {
			if json.Compact(&lines, row) != nil || !bytes.HasPrefix(bytes.TrimSpace(row), []byte("{")) {
				return nil, problem.Field(fmt.Sprintf("samples[%d]", i), "is not a JSON object")
			}
			lines.WriteByte('\n')
		}
		out, err = s.inspector(ctx).Detect(ctx, "samples.jsonl", lines.Bytes())
	case b.Text != "":
		out, err = s.inspector(ctx).Detect(ctx, cmp.Or(b.Name, "data"), []byte(b.Text))
	default:
		return nil, problem.Field("samples", "is missing: send some rows, the beginning of a file as text, or a dataset_id")
	}
	if err != nil {
		return nil, err
	}
	s.word(&out.Advice)
	return &one[api.TaskAdvice]{out}, nil
}

type explainIn struct{ Body api.MetricsRequest }

func (s *Server) explainMetrics(ctx context.Context, in *explainIn) (*one[api.Advice], error) {
	run, before := assistant.Run{Loss: in.Body.Loss, EvalLoss: in.Body.EvalLoss, Finished: true}, (*assistant.Run)(nil)
	if id := in.Body.JobID; id != "" {
		job, err := s.detail(ctx, id)
		if err != nil {
			return nil, err
		}
		if run, err = s.runOf(ctx, job); err != nil {
			return nil, err
		}
		if before, err = s.runBefore(ctx, job); err != nil {
			return nil, err
		}
	} else if len(run.Loss)+len(run.EvalLoss) == 0 {
		return nil, problem.Field("loss", "is missing: send the points of a curve, or a job_id")
	}
	return s.advise(assistant.Explain(run, before))
}

// advise returns findings with their text.
func (s *Server) advise(findings []api.AdviceFinding) (*one[api.Advice], error) {
	out := api.Advice{Text: assistant.Plain(findings), Findings: findings}
	s.word(&out)
	return &one[api.Advice]{out}, nil
}

// runOf returns the curves of a job's training. Steps that a retry has repeated count once.
func (s *Server) runOf(ctx context.Context, job api.JobDetail) (assistant.Run, error) {
	out := assistant.Run{JobID: job.ID, Finished: job.State.Terminal(), Settings: settingsOf(job), Task: taskOf(job)}
	curves, notes, err := s.readNoted(ctx, job.ID, []string{"loss", "eval_loss"}, advicePoints)
	if err != nil {
		return out, err
	}
	for _, c := range curves {
		list := map[string]*[]api.MetricPoint{"loss": &out.Loss, "eval_loss": &out.EvalLoss}[c.Name]
		if len(c.Steps) == 0 {
			continue
		}
		// A later attempt continues from a checkpoint: drop the steps that it repeats.
		*list = slices.DeleteFunc(*list, func(p api.MetricPoint) bool { return p.Step >= c.Steps[0] })
		for i, v := range c.Values {
			*list = append(*list, api.MetricPoint{Step: c.Steps[i], Epoch: c.Epochs[i], Value: v, Event: c.Events[i]})
		}
	}
	if e, ok := results.EvaluationOf(job.Stages); ok {
		out.Result = e.Verdict
	}
	rows := 1.0
	if d, ok := results.DataOf(job.Stages); ok && d.Rows > 0 {
		rows = float64(d.Rows)
	}
	for _, e := range notes {
		var f struct {
			Step  int64   `json:"step"`
			Rows  []int64 `json:"rows"`
			Count float64 `json:"count"`
		}
		_ = json.Unmarshal(e.Fields, &f)
		for _, st := range job.Stages { // the event of an error has its code and place before the message
			if e.Level == api.LevelError && st.Fence == e.Fence && st.Error != nil && st.Error.Code == e.ErrorCode {
				e.Message = st.Error.Message
			}
		}
		out.Notes = append(out.Notes, assistant.Note{Code: e.ErrorCode, Message: e.Message, Event: e.Seq, Step: f.Step, Rows: f.Rows, Share: f.Count / rows})
	}
	return out, nil
}

// runBefore returns the last earlier training on the same data, or nil.
func (s *Server) runBefore(ctx context.Context, job api.JobDetail) (*assistant.Run, error) {
	jobs, err := s.jobsOn(ctx, job.DatasetID)
	if err != nil {
		return nil, err
	}
	for _, j := range jobs {
		if !j.CreatedAt.Before(job.CreatedAt) || j.State != api.JobSucceeded {
			continue
		}
		run, err := s.runOf(ctx, j)
		if err != nil || len(run.EvalLoss) > 0 {
			return &run, err
		}
	}
	return nil, nil
}

// jobsOn returns the newest jobs on a dataset.
func (s *Server) jobsOn(ctx context.Context, dataset string) ([]api.JobDetail, error) {
	if dataset == "" {
		return nil, nil
	}
	list, err := s.view(ctx).Jobs(state.JobFilter{DatasetID: dataset}, earlierJobs)
	if err != nil {
		return nil, err
	}
	var out []api.JobDetail
	for _, j := range list {
		detail, err := s.detail(ctx, j.ID)
		if err != nil {
			return nil, err
		}
		out = append(out, detail)
	}
	return out, nil
}

// settingsOf returns the settings of a job's training, with those that it chose itself.
func settingsOf(job api.JobDetail) assistant.Settings {
	var out assistant.Settings
	if c, err := contract.ParseConfig(job.Config, false); err == nil {
		t := c.WithDefaults().Training
		out = assistant.Settings{OwnRate: c.Training.LearningRate != 0, BatchSize: t.BatchSize, GradientAccum: t.GradientAccum, MaxLength: c.Preprocessing.MaxLength, Epochs: t.Epochs, MaxSteps: t.MaxSteps, LearningRate: t.LearningRate}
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

func taskOf(job api.JobDetail) string {
	for _, st := range job.Stages {
		var out struct {
			Dataset struct{ Task string }
		}
		if json.Unmarshal(st.Output, &out) == nil && out.Dataset.Task != "" {
			return out.Dataset.Task
		}
	}
	return ""
}

type diagnoseIn struct{ Body api.ErrorsRequest }

func (s *Server) diagnoseErrors(ctx context.Context, in *diagnoseIn) (*one[api.Advice], error) {
	if in.Body.JobID == "" && in.Body.Log == "" {
		return nil, problem.Field("log", "is missing: send the lines of a log, or a job_id")
	}
	if in.Body.JobID == "" {
		return s.advise(assistant.Diagnose(assistant.Lines(in.Body.Log), nil, assistant.Settings{}))
	}
	job, err := s.detail(ctx, in.Body.JobID)
	if err != nil {
		return nil, err
	}
	var findings []api.AdviceFinding
	for _, st := range job.Stages {
		if st.Error == nil || st.State.Done() {
			continue
		}
		last, err := s.Events.LastOf(ctx, job.ID, events.Source(st.Fence), failedLines)
		if err != nil {
			return nil, eventsError(err)
		}
		var lines []assistant.Line
		for _, e := range last {
			if e.Type == api.EventLog {
				var f struct {
					Patch json.RawMessage `json:"config_patch"`
				}
				_ = json.Unmarshal(e.Fields, &f)
				lines = append(lines, assistant.Line{Event: e.Seq, Code: e.ErrorCode, Text: e.Message, Patch: f.Patch})
			}
		}
		findings = append(findings, assistant.Diagnose(lines, st.Error, settingsOf(job))...)
	}
	return s.advise(findings)
}
