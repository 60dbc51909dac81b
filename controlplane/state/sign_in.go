package state

import (
	"slices"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// signIn is how people sign in to the cluster.
type signIn struct {
	// Keys are the newest two, the current one first. The other verifies tokens that it signed.
	Keys     []SigningKey  `json:"keys,omitempty"`
	Provider *api.Provider `json:"provider,omitempty"`
}

// with returns a changed copy. s may be nil.
func (s *signIn) with(change func(*signIn)) *signIn {
	out := signIn{}
	if s != nil {
		out = *s
	}
	change(&out)
	return &out
}

// SigningKey signs access tokens.
type SigningKey struct {
	ID string `json:"id"`
	// Private is an ed25519.PrivateKey: 32 bytes of seed and the public key.
	Private   []byte    `json:"private"`
	CreatedAt time.Time `json:"created_at"`
}

const privateKeySize = 64

// Public returns the public key.
func (k SigningKey) Public() []byte { return k.Private[privateKeySize/2:] }

// AddSigningKey makes a key the current one. After is the id of the key that it follows. If that is
// no longer the current one, another server was faster, and nothing changes.
type AddSigningKey struct {
	Key   SigningKey `json:"key"`
	After string     `json:"after,omitempty"`
}

// SetProvider replaces the OpenID provider. Nil removes it.
type SetProvider struct {
	Provider *api.Provider `json:"provider,omitempty"`
}

// Kinds of commands, as recorded in the log.

func (AddSigningKey) Kind() string { return "add_signing_key" }

func (SetProvider) Kind() string { return "set_provider" }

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

// SigningKeys returns the keys of access tokens, the current one first.
func (v View) SigningKeys() []SigningKey {
	if r := v.cluster(); r.SignIn != nil {
		return slices.Clone(r.SignIn.Keys)
	}
	return nil
}

// Provider returns the OpenID provider, or ErrNotFound if there is none.
func (v View) Provider() (api.Provider, error) {
	if r := v.cluster(); r.SignIn != nil && r.SignIn.Provider != nil {
		return *r.SignIn.Provider, nil
	}
	return api.Provider{}, notFound("the mesh has no OpenID provider")
}

// VerifyingKey returns the public Ed25519 key that belongs to the key id of an access token.
func (v View) VerifyingKey(id string) ([]byte, error) {
	for _, k := range v.SigningKeys() {
		if k.ID == id && len(k.Private) == privateKeySize {
			return k.Public(), nil
		}
	}
	return nil, notFound("there is no key %q", id)
}
