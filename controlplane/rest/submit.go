package rest

import (
	"context"
	"net/http"

	"github.com/oklog/ulid/v2"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/controlplane/accounts"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/planning"
	"github.com/tunemesh/tunemesh/controlplane/state"
	"github.com/tunemesh/tunemesh/internal/tracing"
)

// planner returns a planner that is limited to a view, and reads files within the caller's share of the readers.
func (s *Server) planner(ctx context.Context, view state.View) planning.Planner {
	return planning.Planner{View: view, Files: s.inspector(ctx), FillNode: s.Dispatch.FillNode, DefaultModel: s.DefaultModel,
		Postponed: func(job string, err error) { s.Log.Info("cannot plan a job now", "job", job, "error", err) }}
}

// plannerFor settles the workspace of a job, and returns its planner.
func (s *Server) plannerFor(ctx context.Context, spec *api.JobSpec) (planning.Planner, error) {
	view, err := planning.Settle(s.view(ctx), spec, func(named string) (string, error) { return accounts.WorkspaceFor(s.view(ctx), named) })
	return s.planner(ctx, view), err
}

type planIn struct{ Body api.PlanRequest }

func (s *Server) planJob(ctx context.Context, in *planIn) (*one[api.JobPlan], error) {
	p, err := s.plannerFor(ctx, &in.Body.JobSpec)
	if err != nil {
		return nil, err
	}
	return respond(p.Plan(ctx, in.Body))
}

// listSettings describes the settings that a job's config may have, for forms.
func (s *Server) listSettings(context.Context, *struct{}) (*listOut[contract.Field], error) {
	return listed(contract.Fields()), nil
}

type submitIn struct {
	Key  string `header:"Idempotency-Key" maxLength:"256" doc:"if the spec has no id: repeating a request with the same key returns the same job; a key cannot be reused with another body"`
	Body api.JobSpec
}

type submitOut struct {
	Status int
	Body   api.JobDetail
}

func (s *Server) submitJob(ctx context.Context, in *submitIn) (*submitOut, error) {
	spec := in.Body
	keyed := spec.ID == "" && hasKey(in.Key)
	switch {
	case keyed:
		spec.ID = planning.KeyedID(auth.Caller(ctx).ID, in.Key)
	case spec.ID == "":
		spec.ID = api.JobPrefix + ulid.Make().String()
	}
	p, err := s.plannerFor(ctx, &spec)
	if err != nil {
		return nil, err
	}
	command, err := p.Submit(ctx, spec)
	if err != nil {
		return nil, err
	}
	if _, err := p.View.Job(spec.ID); err != nil { // otherwise the request is repeated
		if err := s.quotas.CheckJob(p.View, state.HomeOf(spec.Workspace), planning.UsesGPU(command.Pipeline)); err != nil {
			return nil, err
		}
	}
	command.Owner, command.At, command.TraceParent = accounts.Owner(auth.Caller(ctx)), s.Clock().UTC(), tracing.Parent(ctx)
	result, err := s.Raft.Apply(ctx, command)
	if err != nil && keyed {
		return nil, reused(err)
	}
	if err != nil {
		return nil, err
	}
	out := &submitOut{Status: http.StatusOK}
	if result.Created {
		out.Status = http.StatusCreated
	}
	out.Body, err = s.detail(ctx, spec.ID)
	return out, err
}
