// Package openidtest runs a real OpenID provider for tests, with people who sign in at its pages.
package openidtest

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"testing"

	"github.com/zitadel/oidc/v3/example/server/exampleop"
	"github.com/zitadel/oidc/v3/example/server/storage"
	"github.com/zitadel/oidc/v3/pkg/oidc"
	"github.com/zitadel/oidc/v3/pkg/op"

	"github.com/tunemesh/tunemesh/api"
)

// Person is somebody with a login at the provider.
type Person struct {
	Name, Email string
	Verified    bool
	Groups      []string
}

const (
	secret   = "secret"
	password = "verysecure"
)

// Provider is a running provider.
type Provider struct {
	t      testing.TB
	issuer string
	people map[string]*Person
}

// Start starts a provider for a mesh with this redirect URI. People may change while it runs.
func Start(t testing.TB, redirect string, people map[string]*Person) *Provider {
	t.Helper()
	p := &Provider{t: t, people: people}
	var handler http.Handler
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { handler.ServeHTTP(w, r) }))
	t.Cleanup(server.Close)
	p.issuer = server.URL
	// The library's default list of clients is global, which tests that run side by side cannot share.
	own := storage.NewStorageWithClients(p, map[string]*storage.Client{"mesh": storage.WebClient("mesh", secret, redirect)})
	handler = exampleop.SetupServer(p.issuer, &store{own, p}, slog.New(slog.DiscardHandler), false) // it logs every request
	return p
}

// Settings returns how the mesh uses the provider.
func (p *Provider) Settings(rules ...api.GroupRule) api.Provider {
	return api.Provider{Name: "Lab login", Issuer: p.issuer, ClientID: "mesh", ClientSecret: secret, Rules: rules}
}

// GetUserByID implements storage.UserStore. The id of a person is their key in the map.
func (p *Provider) GetUserByID(id string) *storage.User {
	who := p.people[id]
	if who == nil {
		return nil
	}
	return &storage.User{ID: id, Username: id, Password: password, FirstName: who.Name, Email: who.Email, EmailVerified: who.Verified}
}

// GetUserByUsername implements storage.UserStore.
func (p *Provider) GetUserByUsername(name string) *storage.User { return p.GetUserByID(name) }

// ExampleClientID implements storage.UserStore.
func (p *Provider) ExampleClientID() string { return "service" }

// browser returns a browser without cookies, which stays on the provider's pages.
func (p *Provider) browser() *http.Client {
	jar, _ := cookiejar.New(nil) // documented never to fail
	return &http.Client{Jar: jar, CheckRedirect: func(r *http.Request, _ []*http.Request) error {
		if "http://"+r.URL.Host != p.issuer {
			return http.ErrUseLastResponse
		}
		return nil
	}, Transport: &http.Transport{DisableKeepAlives: true}}
}

// SignIn signs somebody in at the provider's page, and returns what the provider sends the browser back
// with.
func (p *Provider) SignIn(page, person string) url.Values {
	p.t.Helper()
	b := p.browser()
	resp, err := b.Get(page)
	if err != nil {
		p.t.Fatal(err)
	}
	resp.Body.Close()
	form := url.Values{"username": {person}, "password": {password}, "id": {resp.Request.URL.Query().Get("authRequestID")}}
	if resp, err = b.PostForm(p.issuer+"/login/username", form); err != nil {
		p.t.Fatal(err)
	}
	defer resp.Body.Close()
	back, err := resp.Location()
	if err != nil {
		text, _ := io.ReadAll(resp.Body)
		p.t.Fatalf("the provider sends nobody back: %s %s", resp.Status, text)
	}
	return back.Query()
}

// Approve approves a device code as somebody.
func (p *Provider) Approve(userCode, person string) {
	p.t.Helper()
	b := p.browser()
	for _, step := range []struct {
		path string
		form url.Values
	}{
		{"/device/login", url.Values{"user_code": {userCode}, "username": {person}, "password": {password}}},
		{"/device/confirm", url.Values{"action": {"allowed"}}},
	} {
		resp, err := b.PostForm(p.issuer+step.path, step.form)
		if err != nil {
			p.t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != http.StatusOK || resp.Request.URL.Path != step.path {
			p.t.Fatalf("%s: %s at %s", step.path, resp.Status, resp.Request.URL)
		}
	}
}

// store adds groups to what the provider's example tells of its users, and device codes to what its
// clients may use.
type store struct {
	*storage.Storage
	p *Provider
}

type client struct{ op.Client }

func (c client) GrantTypes() []oidc.GrantType {
	return append(c.Client.GrantTypes(), oidc.GrantTypeDeviceCode)
}

func (s *store) GetClientByClientID(ctx context.Context, id string) (op.Client, error) {
	c, err := s.Storage.GetClientByClientID(ctx, id)
	if err != nil {
		return nil, err
	}
	return client{c}, nil
}

func (s *store) SetUserinfoFromToken(ctx context.Context, info *oidc.UserInfo, tokenID, subject, origin string) error {
	if err := s.Storage.SetUserinfoFromToken(ctx, info, tokenID, subject, origin); err != nil {
		return err
	}
	if who := s.p.people[info.Subject]; who != nil {
		info.AppendClaims("groups", who.Groups)
	}
	return nil
}
