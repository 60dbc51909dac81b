package state

import "github.com/tunemesh/tunemesh/api"

// CreateUser creates an account. The same id with the same e-mail address is the same account
// (Created false), which gets the new invitation.
type CreateUser struct {
	User api.User `json:"user"`
	// Password is an Argon2id hash in PHC format. It may be empty.
	Password    string           `json:"password,omitempty"`
	Identity    *Identity        `json:"identity,omitempty"`
	Memberships []api.Membership `json:"memberships,omitempty"`
	// Invitation lets the user choose a password.
	Invitation *api.Token `json:"invitation,omitempty"`
	// EndStale ends the invitations that this command makes stale. See ChangeUser.
	EndStale bool `json:"end_stale,omitempty"`
}

func init() { register[CreateUser](protocol{version: 1, since: 1}) }

func (CreateUser) Kind() string { return "create_user" }

func (c CreateUser) object() string { return "user/" + c.User.ID }

func (CreateUser) within(View) error { return nil }

func (c CreateUser) apply(m *mutation) (Result, error) {
	if err := checkID("id", c.User.ID); err != nil {
		return Result{}, err
	}
	created := false
	have := tableUsers.get(m, c.User.ID)
	switch {
	case have == nil:
		if err := m.freeEmail(c.User.Email, c.User.ID); err != nil {
			return Result{}, err
		}
		row := userRow{User: c.User, Password: c.Password, Identity: c.Identity}
		row.Index = m.index
		firstAdmin := c.EndStale && m.isActiveAdmin(&row) && !m.adminCanSignIn("")
		tableUsers.put(m, &row)
		if firstAdmin {
			m.dropOpenInvitations()
		}
		if err := m.setMemberships(c.User.ID, c.Memberships); err != nil {
			return Result{}, err
		}
		created = true
	case have.Email != c.User.Email || have.Password != "" || have.Identity != nil:
		return Result{}, conflict("user %q already exists", c.User.ID)
	case c.EndStale && have.Email != "": // without an address: each initial server prints its own link for the first admin
		m.revokeOf(have.ID, func(t *api.Token) bool { return t.Kind == api.TokenInvite })
	}
	return Result{Created: created}, m.invite(c.User.ID, c.Invitation)
}
