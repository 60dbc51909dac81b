package rest

import (
	"context"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

var workspaceOrder = order[api.WorkspaceInfo]{id: func(w api.WorkspaceInfo) string { return w.Name },
	usual: "name", by: map[string]func(api.WorkspaceInfo) string{
		"created_at": func(w api.WorkspaceInfo) string { return when(w.CreatedAt) },
		"name":       func(w api.WorkspaceInfo) string { return w.Name },
	}}

func (s *Server) listWorkspaces(ctx context.Context, in *ListParams) (*listOut[api.WorkspaceInfo], error) {
	return workspaceOrder.page(s.accounts.Workspaces(auth.Caller(ctx)), *in)
}

func (s *Server) getWorkspace(ctx context.Context, in *readName) (*one[api.WorkspaceInfo], error) {
	return respond(s.accounts.Workspace(auth.Caller(ctx), in.Name))
}

type createWorkspaceIn struct{ Body api.WorkspaceRequest }

func (s *Server) createWorkspace(ctx context.Context, in *createWorkspaceIn) (*one[api.WorkspaceInfo], error) {
	return respond(s.accounts.CreateWorkspace(ctx, auth.Caller(ctx), in.Body))
}

type quotaIn struct {
	Name string `path:"name" maxLength:"256"`
	Body api.QuotaChange
}

func (s *Server) changeQuota(ctx context.Context, in *quotaIn) (*one[api.WorkspaceInfo], error) {
	return respond(s.accounts.ChangeQuota(ctx, auth.Caller(ctx), in.Name, in.Body))
}

type nameIn struct {
	Name string `path:"name" maxLength:"256"`
}

func (s *Server) deleteWorkspace(ctx context.Context, in *nameIn) (*done, error) {
	_, err := s.Raft.Apply(ctx, state.DeleteWorkspace{Name: in.Name})
	return nil, err
}

type memberIn struct {
	Name string `path:"name" maxLength:"256"`
	User string `path:"user" maxLength:"256" doc:"id or e-mail address"`
	Body api.MemberRequest
}

func (s *Server) setMember(ctx context.Context, in *memberIn) (*one[api.WorkspaceInfo], error) {
	return respond(s.accounts.SetMember(ctx, auth.Caller(ctx), in.Name, in.User, in.Body.Role))
}

type memberPath struct {
	Name string `path:"name" maxLength:"256"`
	User string `path:"user" maxLength:"256" doc:"id or e-mail address"`
}

func (s *Server) removeMember(ctx context.Context, in *memberPath) (*one[api.WorkspaceInfo], error) {
	return respond(s.accounts.SetMember(ctx, auth.Caller(ctx), in.Name, in.User, ""))
}
