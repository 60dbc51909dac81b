package rest

import (
	"context"
	"encoding/base64"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
)

func (s *Server) loginRoutes() {
	created := func(o *huma.Operation) {
		o.DefaultStatus, o.Errors = http.StatusCreated, []int{http.StatusUnauthorized}
	}
	add(s, auth.Public, op("GET", "/api/v1/auth/options", tagAuth, "get-sign-in-options", "Get the ways in which people can sign in"), s.signInOptions)
	add(s, auth.Public, op("POST", "/api/v1/auth/login", tagAuth, "login", "Log a program in with a password", created, func(o *huma.Operation) {
		o.Description = "Returns an access token that lasts minutes, and a refresh token to get the next one with. Browsers use POST /api/v1/auth/session instead."
	}), s.login)
	add(s, auth.Public, op("POST", "/api/v1/auth/refresh", tagAuth, "refresh-login", "Get a new access token", created), s.refresh)
	add(s, auth.Public, op("POST", "/api/v1/auth/logout", tagAuth, "logout", "Log a program out", func(o *huma.Operation) {
		o.Description = "Ends the session of a refresh token, and its access tokens with it."
	}), s.logout)
	add(s, auth.Public, op("GET", "/.well-known/jwks.json", tagAuth, "get-signing-keys", "Get the keys that verify access tokens", func(o *huma.Operation) {
		o.Description = "A JSON Web Key Set (RFC 7517). A valid signature does not say that the session still exists: only the API knows that."
	}), s.signingKeys)
}

func (s *Server) signInOptions(context.Context, *struct{}) (*one[api.SignInOptions], error) {
	return respond(s.accounts.SignInOptions(), nil)
}

type loginIn struct {
	Sender
	Body api.LoginRequest
}

func (s *Server) login(ctx context.Context, in *loginIn) (*one[api.Login], error) {
	return respond(s.accounts.Login(ctx, in.from, in.Body))
}

type refreshIn struct{ Body api.Refresh }

func (s *Server) refresh(ctx context.Context, in *refreshIn) (*one[api.Login], error) {
	return respond(s.accounts.Refresh(ctx, in.Body.RefreshToken))
}

func (s *Server) logout(ctx context.Context, in *refreshIn) (*done, error) {
	return nil, s.accounts.Logout(ctx, in.Body.RefreshToken)
}

type jwk struct {
	Type      string `json:"kty" example:"OKP"`
	Curve     string `json:"crv" example:"Ed25519"`
	Algorithm string `json:"alg" example:"EdDSA"`
	Use       string `json:"use" example:"sig"`
	ID        string `json:"kid"`
	X         string `json:"x" doc:"the public key"`
}

type jwks struct {
	Keys []jwk `json:"keys"`
}

func (s *Server) signingKeys(context.Context, *struct{}) (*one[jwks], error) {
	out := jwks{Keys: []jwk{}}
	for _, k := range s.whole.SigningKeys() {
		out.Keys = append(out.Keys, jwk{"OKP", "Ed25519", "EdDSA", "sig", k.ID, base64.RawURLEncoding.EncodeToString(k.Public())})
	}
	return &one[jwks]{out}, nil
}
