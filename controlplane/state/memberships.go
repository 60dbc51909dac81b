package state

import (
	"slices"

	"github.com/tunemesh/tunemesh/api"
)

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
