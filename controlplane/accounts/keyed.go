package accounts

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base32"
	"encoding/binary"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/problem"
)

// Key is the idempotency key of a request for a token, with the secret of the caller's own token.
//
// There is no table of keys. The id of a new token or user is derived from the caller and the key, so the
// object itself records that the key was used, on every server and in every snapshot.
type Key struct{ Text, Bearer string }

func hasKey(key string) bool { return strings.TrimSpace(key) != "" }

// tokenText encodes the ids and secrets of tokens.
var tokenText = base32.NewEncoding("abcdefghijklmnopqrstuvwxyz234567").WithPadding(base32.NoPadding)

func keyedID(kind string, caller api.Token, key string) string {
	sum := sha256.Sum256([]byte("tunemesh " + kind + "\x00" + caller.ID + "\x00" + key))
	return tokenText.EncodeToString(sum[:])[:12]
}

// keyedTokens creates the token that belongs to a key. The secret of the token is not stored. For a
// repeated request, it is derived again from the caller's own token, the cluster secret and the creation
// time. If a revoked token is created again with the same key, it gets another secret, because the
// creation time differs.
type keyedTokens struct {
	id     string
	secret []byte
}

// keyedTokens returns nil for a request without a key.
func (s *Service) keyedTokens(caller api.Token, key Key) *keyedTokens {
	if !hasKey(key.Text) {
		return nil
	}
	ring, _ := s.Store.Keyring() // tunemesh dev has none
	h := hmac.New(sha256.New, []byte(ring.PeerSecret+"\x00"+key.Bearer))
	h.Write([]byte("tunemesh token secret\x00" + key.Text))
	return &keyedTokens{id: keyedID("token", caller, key.Text), secret: h.Sum(nil)}
}

// token returns the token for a creation time.
func (k keyedTokens) token(name string, role api.Role, at time.Time) (string, api.Token) {
	h := hmac.New(sha256.New, k.secret)
	h.Write(binary.BigEndian.AppendUint64([]byte(k.id), uint64(at.UnixNano())))
	return auth.WithSecret(k.id, tokenText.EncodeToString(h.Sum(nil))[:26], name, role, at)
}

// secretOf returns the secret of an existing token if the same key and the same request created
// it.
func (k keyedTokens) secretOf(have, want api.Token) (string, error) {
	secret, made := k.token(have.Name, have.Role, have.CreatedAt)
	sameEnd := have.ExpiresAt.Equal(want.ExpiresAt) || // both never, or with the token that they were made with
		!have.ExpiresAt.IsZero() && !want.ExpiresAt.IsZero() && have.ExpiresAt.Sub(have.CreatedAt) == want.ExpiresAt.Sub(want.CreatedAt)
	same := have.Name == want.Name && have.Role == want.Role && have.MaxUses == want.MaxUses && have.Workspace == want.Workspace &&
		have.NodeID == "" && sameEnd
	if !same || !bytes.Equal(made.Hash, have.Hash) {
		return "", problem.KeyReused()
	}
	return secret, nil
}
