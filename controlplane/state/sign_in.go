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
