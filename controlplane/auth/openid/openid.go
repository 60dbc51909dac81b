// Package openid asks an OpenID provider who somebody is: in a browser with an authorization code
// and PKCE, or for a program without one, with a device code.
//
// It knows nothing of accounts: it returns what the provider says.
package openid

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"github.com/tunemesh/tunemesh/api"
)

// Person is somebody whom the provider has recognized.
type Person struct {
	Issuer, Subject string
	Name            string
	// Email is empty unless the provider has verified it.
	Email  string
	Groups []string
}

// Errors of Finish and FinishDevice. Others mean that the provider does not work as expected.
var (
	// ErrRefused means that the provider has not accepted the person or the code.
	ErrRefused = errors.New("the OpenID provider refused")
	// ErrPending means that the person has not decided yet.
	ErrPending = errors.New("nobody has approved the code yet")
)

// requestTime limits one request to the provider.
const requestTime = 10 * time.Second

// Client talks to one provider at a time. It remembers the provider's addresses and keys. The zero
// value is ready to use.
type Client struct {
	mu     sync.Mutex
	issuer string
	known  *oidc.Provider
}

// Check reports whether an issuer is an OpenID provider.
func (c *Client) Check(ctx context.Context, issuer string) error {
	_, err := c.provider(ctx, issuer)
	return err
}

func (c *Client) provider(ctx context.Context, issuer string) (*oidc.Provider, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.known != nil && c.issuer == issuer {
		return c.known, nil
	}
	// The provider fetches new keys with this context later, so it must not end with the request.
	p, err := oidc.NewProvider(web(context.WithoutCancel(ctx)), issuer)
	if err != nil {
		return nil, fmt.Errorf("read the configuration of the OpenID provider at %s: %w", issuer, err)
	}
	c.issuer, c.known = issuer, p
	return p, nil
}

// web returns a context whose requests have a time limit.
func web(ctx context.Context) context.Context {
	return oidc.ClientContext(ctx, &http.Client{Timeout: requestTime})
}

func (c *Client) config(ctx context.Context, p api.Provider, redirect string) (*oidc.Provider, *oauth2.Config, error) {
	provider, err := c.provider(ctx, p.Issuer)
	if err != nil {
		return nil, nil, err
	}
	return provider, &oauth2.Config{
		ClientID: p.ClientID, ClientSecret: p.ClientSecret, Endpoint: provider.Endpoint(), RedirectURL: redirect,
		Scopes: append([]string{oidc.ScopeOpenID, "profile", "email"}, p.Scopes...),
	}, nil
}

// Start returns where to send a browser. The provider sends it back to redirect.
func (c *Client) Start(ctx context.Context, p api.Provider, redirect string) (api.ProviderStart, error) {
	_, config, err := c.config(ctx, p, redirect)
	if err != nil {
		return api.ProviderStart{}, err
	}
	verifier := oauth2.GenerateVerifier()
	out := api.ProviderStart{Verifier: verifier, State: derive("state", verifier)}
	out.URL = config.AuthCodeURL(out.State, oauth2.S256ChallengeOption(verifier), oidc.Nonce(derive("nonce", verifier)))
	return out, nil
}

// derive returns a value that only the holder of the verifier can know in advance. So the browser has
// one secret to keep, and the server none.
func derive(purpose, verifier string) string {
	sum := sha256.Sum256([]byte("tunemesh " + purpose + "\x00" + verifier))
	return base64.RawURLEncoding.EncodeToString(sum[:])
}

// Finish returns the person that the provider's response is about.
func (c *Client) Finish(ctx context.Context, p api.Provider, redirect string, answer api.ProviderAnswer) (Person, error) {
	provider, config, err := c.config(ctx, p, redirect)
	if err != nil {
		return Person{}, err
	}
	token, err := config.Exchange(web(ctx), answer.Code, oauth2.VerifierOption(answer.Verifier))
	if err != nil {
		return Person{}, refused(err)
	}
	return person(ctx, provider, p, token, derive("nonce", answer.Verifier))
}

// StartDevice returns a code for a person to approve at the provider.
func (c *Client) StartDevice(ctx context.Context, p api.Provider) (api.DeviceCode, error) {
	provider, config, err := c.config(ctx, p, "")
	if err != nil {
		return api.DeviceCode{}, err
	}
	if config.Endpoint.DeviceAuthURL == "" {
		return api.DeviceCode{}, fmt.Errorf("%w: %s does not offer device codes", ErrRefused, provider.Endpoint().AuthURL)
	}
	var secret []oauth2.AuthCodeOption
	if p.ClientSecret != "" {
		secret = append(secret, oauth2.SetAuthURLParam("client_secret", p.ClientSecret))
	}
	d, err := config.DeviceAuth(web(ctx), secret...)
	if err != nil {
		return api.DeviceCode{}, refused(err)
	}
	out := api.DeviceCode{DeviceCode: d.DeviceCode, UserCode: d.UserCode, URL: d.VerificationURIComplete, ExpiresAt: d.Expiry}
	if out.URL == "" {
		out.URL = d.VerificationURI
	}
	return out, nil
}

// FinishDevice waits until a person has approved a device code. It returns ErrPending when ctx ends.
func (c *Client) FinishDevice(ctx context.Context, p api.Provider, deviceCode string) (Person, error) {
	provider, config, err := c.config(ctx, p, "")
	if err != nil {
		return Person{}, err
	}
	token, err := config.DeviceAccessToken(web(ctx), &oauth2.DeviceAuthResponse{DeviceCode: deviceCode})
	if ctx.Err() != nil {
		return Person{}, ErrPending
	}
	if err != nil {
		return Person{}, refused(err)
	}
	return person(ctx, provider, p, token, "")
}

func refused(err error) error {
	response, ok := errors.AsType[*oauth2.RetrieveError](err)
	if !ok {
		return fmt.Errorf("request to the OpenID provider: %w", err)
	}
	reason := cmp.Or(response.ErrorDescription, response.ErrorCode)
	return fmt.Errorf("%w: %s", ErrRefused, reason)
}

// person verifies the ID token and reads its claims.
func person(ctx context.Context, provider *oidc.Provider, p api.Provider, token *oauth2.Token, nonce string) (Person, error) {
	raw, _ := token.Extra("id_token").(string)
	if raw == "" {
		return Person{}, errors.New("the OpenID provider has sent no ID token")
	}
	id, err := provider.Verifier(&oidc.Config{ClientID: p.ClientID}).Verify(web(ctx), raw)
	if err != nil {
		return Person{}, fmt.Errorf("verify the ID token: %w", err)
	}
	if id.Nonce != nonce {
		return Person{}, fmt.Errorf("%w: the ID token belongs to another sign-in", ErrRefused)
	}
	claims := map[string]any{}
	if err := id.Claims(&claims); err != nil {
		return Person{}, fmt.Errorf("read the ID token: %w", err)
	}
	groups := p.GroupsClaim
	if groups == "" {
		groups = "groups"
	}
	// Many providers tell the rest only when they are asked for it.
	if claims["email"] == nil || claims[groups] == nil && len(p.Rules) > 0 {
		if more, err := provider.UserInfo(web(ctx), oauth2.StaticTokenSource(token)); err == nil && more.Subject == id.Subject {
			var extra map[string]any
			if more.Claims(&extra) == nil {
				for name, value := range extra {
					if claims[name] == nil {
						claims[name] = value
					}
				}
			}
		}
	}
	out := Person{Issuer: id.Issuer, Subject: id.Subject, Groups: texts(claims[groups])}
	name, _ := claims["name"].(string)
	out.Name = strings.TrimSpace(name)
	if verified := claims["email_verified"]; verified == true || verified == "true" {
		out.Email, _ = claims["email"].(string)
	}
	return out, nil
}

// texts returns the value of a claim that is a list, or one text with spaces or commas.
func texts(claim any) []string {
	var out []string
	switch v := claim.(type) {
	case string:
		out = strings.FieldsFunc(v, func(r rune) bool { return r == ' ' || r == ',' })
	case []any:
		for _, item := range v {
			if text, ok := item.(string); ok {
				out = append(out, text)
			}
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}
