package rest

import (
	"context"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/catalog"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

type editIn struct {
	IfMatch
	ID   string `path:"id" maxLength:"256"`
	Body api.Edit
}

type editModelIn struct {
	IfMatch
	Name string `path:"name" maxLength:"256"`
	Body api.Edit
}

// editor returns the caller as the rules of the catalog know it.
func (s *Server) editor(ctx context.Context) catalog.Editor {
	return catalog.Editor{View: s.view(ctx), Name: auth.Caller(ctx).Name, Now: s.Clock().UTC(),
		Controls:     func(workspace string, by api.Owner) bool { return s.accounts.Controls(auth.Caller(ctx), workspace, by) },
		ChangesModel: func(name string) bool { return s.changesModel(ctx, name) }}
}

func (s *Server) edit(ctx context.Context, kind api.DeletionKind, guarded state.Kind, in editIn) error {
	command, err := s.editor(ctx).Edit(kind, in.ID, in.Body)
	if err == nil {
		_, err = s.Raft.Apply(ctx, in.guard(guarded, in.ID, command))
	}
	return err
}

func (s *Server) editJob(ctx context.Context, in *editIn) (*one[api.JobDetail], error) {
	if err := s.edit(ctx, api.DeletionJob, state.KindJob, *in); err != nil {
		return nil, err
	}
	return respond(s.detail(ctx, in.ID))
}

func (s *Server) editDataset(ctx context.Context, in *editIn) (*one[api.Dataset], error) {
	if err := s.edit(ctx, api.DeletionDataset, state.KindDataset, *in); err != nil {
		return nil, err
	}
	return respond(s.view(ctx).Dataset(in.ID))
}

func (s *Server) editModel(ctx context.Context, in *editModelIn) (*one[api.Model], error) {
	if err := s.edit(ctx, api.DeletionModel, state.KindModel, editIn{in.IfMatch, in.Name, in.Body}); err != nil {
		return nil, err
	}
	return respond(s.view(ctx).Model(in.Name))
}
