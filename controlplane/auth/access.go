package auth

import (
	"crypto/ed25519"
	"fmt"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/tunemesh/tunemesh/api"
)

// An access token is a JWT that names a session. It only saves the program from sending its refresh
// token with each request: the session is looked up each time, so it can be ended at once.

const (
	issuer    = "tunemesh"
	jwtPrefix = "eyJ"
	maxJWT    = 2048
)

type accessClaims struct {
	jwt.RegisteredClaims
	Session string `json:"sid"`
}

// SignAccess returns an access token for a session.
func SignAccess(keyID string, key ed25519.PrivateKey, session api.Token, from, until time.Time) (string, error) {
	t := jwt.NewWithClaims(jwt.SigningMethodEdDSA, accessClaims{Session: session.ID, RegisteredClaims: jwt.RegisteredClaims{
		Issuer: issuer, Subject: session.UserID, IssuedAt: jwt.NewNumericDate(from), ExpiresAt: jwt.NewNumericDate(until),
	}})
	t.Header["kid"] = keyID
	signed, err := t.SignedString(key)
	if err != nil {
		return "", fmt.Errorf("sign an access token: %w", err)
	}
	return signed, nil
}

// sessionOf returns the session of an access token. As for all tokens, the caller compares ExpiresAt
// with its clock.
func sessionOf(tokens Tokens, token string) (api.Token, error) {
	if len(token) > maxJWT {
		return api.Token{}, ErrBadToken
	}
	var claims accessClaims
	parser := jwt.NewParser(jwt.WithValidMethods([]string{jwt.SigningMethodEdDSA.Alg()}), jwt.WithoutClaimsValidation())
	_, err := parser.ParseWithClaims(token, &claims, func(t *jwt.Token) (any, error) {
		id, _ := t.Header["kid"].(string)
		key, err := tokens.VerifyingKey(id)
		return ed25519.PublicKey(key), err
	})
	if err != nil || claims.Issuer != issuer || claims.ExpiresAt == nil {
		return api.Token{}, ErrBadToken
	}
	t, err := tokens.Token(claims.Session)
	if err != nil || t.Kind != api.TokenLogin {
		return api.Token{}, fmt.Errorf("%w: its session has ended", ErrBadToken)
	}
	if until := claims.ExpiresAt.UTC(); t.ExpiresAt.IsZero() || until.Before(t.ExpiresAt) {
		t.ExpiresAt = until
	}
	return t, nil
}

func isAccess(token string) bool { return strings.HasPrefix(token, jwtPrefix) }

// authenticateCaller is like Authenticate, but refuses secrets that grant something other than access.
func authenticateCaller(tokens Tokens, token string) (api.Token, error) {
	t, err := Authenticate(tokens, token)
	if err != nil || isAccess(token) {
		return t, err
	}
	switch t.Kind {
	case api.TokenCode:
		err = fmt.Errorf("%w: it is a code for signing in to the web UI", ErrBadToken)
	case api.TokenInvite:
		err = fmt.Errorf("%w: it is an invitation: open its link in a browser", ErrBadToken)
	case api.TokenLogin:
		err = fmt.Errorf("%w: it is a refresh token: exchange it at /api/v1/auth/refresh", ErrBadToken)
	}
	return t, err
}
