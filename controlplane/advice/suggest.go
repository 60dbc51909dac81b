package rest

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/controlplane/planning"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/reader"
	"github.com/tunemesh/tunemesh/internal/assistant"
	"github.com/tunemesh/tunemesh/internal/results"
	"github.com/tunemesh/tunemesh/trainer/plan"
)

// defaultMinutes is how long a suggested training may take.
const defaultMinutes = 30

type suggestIn struct{ Body api.ConfigRequest }

func (s *Server) suggestConfig(ctx context.Context, in *suggestIn) (*one[api.ConfigAdvice], error) {
	fixed, err := planning.CheckConfig(in.Body.Config)
	if err != nil {
		return nil, err
	}
	if t := in.Body.TaskType; t != "" && !slices.Contains(contract.Tasks, t) {
		return nil, problem.Field("task_type", "is %q, want one of %s", t, strings.Join(contract.Tasks, ", "))
	}
	if fixed.Model != "" {
		if _, err := s.view(ctx).Model(fixed.Model); err != nil {
			return nil, problem.Field("config.model", "is %q, which is not a base model of this mesh", fixed.Model)
		}
	}
	size, data, err := s.sizeOf(ctx, in.Body)
	if err != nil {
		return nil, err
	}
	earlier, err := s.earlier(ctx, in.Body.DatasetID)
	if err != nil {
		return nil, err
	}
	findings := assistant.Suggest(data, earlier, fixed)
	config, err := mergedPatches(in.Body.Config, findings)
	if err != nil {
		return nil, err
	}
	dataset, _ := s.view(ctx).Dataset(in.Body.DatasetID) // the data may also be described by the request
	list, plans, err := s.candidates(ctx, dataset.Workspace, config, size)
	if err != nil {
		return nil, err
	}
	list = assistant.Choose(data, list, float64(cmp.Or(in.Body.MaxMinutes, defaultMinutes))*60, fixed.Model)
	out := suggestion(list, plans, findings, fixed, config)
	out.Advice.Findings = append(out.Advice.Findings, earlierFindings(earlier)...)
	out.Text = assistant.Plain(out.Findings)
	s.word(&out.Advice)
	return &one[api.ConfigAdvice]{out}, nil
}

// sizeOf returns how much data there is.
func (s *Server) sizeOf(ctx context.Context, r api.ConfigRequest) (api.PlanData, assistant.Data, error) {
	data := assistant.Data{Task: r.TaskType, Language: r.Language}
	if r.Data != nil || r.DatasetID == "" || !s.Reader.Previews() {
		var size api.PlanData
		if r.Data != nil {
			size = *r.Data
		}
		data.Samples = size.Samples
		return size, data, nil
	}
	p, found, err := s.inspector(ctx).Preview(ctx, r.DatasetID, reader.Options{Config: r.Config, Samples: 20, Advise: true})
	if err != nil {
		return api.PlanData{}, data, err
	}
	data.Task, data.Language, data.Samples = cmp.Or(data.Task, found.TaskType), cmp.Or(data.Language, found.Language), p.Samples
	return api.PlanData{Samples: p.Samples, Tokens: p.Tokens}, data, nil
}

// earlier returns what jobs on the same data have shown, the newest first.
func (s *Server) earlier(ctx context.Context, dataset string) ([]assistant.Earlier, error) {
	jobs, err := s.jobsOn(ctx, dataset)
	if err != nil {
		return nil, err
	}
	var out []assistant.Earlier
	for _, j := range jobs {
		e := assistant.Earlier{JobID: j.ID, Model: j.Model}
		set := settingsOf(j)
		e.Epochs = set.Epochs
		if !set.OwnRate {
			e.LearningRate = set.LearningRate
		}
		for _, st := range j.Stages {
			e.Diverged = e.Diverged || st.Error != nil && (st.Error.Code == contract.CodeDiverged || st.Error.Code == contract.CodeLossExploding)
		}
		if t, ok := results.TrainingOf(j.Stages); ok && t["steps"] > 0 {
			// A run that was still at its best when max_steps ended it says nothing against more epochs.
			if best := t["best_step"] / t["steps"] * t["epochs"]; set.MaxSteps == 0 || best < t["epochs"]-0.5 {
				e.BestEpoch = best
			}
		}
		if r, ok := results.EvaluationOf(j.Stages); ok {
			if scores := r.Scores(); len(scores) > 0 {
				e.Score = strings.ToLower(scores[0].Title) + " " + scores[0].Text()
			}
		}
		if e.Diverged || e.BestEpoch > 0 || e.Score != "" {
			out = append(out, e)
		}
	}
	return out, nil
}

func earlierFindings(list []assistant.Earlier) (out []api.AdviceFinding) {
	for _, e := range list {
		if e.Score != "" && len(out) < 3 {
			out = append(out, api.AdviceFinding{Rule: "earlier_score", Message: fmt.Sprintf("job %s reached %s on the same data with %s", e.JobID, e.Score, e.Model), Confidence: 0.95, Evidence: api.AdviceEvidence{Jobs: []string{e.JobID}}})
		}
	}
	return out
}

// mergedPatches returns a config with the patches of findings. Settings of the config stay.
func mergedPatches(config json.RawMessage, findings []api.AdviceFinding) (json.RawMessage, error) {
	merged := json.RawMessage("{}")
	var err error
	for _, layer := range append(patchesOf(findings), config) {
		if merged, err = api.MergePatch(merged, layer); err != nil {
			return nil, err
		}
	}
	return merged, nil
}

func patchesOf(findings []api.AdviceFinding) (out []json.RawMessage) {
	for _, f := range findings {
		out = append(out, f.ConfigPatch)
	}
	return out
}

// candidates plans the training with every base model of the mesh, and with those that could be pulled.
func (s *Server) candidates(ctx context.Context, workspace string, config json.RawMessage, size api.PlanData) ([]assistant.Candidate, map[string]planning.Trial, error) {
	c, err := contract.ParseConfig(config, false)
	if err != nil {
		return nil, nil, problem.Field("config", "%s", err)
	}
	c = c.WithDefaults()
	view := s.view(ctx)
	planner := s.planner(ctx, view)
	plans := map[string]planning.Trial{}
	var out []assistant.Candidate
	consider := func(one assistant.Candidate, shape plan.Shape) {
		p := planner.Try(workspace, c, one.Model, shape, size)
		one.MemoryBytes = p.Plan.Estimate.Total()
		if !p.Fits {
			one.Misfit = fmt.Sprintf("does not fit: needs %s of memory", plan.Bytes(one.MemoryBytes))
		}
		if p.Time != nil {
			one.Seconds = p.Time.Seconds
		}
		plans[one.Model] = p
		out = append(out, one)
	}
	sources := map[string]bool{}
	for _, m := range view.Models() {
		shape, err := planner.Files.Shape(ctx, m)
		if err != nil {
			s.Log.Info("cannot plan with a base model now", "model", m.Name, "error", err)
			continue
		}
		source, _, _ := strings.Cut(strings.TrimPrefix(m.Source, "hf:"), "@")
		sources[source] = true
		languages := ""
		for _, known := range assistant.KnownModels {
			if known.Name == source {
				languages = known.Languages
			}
		}
		if m.Name == s.DefaultModel && m.Source == "" { // the bundled model
			languages = "en,de"
		}
		consider(assistant.Candidate{ModelChoice: api.ModelChoice{Model: m.Name, Parameters: shape.Parameters()}, InMesh: true, Languages: languages}, shape)
	}
	for _, known := range assistant.KnownModels {
		if !sources[known.Name] {
			consider(assistant.Candidate{ModelChoice: api.ModelChoice{Model: known.Name, Parameters: known.Shape.Parameters(), Pull: "tunemesh model pull hf:" + known.Name}, Languages: known.Languages}, known.Shape)
		}
	}
	return out, plans, nil
}

// suggestion puts the parts of the advice together. The first candidate is the suggested model.
func suggestion(list []assistant.Candidate, plans map[string]planning.Trial, findings []api.AdviceFinding, fixed contract.Config, config json.RawMessage) api.ConfigAdvice {
	out := api.ConfigAdvice{Settings: []api.PlanSetting{}, Choices: []api.ModelChoice{}}
	c, _ := contract.ParseConfig(config, false)
	c = c.WithDefaults()
	out.Epochs, out.Rank = c.Training.Epochs, c.Training.Rank
	patch, _ := mergedPatches(nil, findings)
	for _, f := range findings {
		out.Settings = append(out.Settings, *f.Setting)
	}
	for _, m := range list {
		out.Choices = append(out.Choices, m.ModelChoice)
	}
	if len(list) == 0 || !list[0].InMesh {
		out.ConfigPatch, out.Findings = patch, findings
		return out
	}
	best := list[0]
	p := plans[best.Model]
	t := p.Plan.Training
	out.Model, out.BatchSize, out.LearningRate, out.Precision = best.Model, t.BatchSize, t.LearningRate, p.Plan.Run.Precision
	out.Device, out.MemoryBytes, out.Time = p.Node, best.MemoryBytes, p.Time
	for _, st := range p.Plan.Settings {
		out.Settings = append(out.Settings, api.PlanSetting(st))
		if st.Field == "training.compute" {
			out.Precision = st.Value
		}
	}
	if best.Misfit != "" {
		tooLarge := api.AdviceFinding{Rule: "too_large", Confidence: 0.9, Fix: "choose a smaller base model, or add a node with more memory",
			Message: fmt.Sprintf("%s does not fit on any node of the mesh: it needs %s of memory", best.Model, plan.Bytes(best.MemoryBytes))}
		out.ConfigPatch, out.Findings = patch, append([]api.AdviceFinding{tooLarge}, findings...)
		return out
	}
	if fixed.Model == "" {
		patch, _ = api.MergePatch(patch, json.RawMessage(`{"model":`+strconv.Quote(best.Model)+`}`))
	}
	out.ConfigPatch = patch
	message := fmt.Sprintf("tune %s for %d epochs with rank %d", best.Model, out.Epochs, out.Rank)
	if p.Time != nil {
		message += fmt.Sprintf(", which takes about %s on %s and needs %s of memory", assistant.Duration(p.Time.Seconds), p.Node, plan.Bytes(best.MemoryBytes))
	}
	first := api.AdviceFinding{Rule: "model_choice", Message: message, Fix: "it is " + best.Note, Confidence: 0.75, ConfigPatch: patch}
	out.Findings = append([]api.AdviceFinding{first}, findings...)
	for _, m := range list[1:] {
		if !m.InMesh && m.Better && m.Parameters > best.Parameters {
			out.Findings = append(out.Findings, api.AdviceFinding{Rule: "better_model", Message: fmt.Sprintf("%s is %s", m.Model, m.Note), Fix: "run " + m.Pull + " to add it to the mesh", Confidence: 0.7})
			break
		}
	}
	return out
}
