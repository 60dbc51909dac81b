package state

import (
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/api"
)

// Identity is a person at an OpenID provider. An e-mail address may pass to somebody else; a subject
// may not.
type Identity struct {
	Issuer  string `json:"issuer"`
	Subject string `json:"subject"`
}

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

// UserByIdentity returns the account of a person at an OpenID provider.
func (v View) UserByIdentity(i Identity) (api.User, error) {
	r := usersByIdentity.get(v, i.Issuer, i.Subject)
	if r == nil {
		return api.User{}, notFound("nobody has this login")
	}
	return r.public(), nil
}

// Users returns the accounts by id.
func (v View) Users() []api.User {
	var out []api.User
	for r := range tableUsers.each(v) {
		out = append(out, r.public())
	}
	return out
}

// Password returns the password hash of an account, or "".
func (v View) Password(id string) string {
	if r := tableUsers.get(v, id); r != nil {
		return r.Password
	}
	return ""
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

func isEnabledAdmin(u *userRow) bool { return u != nil && u.Admin && !u.Disabled }
