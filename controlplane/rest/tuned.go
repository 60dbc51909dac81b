package rest

import (
	"context"
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
	"github.com/tunemesh/tunemesh/internal/results"
)

// modelRoutes registers the reads of models: base models and those that jobs have tuned.
func (s *Server) modelRoutes() {
	add(s, api.RoleViewer, op("GET", "/api/v1/models", tagModels, "list-models", "List models", func(o *huma.Operation) {
		o.Description = "Lists base models and the models that jobs have tuned. The name of a tuned model is the id of its job."
	}, modelOrder.sorts), s.listModels)
	add(s, api.RoleViewer, op("GET", "/api/v1/models/{name}", tagModels, "get-model", "Get a model"), s.getModel)
}

var modelOrder = order[api.Model]{id: func(m api.Model) string { return m.Name }, usual: "name", by: map[string]func(api.Model) string{
	"created_at": func(m api.Model) string { return when(m.CreatedAt) },
	"name":       func(m api.Model) string { return word(m.Name) },
	"parameters": func(m api.Model) string { return number(m.Parameters) },
}}

type listModelsIn struct {
	ListParams
	Kind string `query:"kind" enum:"base,tuned" doc:"only models of this kind"`
	Name string `query:"name" doc:"only models whose name, or whose job's name, contains this"`
}

func (s *Server) listModels(ctx context.Context, in *listModelsIn) (*listOut[api.Model], error) {
	if err := s.fresh(ctx, in.ReadParams); err != nil {
		return nil, err
	}
	view := s.view(ctx)
	var out []api.Model
	if in.Kind != api.ModelTuned {
		for _, m := range view.Models() {
			m.Kind = api.ModelBase
			out = append(out, m)
		}
	}
	if in.Kind != api.ModelBase {
		jobs, err := view.Jobs(state.JobFilter{}, 0)
		if err != nil {
			return nil, err
		}
		for _, j := range jobs {
			if m, ok := tunedModel(view, j); ok {
				out = append(out, m)
			}
		}
	}
	return modelOrder.page(only(out, func(m api.Model) bool {
		return contains(m.Name, in.Name) || m.Tuned != nil && contains(m.Tuned.JobName, in.Name)
	}), in.ListParams)
}

func (s *Server) getModel(ctx context.Context, in *readName) (*one[api.Model], error) {
	if err := s.fresh(ctx, in.ReadParams); err != nil {
		return nil, err
	}
	view := s.view(ctx)
	if j, err := view.Job(in.Name); err == nil {
		if m, ok := tunedModel(view, j); ok {
			return &one[api.Model]{m}, nil
		}
		return nil, problem.NotFound("job %s has not tuned a model", j.ID)
	}
	m, err := view.Model(in.Name)
	m.Kind = api.ModelBase
	return &one[api.Model]{m}, err
}

// tunedFormats are the folders of the bucket models in which jobs store tuned models.
var tunedFormats = map[string]string{"adapters": "adapter", "merged": "merged", "gguf": "gguf"}

// tunedModel returns the model that a job has tuned. ok is false if it has none.
func tunedModel(view state.View, j api.Job) (m api.Model, ok bool) {
	stages, err := view.Stages(j.ID)
	if err != nil {
		return m, false
	}
	tuned := &api.TunedModel{JobID: j.ID, JobName: j.Name, Base: j.Model, Owner: j.Owner}
	m = api.Model{Kind: api.ModelTuned, Name: j.ID, CreatedAt: j.CreatedAt, Notes: j.Notes, Index: j.Index, Tuned: tuned}
	for _, st := range stages {
		if !st.State.Done() {
			continue
		}
		for _, a := range st.Artifacts {
			folder, _, _ := strings.Cut(a.Key, "/")
			format := tunedFormats[folder]
			if a.Bucket != api.BucketModels || format == "" {
				continue
			}
			if !slices.Contains(tuned.Formats, format) {
				tuned.Formats = append(tuned.Formats, format)
			}
			if st.FinishedAt != nil {
				m.CreatedAt = *st.FinishedAt
			}
			m.Files = append(m.Files, a)
			tuned.Size += a.Size
		}
	}
	if len(m.Files) == 0 {
		return m, false
	}
	if e, ok := results.EvaluationOf(stages); ok {
		tuned.Result = resultOf(e)
	}
	if base, err := view.Model(j.Model); err == nil {
		m.Architecture, m.Parameters, m.License = base.Architecture, base.Parameters, base.License
	}
	return m, true
}
