package state

import (
	"slices"

	"github.com/tunemesh/tunemesh/api"
)

// RevokeToken removes a token.
type RevokeToken struct {
	ID string `json:"id"`
	// KeepAdmin makes it a conflict to revoke the last admin token if no admin account could sign
	// in. A token that expires does not count as another one.
	KeepAdmin bool `json:"keep_admin,omitempty"`
	// Heir is the token that asks for this. If it is an admin token that does not expire, it takes the
	// place of the last one instead of ending with it.
	Heir string `json:"heir,omitempty"`
}

func init() { register[RevokeToken](protocol{version: 1, since: 1}) }

func (RevokeToken) Kind() string { return "revoke_token" }

func (c RevokeToken) object() string { return "token/" + c.ID }

func (RevokeToken) within(View) error { return nil }

func (c RevokeToken) apply(m *mutation) (Result, error) {
	t := tableTokens.get(m, c.ID)
	if t == nil {
		return Result{}, notFound("there is no token %q", c.ID)
	}
	if c.KeepAdmin && opensMesh(t) && !m.adminCanSignIn("") && !m.otherAdminToken(c.ID) && !m.inherit(c.Heir, c.ID) {
		return Result{}, conflict("%s is the last admin token that does not expire or end with another one, and no admin account could sign in: "+
			"create another one and revoke this one with it, or invite an admin with `tunemesh user invite --admin`", c.ID)
	}
	m.revoke(t)
	return Result{}, nil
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
