package auth

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// A token is tm_ID_SECRET. The id is for finding the hash. The secret has 130 random bits and
// cannot be guessed, so a plain SHA-256 is enough and no slow password hash is needed.
const (
	prefix   = "tm_"
	idLength = 12
	idPrefix = "token_" // of api.Token.ID
	maxToken = 256
)

// Errors of Authenticate.
var (
	ErrNoToken  = errors.New("no bearer token")
	ErrBadToken = errors.New("the token is not valid")
)

// NewToken returns a new token for a role. The string is the token itself and must not be
// stored; the api.Token holds its hash.
func NewToken(name string, role api.Role, at time.Time) (string, api.Token) {
	id := strings.ToLower(rand.Text()[:idLength])
	return WithSecret(id, strings.ToLower(rand.Text()), name, role, at)
}

// WithSecret is like NewToken, but uses a given id and secret, so that a token can be known
// before the mesh exists.
func WithSecret(id, secret, name string, role api.Role, at time.Time) (string, api.Token) {
	return prefix + id + "_" + secret, api.Token{ID: idPrefix + id, Name: name, Role: role, Hash: hash(secret), CreatedAt: at.UTC()}
}

func hash(secret string) []byte {
	sum := sha256.Sum256([]byte(secret))
	return sum[:]
}

// split returns the parts of a token.
func split(token string) (id, secret string, ok bool) {
	if len(token) > maxToken {
		return "", "", false
	}
	rest, ok := strings.CutPrefix(token, prefix)
	if !ok {
		return "", "", false
	}
	id, secret, ok = strings.Cut(rest, "_")
	return id, secret, ok && id != "" && secret != ""
}

// Tokens finds a token by its id, and what decides on its rights.
type Tokens interface {
	Accounts
	Token(id string) (api.Token, error)
	// VerifyingKey returns the public Ed25519 key that belongs to the key id of an access token.
	VerifyingKey(id string) ([]byte, error)
}

// Authenticate returns the stored token that matches a token string. Its role is the one that it has
// at this moment, and the name of a user's token is the user's.
func Authenticate(tokens Tokens, token string) (api.Token, error) {
	find := stored
	if isAccess(token) {
		find = sessionOf
	}
	t, err := find(tokens, token)
	if err != nil {
		return api.Token{}, err
	}
	t.Hash = nil
	if t.Parent != "" { // it may have been recorded a moment after its parent was revoked
		if _, err := tokens.Token(t.Parent); err != nil {
			return api.Token{}, fmt.Errorf("%w: the token that it was made with has ended", ErrBadToken)
		}
	}
	if t.UserID == "" {
		return t, nil
	}
	if t.Role, err = EffectiveRole(tokens, t); err != nil {
		return api.Token{}, err
	}
	if user, err := tokens.User(t.UserID); err == nil {
		t.Name = cmp.Or(user.Name, user.Email)
	}
	return t, nil
}

// Identify is Authenticate for the value of an Authorization header.
func Identify(tokens Tokens, header string) (api.Token, error) {
	bearer, err := Bearer(header)
	if err != nil {
		return api.Token{}, err
	}
	return Authenticate(tokens, bearer)
}

func stored(tokens Tokens, token string) (api.Token, error) {
	id, secret, ok := split(token)
	if !ok {
		return api.Token{}, ErrBadToken
	}
	t, err := tokens.Token(idPrefix + id)
	// Compare even if the id is unknown, so that the response time does not reveal valid ids.
	want := t.Hash
	if err != nil || len(want) != sha256.Size {
		want = make([]byte, sha256.Size)
	}
	same := subtle.ConstantTimeCompare(hash(secret), want) == 1
	if err != nil || !same {
		return api.Token{}, ErrBadToken
	}
	return t, nil
}

// Bearer returns the token of an Authorization header (RFC 6750). The long form with the
// cluster's CA is accepted too, because users paste it into the configuration of other programs
// such as Prometheus.
func Bearer(header string) (string, error) {
	if header == "" {
		return "", ErrNoToken
	}
	scheme, token, ok := strings.Cut(header, " ")
	if !ok || !strings.EqualFold(scheme, "Bearer") || strings.TrimSpace(token) == "" {
		return "", fmt.Errorf("%w: the Authorization header must be: Bearer TOKEN", ErrBadToken)
	}
	whole, err := api.ParseToken(token)
	if err != nil {
		return "", fmt.Errorf("%w: %w", ErrBadToken, err)
	}
	return whole.Bearer, nil
}
