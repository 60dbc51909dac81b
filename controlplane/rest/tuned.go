package rest

import (
	"context"

	"github.com/danielgtaylor/huma/v2"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/catalog"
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
	out, err := catalog.Models(s.view(ctx), in.Kind)
	if err != nil {
		return nil, err
	}
	return modelOrder.page(only(out, func(m api.Model) bool {
		return contains(m.Name, in.Name) || m.Tuned != nil && contains(m.Tuned.JobName, in.Name)
	}), in.ListParams)
}

func (s *Server) getModel(ctx context.Context, in *readName) (*one[api.Model], error) {
	return respond(catalog.Model(s.view(ctx), in.Name))
}
