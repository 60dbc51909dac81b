package state

import "github.com/tunemesh/tunemesh/api"

// DeleteUser removes an account with its tokens and sessions. What the user has created stays.
type DeleteUser struct {
	ID string `json:"id"`
}

func init() { register[DeleteUser](protocol{version: 1, since: 1}) }

func (DeleteUser) Kind() string { return "delete_user" }

func (c DeleteUser) object() string { return "user/" + c.ID }

func (DeleteUser) within(View) error { return nil }

func (c DeleteUser) apply(m *mutation) (Result, error) {
	have := tableUsers.get(m, c.ID)
	if have == nil {
		return Result{}, notFound("there is no user %q", c.ID)
	}
	if m.isLastAdmin(have) {
		return Result{}, lastAdmin(have)
	}
	m.revokeOf(c.ID, func(*api.Token) bool { return true })
	m.revokeIssuedBy(c.ID)
	var gone []api.Membership
	for _, old := range m.view().Memberships(c.ID) {
		gone = append(gone, api.Membership{Workspace: old.Workspace})
	}
	if err := m.setMemberships(c.ID, gone); err != nil {
		return Result{}, err
	}
	tableUsers.remove(m, have)
	tableRevoked.put(m, &revokedRow{ID: c.ID, Index: m.index})
	return Result{}, nil
}
