package advice

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/controlplane/planning"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/reader"
	"github.com/tunemesh/tunemesh/internal/assistant"
	"github.com/tunemesh/tunemesh/internal/human"
	"github.com/tunemesh/tunemesh/internal/results"
	"github.com/tunemesh/tunemesh/trainer/plan"
)

// defaultMinutes is how long a suggested training run may take.
const defaultMinutes = 30

// SuggestConfig chooses a base model and the settings that the request leaves open, from the data, the nodes of the
// mesh and earlier jobs on the same data.
func (a Advisor) SuggestConfig(ctx context.Context, r api.ConfigRequest) (out api.ConfigAdvice, err error) {
	fixed, err := planning.CheckConfig(r.Config)
	if err != nil {
		return out, err
	}
	if t := r.TaskType; t != "" && !slices.Contains(contract.Tasks, t) {
		return out, problem.Field("task_type", "is %q, want one of %s", t, strings.Join(contract.Tasks, ", "))
	}
	if _, err := a.View.Model(fixed.Model); fixed.Model != "" && err != nil {
		return out, problem.Field("config.model", "is %q, which is not a base model of this mesh", fixed.Model)
	}
	size, data, err := a.sizeOf(ctx, r)
	if err != nil {
		return out, err
	}
	jobs, err := a.jobsOn(r.DatasetID)
	if err != nil {
		return out, err
	}
	earlier := lessons(jobs)
	findings := assistant.Suggest(data, earlier, fixed)
	out = api.ConfigAdvice{Settings: []api.PlanSetting{}, Choices: []api.ModelChoice{}, ConfigPatch: json.RawMessage("{}")}
	for _, f := range findings {
		out.Settings = append(out.Settings, *f.Setting)
		out.ConfigPatch, _ = api.MergePatch(out.ConfigPatch, f.ConfigPatch) // both are our own objects
	}
	merged, err := api.MergePatch(out.ConfigPatch, r.Config)
	if err != nil {
		return api.ConfigAdvice{}, err
	}
	config, err := contract.ParseConfig(merged, false)
	if err != nil {
		return api.ConfigAdvice{}, problem.Field("config", "%s", err)
	}
	config = config.WithDefaults()
	out.Epochs, out.Rank = config.Training.Epochs, config.Training.Rank

	dataset, _ := a.View.Dataset(r.DatasetID) // the data may also be described by the request
	list, trials := a.candidates(ctx, dataset.Workspace, config, size)
	list = assistant.Choose(data, list, float64(cmp.Or(r.MaxMinutes, defaultMinutes))*60, fixed.Model)
	for _, m := range list {
		out.Choices = append(out.Choices, m.ModelChoice)
	}
	if len(list) > 0 && list[0].InMesh {
		first := adopt(&out, list[0], trials[list[0].Model], fixed.Model == "")
		findings = slices.Concat([]api.AdviceFinding{first}, findings, betterModel(list))
	}
	out.Advice = worded(append(findings, earlierScores(earlier)...))
	return out, nil
}

// sizeOf returns how much data there is, and of which kind.
func (a Advisor) sizeOf(ctx context.Context, r api.ConfigRequest) (api.PlanData, assistant.Data, error) {
	if r.Data != nil || r.DatasetID == "" || !a.Previews {
		size := *cmp.Or(r.Data, &api.PlanData{})
		return size, assistant.Data{Task: r.TaskType, Language: r.Language, Samples: size.Samples}, nil
	}
	p, found, err := a.Data.Preview(ctx, r.DatasetID, reader.Options{Config: r.Config, Samples: 20, Advise: true})
	if err != nil {
		return api.PlanData{}, assistant.Data{}, err
	}
	data := assistant.Data{Task: cmp.Or(r.TaskType, found.TaskType), Language: cmp.Or(r.Language, found.Language), Samples: p.Samples}
	return api.PlanData{Samples: p.Samples, Tokens: p.Tokens}, data, nil
}

// lessons returns what each job has shown.
func lessons(jobs []api.JobDetail) (out []assistant.Earlier) {
	for _, j := range jobs {
		set := settingsOf(j)
		e := assistant.Earlier{JobID: j.ID, Model: j.Model, Epochs: set.Epochs}
		if !set.OwnRate {
			e.LearningRate = set.LearningRate
		}
		e.Diverged = slices.ContainsFunc(j.Stages, func(st api.Stage) bool {
			return st.Error != nil && (st.Error.Code == contract.CodeDiverged || st.Error.Code == contract.CodeLossExploding)
		})
		if t, ok := results.TrainingOf(j.Stages); ok && t["steps"] > 0 {
			// If max_steps ended a training run while it was still improving, more epochs may well help.
			if best := t["best_step"] / t["steps"] * t["epochs"]; set.MaxSteps == 0 || best < t["epochs"]-0.5 {
				e.BestEpoch = best
			}
		}
		if r, ok := results.EvaluationOf(j.Stages); ok {
			if scores := r.Scores(); len(scores) > 0 {
				e.Score = strings.ToLower(scores[0].Title) + " " + scores[0].Text()
			}
		}
		out = append(out, e)
	}
	return out
}

func earlierScores(list []assistant.Earlier) (out []api.AdviceFinding) {
	for _, e := range list {
		if e.Score != "" && len(out) < 3 {
			out = append(out, api.AdviceFinding{Rule: "earlier_score", Confidence: 0.95, Evidence: api.AdviceEvidence{Jobs: []string{e.JobID}},
				Message: fmt.Sprintf("job %s reached %s on the same data with %s", e.JobID, e.Score, e.Model)})
		}
	}
	return out
}

// candidates plans the training run with every base model of the mesh, and with those that could be pulled.
func (a Advisor) candidates(ctx context.Context, workspace string, c contract.Config, size api.PlanData) (
	list []assistant.Candidate, trials map[string]planning.Trial) {
	trials = map[string]planning.Trial{}
	consider := func(model, pull, languages string, shape plan.Shape) {
		t := a.Try(workspace, c, model, shape, size)
		one := assistant.Candidate{InMesh: pull == "", Languages: languages}
		one.ModelChoice = api.ModelChoice{Model: model, Parameters: shape.Parameters(), MemoryBytes: t.Plan.Estimate.Total(), Pull: pull}
		if !t.Fits {
			one.Misfit = fmt.Sprintf("does not fit: needs %s of memory", human.Memory(one.MemoryBytes))
		}
		if t.Time != nil {
			one.Seconds = t.Time.Seconds
		}
		list, trials[model] = append(list, one), t
	}
	pulled := map[string]bool{}
	for _, m := range a.View.Models() {
		shape, err := a.Files.Shape(ctx, m)
		if err != nil {
			a.Postponed("", fmt.Errorf("base model %s: %w", m.Name, err))
			continue
		}
		source, _, _ := strings.Cut(strings.TrimPrefix(m.Source, "hf:"), "@")
		pulled[source] = true
		languages := ""
		if i := slices.IndexFunc(assistant.KnownModels, func(k assistant.Known) bool { return k.Name == source }); i >= 0 {
			languages = assistant.KnownModels[i].Languages
		} else if m.Name == a.DefaultModel && m.Source == "" { // the bundled model
			languages = "en,de"
		}
		consider(m.Name, "", languages, shape)
	}
	for _, known := range assistant.KnownModels {
		if !pulled[known.Name] {
			consider(known.Name, "tunemesh model pull hf:"+known.Name, known.Languages, known.Shape)
		}
	}
	return list, trials
}

// adopt puts the suggested model and its plan into the advice, and returns the finding that says so. open means
// that the user has not chosen a model.
func adopt(out *api.ConfigAdvice, best assistant.Candidate, t planning.Trial, open bool) api.AdviceFinding {
	out.Model, out.MemoryBytes, out.Device, out.Time = best.Model, best.MemoryBytes, t.Node, t.Time
	out.BatchSize, out.LearningRate, out.Precision = t.Plan.Training.BatchSize, t.Plan.Training.LearningRate, t.Plan.Run.Precision
	for _, s := range t.Plan.Settings {
		out.Settings = append(out.Settings, api.PlanSetting(s))
		if s.Field == "training.compute" {
			out.Precision = s.Value
		}
	}
	memory := human.Memory(best.MemoryBytes)
	if !t.Fits {
		return api.AdviceFinding{Rule: "too_large", Confidence: 0.9, Fix: "choose a smaller base model, or add a node with more memory",
			Message: fmt.Sprintf("%s does not fit on any node of the mesh: it needs %s of memory", best.Model, memory)}
	}
	if open {
		out.ConfigPatch, _ = api.MergePatch(out.ConfigPatch, contract.Patch(map[string]any{"model": best.Model}))
	}
	message := fmt.Sprintf("tune %s for %s with rank %d", best.Model, human.Plural(out.Epochs, "epoch"), out.Rank)
	if t.Time != nil {
		message += fmt.Sprintf(", which takes about %s on %s and needs %s of memory", assistant.Duration(t.Time.Seconds), t.Node, memory)
	}
	return api.AdviceFinding{Rule: "model_choice", Message: message, Fix: "it is " + best.Note, Confidence: 0.75, ConfigPatch: out.ConfigPatch}
}

// betterModel names a model that is worth pulling, if there is one. The first candidate is the suggested one.
func betterModel(list []assistant.Candidate) []api.AdviceFinding {
	for _, m := range list {
		if list[0].Misfit == "" && !m.InMesh && m.Better && m.Parameters > list[0].Parameters {
			return []api.AdviceFinding{{Rule: "better_model", Confidence: 0.7,
				Message: m.Model + " is " + m.Note, Fix: "run " + m.Pull + " to add it to the mesh"}}
		}
	}
	return nil
}
