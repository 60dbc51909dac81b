package rest

import (
	"context"
	"net/http"
	"regexp"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/quota"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

const tagWorkspaces = "Workspaces"

// workspaceName matches names that can be part of a model's name, of a path and of a command line.
var workspaceName = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,38}[a-z0-9])?$`)

func (s *Server) workspaceRoutes() {
	byAdmins := func(o *huma.Operation) { o.Description = "Only admins of the workspace or of the mesh can do this." }
	add(s, api.RoleViewer, op("GET", "/api/v1/workspaces", tagWorkspaces, "list-workspaces", "List your workspaces, with what they use", workspaceOrder.sorts), s.listWorkspaces)
	add(s, api.RoleViewer, op("GET", "/api/v1/workspaces/{name}", tagWorkspaces, "get-workspace", "Get a workspace with its members, its quota and what it uses"), s.getWorkspace)
	add(s, api.RoleAdmin, op("POST", "/api/v1/workspaces", tagWorkspaces, "create-workspace", "Create a workspace", func(o *huma.Operation) {
		o.DefaultStatus = http.StatusCreated
	}), s.createWorkspace)
	add(s, api.RoleAdmin, op("PATCH", "/api/v1/workspaces/{name}/quota", tagWorkspaces, "change-quota", "Change the quota of a workspace"), s.changeQuota)
	add(s, api.RoleAdmin, op("DELETE", "/api/v1/workspaces/{name}", tagWorkspaces, "delete-workspace", "Delete an empty workspace", func(o *huma.Operation) {
		o.Description = "Refused if the workspace has jobs, datasets or models. Revokes the tokens that are limited to it."
	}), s.deleteWorkspace)
	add(s, api.RoleUser, op("PUT", "/api/v1/workspaces/{name}/members/{user}", tagWorkspaces, "set-member", "Add a member to a workspace, or change the role", byAdmins), s.setMember)
	add(s, api.RoleUser, op("DELETE", "/api/v1/workspaces/{name}/members/{user}", tagWorkspaces, "remove-member", "Remove a member from a workspace", byAdmins), s.removeMember)
}

var workspaceOrder = order[api.WorkspaceInfo]{id: func(w api.WorkspaceInfo) string { return w.Name }, usual: "name", by: map[string]func(api.WorkspaceInfo) string{
	"created_at": func(w api.WorkspaceInfo) string { return when(w.CreatedAt) },
	"name":       func(w api.WorkspaceInfo) string { return w.Name },
}}

func (s *Server) listWorkspaces(ctx context.Context, in *ListParams) (*listOut[api.WorkspaceInfo], error) {
	if err := s.fresh(ctx, in.ReadParams); err != nil {
		return nil, err
	}
	view := s.view(ctx)
	var out []api.WorkspaceInfo
	for _, w := range view.Workspaces() {
		out = append(out, s.describeWorkspace(ctx, view, w))
	}
	return workspaceOrder.page(out, *in)
}

func (s *Server) getWorkspace(ctx context.Context, in *readName) (*one[api.WorkspaceInfo], error) {
	if err := s.fresh(ctx, in.ReadParams); err != nil {
		return nil, err
	}
	return s.workspace(ctx, in.Name)
}

func (s *Server) workspace(ctx context.Context, name string) (*one[api.WorkspaceInfo], error) {
	view := s.view(ctx)
	w, err := view.Workspace(name)
	if err != nil {
		return nil, err
	}
	return &one[api.WorkspaceInfo]{s.describeWorkspace(ctx, view, w)}, nil
}

func (s *Server) describeWorkspace(ctx context.Context, view state.View, w api.Workspace) api.WorkspaceInfo {
	own := view.In(w.Name)
	out := api.WorkspaceInfo{
		Name: w.Name, Role: s.memberRole(ctx, w.Name), Members: []api.MemberInfo{}, Quota: w.Quota, Contents: own.Content(), CreatedAt: w.CreatedAt, Index: w.Index,
		Use: api.WorkspaceUse{RunningJobs: own.RunningJobs()[w.Name], GPUHours: own.GPUTime(s.Clock()).Hours(), StorageBytes: quota.Stored(own, w.Name)},
	}
	for _, m := range w.Members {
		if u, err := own.User(m.UserID); err == nil { // otherwise the account was deleted
			out.Members = append(out.Members, api.MemberInfo{Member: m, Name: u.Name, Email: u.Email})
		}
	}
	return out
}

// memberRole returns what the caller may do in a workspace.
func (s *Server) memberRole(ctx context.Context, workspace string) api.MemberRole {
	for _, r := range []struct {
		need api.Role
		role api.MemberRole
	}{{api.RoleAdmin, api.MemberAdmin}, {api.RoleUser, api.MemberEditor}, {api.RoleViewer, api.MemberViewer}} {
		if s.viewAs(ctx, r.need).Sees(workspace) {
			return r.role
		}
	}
	return ""
}

type createWorkspaceIn struct{ Body api.WorkspaceRequest }

func (s *Server) createWorkspace(ctx context.Context, in *createWorkspaceIn) (*one[api.WorkspaceInfo], error) {
	name := in.Body.Name
	if !workspaceName.MatchString(name) {
		return nil, problem.Field("name", "is %.100q: use lower-case letters, digits and -, at most 40", name)
	}
	if _, err := s.Raft.Apply(ctx, state.PutWorkspace{Name: name, Quota: in.Body.Quota, Create: true, At: s.Clock().UTC()}); err != nil {
		return nil, err
	}
	return s.workspace(ctx, name)
}

type quotaIn struct {
	Name string `path:"name" maxLength:"256"`
	Body api.QuotaChange
}

func (s *Server) changeQuota(ctx context.Context, in *quotaIn) (*one[api.WorkspaceInfo], error) {
	w, err := s.view(ctx).Workspace(in.Name)
	if err != nil {
		return nil, err
	}
	q := w.Quota
	if v := in.Body.RunningJobs; v != nil {
		q.RunningJobs = *v
	}
	if v := in.Body.GPUHours; v != nil {
		q.GPUHours = *v
	}
	if v := in.Body.StorageBytes; v != nil {
		q.StorageBytes = *v
	}
	if _, err := s.Raft.Apply(ctx, state.PutWorkspace{Name: in.Name, Quota: q, At: s.Clock().UTC()}); err != nil {
		return nil, err
	}
	return s.workspace(ctx, in.Name)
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
	if err := s.managesMembers(ctx, in.Name); err != nil {
		return nil, err
	}
	user, err := s.whole.User(in.User)
	if strings.Contains(in.User, "@") {
		user, _, err = s.whole.UserByEmail(in.User)
	}
	if err != nil {
		return nil, err
	}
	return s.changeMember(ctx, state.SetMember{Workspace: in.Name, UserID: user.ID, Role: in.Body.Role, At: s.Clock().UTC()})
}

type memberPath struct {
	Name string `path:"name" maxLength:"256"`
	User string `path:"user" maxLength:"256" doc:"id or e-mail address"`
}

func (s *Server) removeMember(ctx context.Context, in *memberPath) (*one[api.WorkspaceInfo], error) {
	if err := s.managesMembers(ctx, in.Name); err != nil {
		return nil, err
	}
	id := in.User
	if user, _, err := s.whole.UserByEmail(in.User); err == nil {
		id = user.ID
	}
	return s.changeMember(ctx, state.SetMember{Workspace: in.Name, UserID: id, At: s.Clock().UTC()})
}

func (s *Server) changeMember(ctx context.Context, c state.SetMember) (*one[api.WorkspaceInfo], error) {
	before, _ := s.workspace(ctx, c.Workspace)
	if _, err := s.Raft.Apply(ctx, c); err != nil {
		return nil, err
	}
	if c.UserID == auth.Caller(ctx).UserID && !s.view(ctx).Sees(c.Workspace) { // they have removed themselves
		return before, nil
	}
	return s.workspace(ctx, c.Workspace)
}

func (s *Server) managesMembers(ctx context.Context, workspace string) error {
	if _, err := s.view(ctx).Workspace(workspace); err != nil {
		return err
	}
	if !s.administers(ctx, workspace) {
		p := problem.Forbidden("changing the members of %s requires the role admin in this workspace", workspace)
		p.Hint = "ask an admin of the workspace"
		return p
	}
	return nil
}
