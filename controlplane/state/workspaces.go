package state

import (
	"slices"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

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

// Content counts what belongs to the workspaces of a view.
func (v View) Content() api.WorkspaceContent {
	txn := v.begin()
	out := api.WorkspaceContent{Jobs: len(tableJobs.all(txn)), Datasets: len(tableDatasets.all(txn))}
	for mod := range tableModels.each(txn) {
		if mod.Workspace != "" {
			out.Models++
		}
	}
	return out
}

// Memberships returns the workspaces of a user, by name.
func (v View) Memberships(userID string) []api.Membership {
	var out []api.Membership
	for w := range tableWorkspaces.each(v) {
		for _, member := range w.Members {
			if member.UserID == userID {
				out = append(out, api.Membership{Workspace: w.Name, Role: member.Role})
			}
		}
	}
	return out
}

// putWorkspace stores a changed workspace. The default one has no row until then.
func (m *mutation) putWorkspace(w api.Workspace, at time.Time) {
	if w.CreatedAt.IsZero() {
		w.CreatedAt = at
	}
	w.Index = m.index
	tableWorkspaces.put(m, &w)
}

// setMemberships replaces the roles of a user in some workspaces. An empty role ends the membership.
func (m *mutation) setMemberships(userID string, list []api.Membership) error {
	for _, change := range list {
		w, err := m.view().Workspace(change.Workspace)
		if err != nil {
			return err
		}
		w.Members, w.Index = withRole(w.Members, userID, change.Role), m.index
		tableWorkspaces.put(m, &w)
	}
	return nil
}

// withRole returns a copy of a workspace's members in which a user has a role. An empty role removes
// the user.
func withRole(members []api.Member, userID string, role api.MemberRole) []api.Member {
	members = slices.Clone(members)
	at := slices.IndexFunc(members, func(m api.Member) bool { return m.UserID == userID })
	switch {
	case at < 0 && role != "":
		return append(members, api.Member{UserID: userID, Role: role})
	case at >= 0 && role == "":
		return slices.Delete(members, at, at+1)
	case at >= 0:
		members[at].Role = role
	}
	return members
}
