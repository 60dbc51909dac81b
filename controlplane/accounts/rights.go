package accounts

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// View returns the workspaces in which the caller has a role at this moment, and what all workspaces
// share. Everything else does not exist in it.
func (s *Service) View(caller api.Token, need api.Role) state.View {
	view := s.Store.At()
	if need == auth.Peer {
		return view
	}
	roles, everywhere := rolesOf(view, caller)
	if everywhere && auth.Allows(caller.Role, need) {
		return view
	}
	maps.DeleteFunc(roles, func(_ string, role api.Role) bool { return !auth.Allows(role, need) })
	return view.In(slices.Collect(maps.Keys(roles))...)
}

// rolesOf returns the roles of a token by workspace, unless it has its own role everywhere.
func rolesOf(v state.View, t api.Token) (roles map[string]api.Role, everywhere bool) {
	if t.UserID == "" {
		switch {
		case t.Role == api.RoleNode, t.Role == api.RoleServer, t.Role == api.RoleMetrics:
			return nil, true // their routes show no more than they need
		case t.Role == api.RoleAdmin && t.Workspace == "":
			return nil, true
		case t.Role != "":
			return map[string]api.Role{state.HomeOf(t.Workspace): t.Role}, false
		}
		return nil, false
	}
	user, err := v.User(t.UserID)
	if err != nil || user.Disabled {
		return nil, false
	}
	if user.Admin && t.Workspace == "" {
		return nil, true
	}
	most := auth.GrantedRole(v, t)
	if t.Workspace != "" && most == api.RoleAdmin {
		most = api.RoleUser // a token for one workspace works in it, and does not manage it
	}
	roles = map[string]api.Role{}
	for _, w := range v.Workspaces() {
		if t.Workspace != "" && t.Workspace != w.Name {
			continue
		}
		role := roleIn(w, user)
		if role.Allows(most) {
			role = most
		}
		if role != "" {
			roles[w.Name] = role
		}
	}
	return roles, false
}

// memberRoles maps a member's role to the API role that it grants in the workspace.
var memberRoles = map[api.MemberRole]api.Role{
	api.MemberAdmin: api.RoleAdmin, api.MemberEditor: api.RoleUser, api.MemberViewer: api.RoleViewer,
}

// roleIn returns a user's role in a workspace, or "".
func roleIn(w api.Workspace, u api.User) api.Role {
	if u.Admin {
		return api.RoleAdmin
	}
	for _, m := range w.Members {
		if m.UserID == u.ID {
			return memberRoles[m.Role]
		}
	}
	return ""
}

// WorkspaceFor returns the workspace of a view for something new: the one that is named, or the only one,
// or the default one.
func WorkspaceFor(view state.View, named string) (string, error) {
	var names []string
	for _, w := range view.Workspaces() {
		names = append(names, w.Name)
	}
	switch {
	case len(names) == 0:
		return "", problem.Forbidden("you are not an editor of any workspace").WithHint("ask an admin of a workspace to add you")
	case named != "" && !slices.Contains(names, named):
		return "", problem.Field("workspace", "is %.100q: choose from %s", named, strings.Join(names, ", "))
	case named != "":
		return named, nil
	case len(names) == 1:
		return names[0], nil
	case slices.Contains(names, api.DefaultWorkspace):
		return api.DefaultWorkspace, nil
	}
	return "", problem.Field("workspace", "is required, because you can use several: choose from %s", strings.Join(names, ", "))
}

// Owner returns the caller as the owner of what they create.
func Owner(caller api.Token) api.Owner {
	return api.Owner{ID: cmp.Or(caller.UserID, caller.ID), Name: caller.Name}
}

// Controls reports whether the caller created something or is an admin of its workspace. Tokens without a
// user are recognized by the name that an admin gave them. Users choose their own names, so those prove nothing.
func (s *Service) Controls(caller api.Token, workspace string, by api.Owner) bool {
	switch {
	case s.administers(caller, workspace):
		return true
	case caller.UserID != "":
		return by.ID == caller.UserID
	}
	return by.Name != "" && by.Name == caller.Name && !strings.HasPrefix(by.ID, userPrefix)
}

func (s *Service) administers(caller api.Token, workspace string) bool {
	return s.View(caller, api.RoleAdmin).Sees(state.HomeOf(workspace))
}

// current returns the caller's token with the role that it has now. It fails if the token was revoked or
// its account was disabled.
func (s *Service) current(caller api.Token) (api.Token, error) {
	t, err := s.Store.Token(caller.ID)
	if err == nil {
		t.Role, err = auth.EffectiveRole(s.Store, t)
	}
	return t, err
}

// Active reports whether the caller still has access. Streams check it before they send more.
func (s *Service) Active(caller api.Token) bool {
	t, err := s.current(caller)
	return err == nil && !t.Expired(s.Clock())
}

// StillAllowed returns an error if the token of a person or a program was revoked, or has lost its role,
// since the request began. Tokens are checked before the body is read, and a sender can hold that back.
func (s *Service) StillAllowed(caller api.Token) error {
	if !caller.Role.Allows(api.RoleViewer) {
		return nil
	}
	if t, err := s.current(caller); err != nil || !t.Role.Allows(caller.Role) {
		return problem.Unauthorized("your access has ended or changed during this request")
	}
	return nil
}
