package rest

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base32"
	"encoding/binary"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// Requests that create something may carry an Idempotency-Key
// (draft-ietf-httpapi-idempotency-key-header). If the same caller repeats a key with the same
// body, it gets the first response again; with another body it gets status 422.
//
// There is no table of keys. The id of the new object is derived from the caller and the key,
// so the object itself records that the key was used, on every server and in every snapshot.
//
// Other changes need no key. The id of a dataset is derived from its bytes and that of a model
// from its name; cancel, resume, drain and revoke have the same effect when repeated.

// keyReused returns the error for a key that was already used with another body.
func keyReused() error {
	p := problem.New(http.StatusUnprocessableEntity, api.ProblemKeyReused, "this Idempotency-Key was already used for another request")
	p.Hint = "use a new key for each new request, and the same key only to repeat a request"
	return p
}

// reused converts a conflict over an id that was derived from a key into keyReused.
func reused(err error) error {
	if errors.Is(err, state.ErrConflict) {
		return keyReused()
	}
	return err
}

// tokenText encodes the ids and secrets of tokens.
var tokenText = base32.NewEncoding("abcdefghijklmnopqrstuvwxyz234567").WithPadding(base32.NoPadding)

// keyedTokens creates the token that belongs to an Idempotency-Key. The secret of the token is
// not stored. To answer a repeated request, it is derived again from the caller's own token,
// the cluster secret and the creation time. If a revoked token is created again with the same
// key, it gets another secret, because the creation time differs.
type keyedTokens struct {
	id     string
	secret []byte
}

func (s *Server) keyedTokens(ctx context.Context, key, authorization string) (keyedTokens, error) {
	bearer, err := auth.Bearer(authorization)
	if err != nil {
		return keyedTokens{}, err
	}
	ring, err := s.view(ctx).Keyring()
	if err != nil && !errors.Is(err, state.ErrNotFound) {
		return keyedTokens{}, err
	}
	sum := sha256.Sum256([]byte("tunemesh token\x00" + auth.Caller(ctx).ID + "\x00" + key))
	h := hmac.New(sha256.New, []byte(ring.PeerSecret+"\x00"+bearer))
	h.Write([]byte("tunemesh token secret\x00" + key))
	return keyedTokens{id: tokenText.EncodeToString(sum[:])[:12], secret: h.Sum(nil)}, nil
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
	same := have.Name == want.Name && have.Role == want.Role && have.MaxUses == want.MaxUses && have.Workspace == want.Workspace && have.NodeID == "" && sameEnd
	if !same || !bytes.Equal(made.Hash, have.Hash) {
		return "", keyReused()
	}
	return secret, nil
}

// hasKey reports whether a request carries an Idempotency-Key.
func hasKey(key string) bool { return strings.TrimSpace(key) != "" }
