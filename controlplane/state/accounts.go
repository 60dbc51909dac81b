package state

import (
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/api"
)

// User returns an account.
func (v View) User(id string) (api.User, error) {
	r := tableUsers.get(v, id)
	if r == nil {
		return api.User{}, notFound("there is no user %q", id)
	}
	return r.public(), nil
}

// UserByEmail returns the account with an e-mail address, in any case, and its password hash.
func (v View) UserByEmail(email string) (u api.User, password string, err error) {
	r := usersByEmail.get(v, strings.ToLower(email))
	if r == nil || email == "" {
		return api.User{}, "", notFound("there is no user with the e-mail address %q", email)
	}
	return r.public(), r.Password, nil
}

// Users returns the accounts by id.
func (v View) Users() []api.User {
	var out []api.User
	for r := range tableUsers.each(v) {
		out = append(out, r.public())
	}
	return out
}

// Workspace returns a workspace. The default one always exists.
func (v View) Workspace(name string) (api.Workspace, error) {
	if r := tableWorkspaces.get(v, name); r != nil {
		return *r, nil
	}
	if name == api.DefaultWorkspace && v.Sees(name) {
		return api.Workspace{Name: name, Members: []api.Member{}}, nil
	}
	return api.Workspace{}, notFound("there is no workspace %q", name)
}

// Workspaces returns the workspaces by name.
func (v View) Workspaces() []api.Workspace {
	list := tableWorkspaces.list(v)
	if !v.Sees(api.DefaultWorkspace) || slices.ContainsFunc(list, func(w api.Workspace) bool { return w.Name == api.DefaultWorkspace }) {
		return list
	}
	return append([]api.Workspace{{Name: api.DefaultWorkspace, Members: []api.Member{}}}, list...)
}
