package client

import (
	"cmp"
	"context"
	"crypto/rand"
	"net/http"

	"github.com/tunemesh/tunemesh/api"
)

// CreateUser creates an account. With the same key, the same caller gets the same account again, with
// a new invitation. An empty key always means a new account.
func (c *Client) CreateUser(ctx context.Context, r api.UserRequest, key string) (api.UserReply, error) {
	return fetch[api.UserReply](ctx, c, call{method: http.MethodPost, path: "/api/v1/users", body: r, header: idempotent(key)})
}

// Users lists the accounts.
func (c *Client) Users(ctx context.Context) ([]api.User, error) {
	return list[api.User](ctx, c, "/api/v1/users", nil)
}

// User returns an account, by id or e-mail address.
func (c *Client) User(ctx context.Context, id string) (api.User, error) {
	return get[api.User](ctx, c, "/api/v1/users/"+esc(id))
}

// ChangeUser changes an account.
func (c *Client) ChangeUser(ctx context.Context, id string, change api.UserChange) (api.User, error) {
	return patch[api.User](ctx, c, "/api/v1/users/"+esc(id), change)
}

// DeleteUser deletes an account.
func (c *Client) DeleteUser(ctx context.Context, id string) error {
	return c.do(ctx, call{method: http.MethodDelete, path: "/api/v1/users/" + esc(id)}, nil)
}

// InviteUser returns a new invitation for an account.
func (c *Client) InviteUser(ctx context.Context, id string) (api.Invitation, error) {
	return post[api.Invitation](ctx, c, "/api/v1/users/"+esc(id)+"/invitation", nil)
}

// Profile returns the caller's own account.
func (c *Client) Profile(ctx context.Context) (api.Profile, error) {
	return get[api.Profile](ctx, c, "/api/v1/profile")
}

// ChangeProfile changes the caller's own account.
func (c *Client) ChangeProfile(ctx context.Context, change api.ProfileChange) (api.User, error) {
	return patch[api.User](ctx, c, "/api/v1/profile", change)
}

// idempotent returns the header that makes a request safe to repeat. If key is empty, it generates one.
func idempotent(key string) map[string]string {
	return map[string]string{"Idempotency-Key": cmp.Or(key, rand.Text())}
}

// CreateToken creates a token. Retries use the same Idempotency-Key, so only one token is
// created.
func (c *Client) CreateToken(ctx context.Context, r api.TokenRequest) (api.TokenReply, error) {
	return fetch[api.TokenReply](ctx, c, call{method: http.MethodPost, path: "/api/v1/tokens", body: r, header: idempotent("")})
}

// Tokens lists the tokens, newest first, without the credentials of nodes.
func (c *Client) Tokens(ctx context.Context) ([]api.Token, error) {
	return list[api.Token](ctx, c, "/api/v1/tokens", nil)
}

// RevokeToken revokes a token.
func (c *Client) RevokeToken(ctx context.Context, id string) error {
	return c.do(ctx, call{method: http.MethodDelete, path: "/api/v1/tokens/" + esc(id)}, nil)
}
