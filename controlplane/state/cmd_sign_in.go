package state

import "github.com/tunemesh/tunemesh/api"

// AddSigningKey makes a key the current one. After is the id of the key that it follows. If that is
// no longer the current one, another server was faster, and nothing changes.
type AddSigningKey struct {
	Key   SigningKey `json:"key"`
	After string     `json:"after,omitempty"`
}

func init() { register[AddSigningKey](protocol{version: 1, since: 1}) }

func (AddSigningKey) Kind() string { return "add_signing_key" }

func (AddSigningKey) object() string { return "cluster/signing-key" }

func (AddSigningKey) within(View) error { return nil }

func (c AddSigningKey) apply(m *mutation) (Result, error) {
	if err := checkID("id", c.Key.ID); err != nil {
		return Result{}, err
	}
	if len(c.Key.Private) != privateKeySize {
		return Result{}, invalid("private", "has %d bytes, want %d", len(c.Key.Private), privateKeySize)
	}
	row := m.cluster()
	current := ""
	if row.SignIn != nil && len(row.SignIn.Keys) > 0 {
		current = row.SignIn.Keys[0].ID
	}
	if current != c.After {
		return Result{}, nil
	}
	row.SignIn = row.SignIn.with(func(s *signIn) {
		s.Keys = append([]SigningKey{c.Key}, s.Keys[:min(len(s.Keys), 1)]...)
	})
	tableCluster.put(m, &row)
	return Result{Created: true}, nil
}

// SetProvider replaces the OpenID provider. Nil removes it.
type SetProvider struct {
	Provider *api.Provider `json:"provider,omitempty"`
}

func init() { register[SetProvider](protocol{version: 1, since: 1}) }

func (SetProvider) Kind() string { return "set_provider" }

func (SetProvider) object() string { return "cluster/provider" }

func (SetProvider) within(View) error { return nil }

func (c SetProvider) apply(m *mutation) (Result, error) {
	row := m.cluster()
	had := m.adminCanSignIn("")
	row.SignIn = row.SignIn.with(func(s *signIn) { s.Provider = c.Provider })
	tableCluster.put(m, &row)
	if had && !m.adminCanSignIn("") {
		return Result{}, conflict("all admins sign in with the present provider: give one of them a password first, with `tunemesh user invite EMAIL`")
	}
	return Result{}, nil
}
