package accounts

import (
	"cmp"
	"context"
	"regexp"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/quota"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// workspaceName matches names that can be part of a model's name, of a path and of a command line.
var workspaceName = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,38}[a-z0-9])?$`)

// Workspaces returns the caller's workspaces.
func (s *Service) Workspaces(caller api.Token) []api.WorkspaceInfo {
	view := s.View(caller, api.RoleViewer)
	var out []api.WorkspaceInfo
	for _, w := range view.Workspaces() {
		out = append(out, s.describe(caller, view.In(w.Name), w))
	}
	return out
}

// Workspace returns one of the caller's workspaces.
func (s *Service) Workspace(caller api.Token, name string) (api.WorkspaceInfo, error) {
	view := s.View(caller, api.RoleViewer)
	w, err := view.Workspace(name)
	if err != nil {
		return api.WorkspaceInfo{}, err
	}
	return s.describe(caller, view.In(name), w), nil
}

func (s *Service) describe(caller api.Token, own state.View, w api.Workspace) api.WorkspaceInfo {
	out := api.WorkspaceInfo{
		Name: w.Name, Members: []api.MemberInfo{}, Quota: w.Quota, Contents: own.Content(), CreatedAt: w.CreatedAt, Index: w.Index,
		Use: api.WorkspaceUse{
			RunningJobs: own.RunningJobs()[w.Name], GPUHours: own.GPUTime(s.Clock()).Hours(), StorageBytes: quota.Stored(own, w.Name),
		},
	}
	for _, role := range []api.MemberRole{api.MemberAdmin, api.MemberEditor, api.MemberViewer} {
		if s.View(caller, memberRoles[role]).Sees(w.Name) {
			out.Role = role
			break
		}
	}
	for _, m := range w.Members {
		if u, err := own.User(m.UserID); err == nil { // otherwise the account was deleted
			out.Members = append(out.Members, api.MemberInfo{Member: m, Name: u.Name, Email: u.Email})
		}
	}
	return out
}

// CreateWorkspace creates a workspace without members.
func (s *Service) CreateWorkspace(ctx context.Context, caller api.Token, r api.WorkspaceRequest) (api.WorkspaceInfo, error) {
	if !workspaceName.MatchString(r.Name) {
		return api.WorkspaceInfo{}, problem.Field("name", "is %.100q: use lower-case letters, digits and -, at most 40", r.Name)
	}
	if err := s.apply(ctx, state.PutWorkspace{Name: r.Name, Quota: r.Quota, Create: true, At: s.now()}); err != nil {
		return api.WorkspaceInfo{}, err
	}
	return s.Workspace(caller, r.Name)
}

// ChangeQuota changes the limits that are given, and keeps the others.
func (s *Service) ChangeQuota(ctx context.Context, caller api.Token, name string, c api.QuotaChange) (api.WorkspaceInfo, error) {
	w, err := s.View(caller, api.RoleAdmin).Workspace(name)
	if err != nil {
		return api.WorkspaceInfo{}, err
	}
	q := w.Quota
	q.RunningJobs = *cmp.Or(c.RunningJobs, &q.RunningJobs)
	q.GPUHours = *cmp.Or(c.GPUHours, &q.GPUHours)
	q.StorageBytes = *cmp.Or(c.StorageBytes, &q.StorageBytes)
	if err := s.apply(ctx, state.PutWorkspace{Name: name, Quota: q, At: s.now()}); err != nil {
		return api.WorkspaceInfo{}, err
	}
	return s.Workspace(caller, name)
}

// SetMember sets the role in a workspace of a user, who is named by id or e-mail address. An empty role removes
// the member. A caller who is no longer an editor after the change gets the workspace as it was before.
func (s *Service) SetMember(ctx context.Context, caller api.Token, name, member string, role api.MemberRole) (api.WorkspaceInfo, error) {
	if _, err := s.View(caller, api.RoleUser).Workspace(name); err != nil {
		return api.WorkspaceInfo{}, err
	}
	if !s.administers(caller, name) {
		return api.WorkspaceInfo{}, problem.Forbidden("changing the members of %s requires the role admin in this workspace", name).
			WithHint("ask an admin of the workspace")
	}
	if user, err := s.User(member); err == nil {
		member = user.ID
	} else if role != "" { // a member can be removed although the account is gone
		return api.WorkspaceInfo{}, err
	}
	before, _ := s.Workspace(caller, name)
	if err := s.apply(ctx, state.SetMember{Workspace: name, UserID: member, Role: role, At: s.now()}); err != nil {
		return api.WorkspaceInfo{}, err
	}
	if member == caller.UserID && !s.View(caller, api.RoleUser).Sees(name) {
		return before, nil
	}
	return s.Workspace(caller, name)
}
