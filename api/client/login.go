package client

import (
	"context"
	"net/http"

	"github.com/tunemesh/tunemesh/api"
)

// Login logs in with a password.
func (c *Client) Login(ctx context.Context, r api.LoginRequest) (api.Login, error) {
	return post[api.Login](ctx, c, "/api/v1/auth/login", r)
}

// Refresh returns a new access token.
func (c *Client) Refresh(ctx context.Context, refreshToken string) (api.Login, error) {
	return post[api.Login](ctx, c, "/api/v1/auth/refresh", api.Refresh{RefreshToken: refreshToken})
}

// Logout ends the login with a refresh token.
func (c *Client) Logout(ctx context.Context, refreshToken string) error {
	return c.do(ctx, call{method: http.MethodPost, path: "/api/v1/auth/logout", body: api.Refresh{RefreshToken: refreshToken}}, nil)
}

// StartDevice starts a login that a person approves in a browser.
func (c *Client) StartDevice(ctx context.Context, r api.DeviceRequest) (api.DeviceCode, error) {
	return post[api.DeviceCode](ctx, c, "/api/v1/auth/device", r)
}

// FinishDevice waits until the login was approved, or until ctx ends.
func (c *Client) FinishDevice(ctx context.Context, w api.DeviceWait) (api.Login, error) {
	for {
		in, err := post[api.Login](ctx, c, "/api/v1/auth/device/login", w)
		if err != nil || in.Token != "" {
			return in, err
		}
	}
}

// Session returns who the caller is.
func (c *Client) Session(ctx context.Context) (api.Session, error) {
	return get[api.Session](ctx, c, "/api/v1/auth/session")
}

// Provider returns the OpenID provider, without its secret.
func (c *Client) Provider(ctx context.Context) (api.Provider, error) {
	return get[api.Provider](ctx, c, "/api/v1/auth/provider")
}

// SetProvider replaces the OpenID provider.
func (c *Client) SetProvider(ctx context.Context, p api.Provider) (api.Provider, error) {
	return put[api.Provider](ctx, c, "/api/v1/auth/provider", p)
}

// RemoveProvider removes the OpenID provider.
func (c *Client) RemoveProvider(ctx context.Context) error {
	return c.do(ctx, call{method: http.MethodDelete, path: "/api/v1/auth/provider"}, nil)
}

// CreateSignInCode returns a code that signs one browser in as the caller; see api.SignInLink.
func (c *Client) CreateSignInCode(ctx context.Context) (api.SignInCode, error) {
	return post[api.SignInCode](ctx, c, "/api/v1/auth/codes", nil)
}
