package state

import (
	"slices"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// Identity is a person at an OpenID provider. An e-mail address may pass to somebody else; a subject
// may not.
type Identity struct {
	Issuer  string `json:"issuer"`
	Subject string `json:"subject"`
}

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

// ChangeUser changes an account. What is nil stays. A new password ends the user's sessions and
// invitations, and so does disabling the account.
type ChangeUser struct {
	ID       string    `json:"id"`
	Email    *string   `json:"email,omitempty"`
	Name     *string   `json:"name,omitempty"`
	Admin    *bool     `json:"admin,omitempty"`
	Disabled *bool     `json:"disabled,omitempty"`
	Password *string   `json:"password,omitempty"`
	Identity *Identity `json:"identity,omitempty"`
	// Memberships replace the user's roles in these workspaces. An empty role ends the membership.
	Memberships []api.Membership `json:"memberships,omitempty"`
	// Invitation is a new one.
	Invitation *api.Token `json:"invitation,omitempty"`
	// Code is the id of the invitation with which the user makes this change.
	Code string `json:"code,omitempty"`
	// KeepSession is the id of the session that made the change.
	KeepSession string `json:"keep_session,omitempty"`
	// EndStale also ends what was issued for the account as it was before; see ends. Servers always set
	// it. Older entries of the log lack it, and must give the same state as they did.
	EndStale bool      `json:"end_stale,omitempty"`
	At       time.Time `json:"at"`
}

// DeleteUser removes an account with its tokens and sessions. What the user has created stays.
type DeleteUser struct {
	ID string `json:"id"`
}

// Kinds of commands, as recorded in the log.

func (CreateUser) Kind() string { return "create_user" }

func (ChangeUser) Kind() string { return "change_user" }

func (DeleteUser) Kind() string { return "delete_user" }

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

func (c ChangeUser) apply(m *mutation) (Result, error) {
	have := tableUsers.get(m, c.ID)
	if have == nil {
		return Result{}, notFound("there is no user %q", c.ID)
	}
	if c.EndStale && c.KeepSession != "" && tableTokens.get(m, c.KeepSession) == nil {
		return Result{}, conflict("your session has ended: sign in again")
	}
	if c.Code != "" {
		code := tableTokens.get(m, c.Code)
		if code == nil || code.Kind != api.TokenInvite || code.UserID != c.ID || code.Expired(c.At) {
			return Result{}, invalid("code", "has expired or was already used: ask an admin for a new invitation")
		}
		tableTokens.remove(m, code)
	}
	row := *have
	row.Index = m.index
	if c.handsOver(have) {
		row.Password, row.Identity, row.Readdressed = "", nil, false
	}
	if c.readdresses(have) && (have.Password != "" || have.Identity != nil) {
		row.Readdressed = true
	}
	if c.Email != nil {
		if err := m.freeEmail(*c.Email, c.ID); err != nil {
			return Result{}, err
		}
		row.Email = *c.Email
	}
	row.Name, row.Password = valueOr(c.Name, row.Name), valueOr(c.Password, row.Password)
	row.Admin, row.Disabled = valueOr(c.Admin, row.Admin), valueOr(c.Disabled, row.Disabled)
	if c.Identity != nil {
		if other := usersByIdentity.get(m, c.Identity.Issuer, c.Identity.Subject); other != nil && other.ID != c.ID {
			return Result{}, conflict("this login of the OpenID provider already belongs to another account")
		}
		row.Identity = c.Identity
	}
	if m.isLastAdmin(have) && (!row.Admin || row.Disabled) {
		return Result{}, lastAdmin(have)
	}
	closed := !m.adminCanSignIn("")
	tableUsers.put(m, &row)
	if closed && m.isActiveAdmin(&row) {
		m.dropOpenInvitations()
	}
	m.revokeOf(c.ID, func(t *api.Token) bool { return c.ends(t, have, &row) })
	if isEnabledAdmin(have) && !isEnabledAdmin(&row) {
		m.revokeIssuedBy(c.ID)
	}
	if err := m.setMemberships(c.ID, c.Memberships); err != nil {
		return Result{}, err
	}
	return Result{}, m.invite(c.ID, c.Invitation)
}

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

// dropOpenInvitations removes the admin accounts that whoever has the link could take. They are for the
// first admin, and their links are in logs.
func (m *mutation) dropOpenInvitations() {
	for _, u := range tableUsers.all(m) {
		if !u.Admin || u.Email != "" || u.Password != "" || u.Identity != nil {
			continue
		}
		m.revokeOf(u.ID, func(*api.Token) bool { return true })
		tableUsers.remove(m, u)
	}
}

func (m *mutation) freeEmail(email, id string) error {
	if other := usersByEmail.get(m, strings.ToLower(email)); email != "" && other != nil && other.ID != id {
		return conflict("there is already an account with the e-mail address %s", email)
	}
	return nil
}

func (m *mutation) invite(id string, t *api.Token) error {
	if t == nil {
		return nil
	}
	if t.Kind != api.TokenInvite || t.UserID != id {
		return invalid("invitation", "belongs to another account")
	}
	_, err := CreateToken{Token: *t}.apply(m)
	return err
}

func lastAdmin(u *userRow) error {
	return conflict("%s is the last admin who can sign in: make somebody else an admin first", u.Email)
}

// isLastAdmin reports whether only this admin can sign in.
func (m *mutation) isLastAdmin(u *userRow) bool {
	return m.isActiveAdmin(u) && !m.adminCanSignIn(u.ID)
}

// adminCanSignIn reports whether an admin account can sign in, other than the given one.
func (m *mutation) adminCanSignIn(except string) bool {
	return slices.ContainsFunc(tableUsers.all(m), func(u *userRow) bool { return u.ID != except && m.isActiveAdmin(u) })
}

func (m *mutation) isActiveAdmin(u *userRow) bool {
	if !isEnabledAdmin(u) {
		return false
	}
	if u.Password != "" && u.Email != "" {
		return true
	}
	provider, err := m.view().Provider()
	return err == nil && u.Identity != nil && u.Identity.Issuer == provider.Issuer
}

// opensMesh reports whether a token alone is enough to manage the mesh for good.
func opensMesh(t *api.Token) bool {
	return t.Role == api.RoleAdmin && t.Kind == "" && t.UserID == "" && t.Parent == "" && t.ExpiresAt.IsZero()
}

// inherit makes a token independent of the one that it was made with, if it can then replace the last
// admin token. It reports whether it did.
func (m *mutation) inherit(id, last string) bool {
	t := tableTokens.get(m, id)
	if t == nil || id == last {
		return false
	}
	heir := *t
	heir.Parent, heir.IssuedBy, heir.Index = "", "", m.index
	if !opensMesh(&heir) {
		return false
	}
	tableTokens.put(m, &heir)
	return true
}

func (m *mutation) otherAdminToken(id string) bool {
	return slices.ContainsFunc(tableTokens.all(m), func(t *api.Token) bool { return t.ID != id && opensMesh(t) })
}

// public returns the account as the API shows it.
func (r *userRow) public() api.User {
	u := r.User
	if r.Password != "" {
		u.SignsInWith = append(u.SignsInWith, api.WithPassword)
	}
	if r.Identity != nil {
		u.SignsInWith = append(u.SignsInWith, api.WithProvider)
	}
	return u
}

// Password returns the password hash of an account, or "".
func (v View) Password(id string) string {
	if r := tableUsers.get(v, id); r != nil {
		return r.Password
	}
	return ""
}

// UserByIdentity returns the account of a person at an OpenID provider.
func (v View) UserByIdentity(i Identity) (api.User, error) {
	r := usersByIdentity.get(v, i.Issuer, i.Subject)
	if r == nil {
		return api.User{}, notFound("nobody has this login")
	}
	return r.public(), nil
}

// TokensOf returns the tokens and sessions of a user by id.
func (v View) TokensOf(userID string) []api.Token {
	return tokensByUser.list(v, userID)
}
