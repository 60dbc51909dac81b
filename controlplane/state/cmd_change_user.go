package state

import (
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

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

func init() { register[ChangeUser](protocol{version: 1, since: 1}) }

func (ChangeUser) Kind() string { return "change_user" }

func (c ChangeUser) object() string { return "user/" + c.ID }

func (ChangeUser) within(View) error { return nil }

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

// ends reports whether a change of an account ends one of its tokens, sessions, codes or invitations.
func (c ChangeUser) ends(t *api.Token, before, after *userRow) bool {
	switch {
	case c.handsOver(before):
		return true
	case t.Kind == "", t.ID == c.KeepSession:
		return false
	case c.Password != nil, after.Disabled, c.readdresses(before), c.EndStale && c.Code != "":
		return true
	case t.Kind == api.TokenInvite:
		return c.Code != "" || c.EndStale && (c.Invitation != nil || c.Identity != nil || before.Admin != after.Admin)
	}
	return false
}

// readdresses reports whether an admin gives the account another e-mail address.
func (c ChangeUser) readdresses(u *userRow) bool {
	return c.EndStale && c.Code == "" && c.Email != nil && !strings.EqualFold(*c.Email, u.Email)
}

// handsOver reports whether the owner of a corrected address accepts an invitation. Whoever had the
// account until now may be somebody else, and keeps no way into it.
func (c ChangeUser) handsOver(u *userRow) bool { return c.Code != "" && u.Readdressed }
