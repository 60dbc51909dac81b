package rest

import (
	"context"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/catalog"
)

type metricsIn struct {
	ReadParams
	Jobs   []string `query:"job" required:"true" minItems:"1" maxItems:"50" doc:"ids of jobs, separated by commas"`
	Names  []string `query:"name" maxItems:"50" doc:"names of metrics, separated by commas: loss, eval_loss, learning_rate, tokens_per_sec, samples_per_sec, grad_norm, or those of your own stages; loss and eval_loss by default"`
	Points int      `query:"points" default:"500" minimum:"4" maximum:"10000" doc:"maximum number of points per curve"`
}

func (s *Server) getMetrics(ctx context.Context, in *metricsIn) (*listOut[api.Curve], error) {
	curves, err := s.live.Curves(ctx, s.view(ctx), in.Jobs, in.Names, in.Points)
	return listed(curves), err
}

type comparisonIn struct {
	ReadParams
	Jobs []string `query:"job" required:"true" minItems:"2" maxItems:"100" doc:"ids of jobs, separated by commas"`
}

func (s *Server) compareJobs(ctx context.Context, in *comparisonIn) (*one[api.Comparison], error) {
	return respond(catalog.Compare(s.view(ctx), in.Jobs))
}
