package rest

import (
	"context"
	"encoding/base64"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
)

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

type startDeviceIn struct {
	Sender
	Body api.DeviceRequest
}

func (s *Server) startDevice(ctx context.Context, in *startDeviceIn) (*one[api.DeviceCode], error) {
	return respond(s.accounts.StartDevice(ctx, in.from, in.Body))
}

type finishDeviceIn struct {
	Sender
	Body api.DeviceWait
}

func (s *Server) finishDevice(ctx context.Context, in *finishDeviceIn) (*one[api.Login], error) {
	ctx, cancel := s.untilClose(ctx)
	defer cancel()
	return respond(s.accounts.FinishDevice(ctx, in.from, in.Body))
}

type deviceIn struct {
	Code string `path:"code" maxLength:"16"`
}

func (s *Server) getDevice(_ context.Context, in *deviceIn) (*one[api.DeviceLogin], error) {
	return respond(s.accounts.Device(in.Code))
}

type decideDeviceIn struct {
	Code string `path:"code" maxLength:"16"`
	Body api.DeviceDecision
}

func (s *Server) decideDevice(ctx context.Context, in *decideDeviceIn) (*one[api.DeviceLogin], error) {
	return respond(s.accounts.DecideDevice(auth.Caller(ctx), in.Code, in.Body.Approve))
}

func (s *Server) getProvider(context.Context, *struct{}) (*one[api.Provider], error) {
	return respond(s.accounts.Provider())
}

type providerIn struct{ Body api.Provider }

func (s *Server) setProvider(ctx context.Context, in *providerIn) (*one[api.Provider], error) {
	return respond(s.accounts.SetProvider(ctx, in.Body))
}

func (s *Server) removeProvider(ctx context.Context, _ *struct{}) (*done, error) {
	return nil, s.accounts.RemoveProvider(ctx)
}

func (s *Server) startProvider(ctx context.Context, in *originIn) (*one[api.ProviderStart], error) {
	return respond(s.accounts.StartProvider(ctx, in.Origin))
}

type connectIn struct {
	Origin string `header:"Origin"`
	Body   api.ProviderAnswer
}

func (s *Server) connectProvider(ctx context.Context, in *connectIn) (*one[api.User], error) {
	return respond(s.accounts.ConnectProvider(ctx, auth.Caller(ctx), in.Origin, in.Body))
}
