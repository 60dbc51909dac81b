package rest

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/accounts"
	"github.com/tunemesh/tunemesh/controlplane/auth"
)

func (s *Server) providerRoutes() {
	add(s, api.RoleAdmin, op("GET", "/api/v1/auth/provider", tagAuth, "get-provider", "Get the OpenID provider, without its secret", may(http.StatusNotFound)), s.getProvider)
	add(s, api.RoleAdmin, op("PUT", "/api/v1/auth/provider", tagAuth, "set-provider", "Let people sign in with an OpenID provider", func(o *huma.Operation) {
		o.Description = "The server first reads the provider's configuration. Register ORIGIN" + accounts.SignInPage + " as a redirect URI there, where ORIGIN is the address of the web UI."
	}), s.setProvider)
	add(s, api.RoleAdmin, op("DELETE", "/api/v1/auth/provider", tagAuth, "remove-provider", "Remove the OpenID provider"), s.removeProvider)
	add(s, auth.Public, op("POST", "/api/v1/auth/provider/start", tagAuth, "start-provider-sign-in", "Get the provider's page, to sign a browser in", may(http.StatusNotFound)), s.startProvider)
	add(s, api.RoleViewer, op("POST", "/api/v1/profile/provider", tagUsers, "connect-provider", "Connect your account with your login at the OpenID provider", may(http.StatusNotFound)), s.connectProvider)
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
