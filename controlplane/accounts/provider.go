package accounts

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth/openid"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

const (
	// SignInPage is the path to which the OpenID provider sends a browser back.
	SignInPage = "/sign-in"
	// providerDevice marks the device codes of the provider.
	providerDevice = "provider."
)

// Provider returns the OpenID provider without its secret.
func (s *Service) Provider() (api.Provider, error) {
	p, err := s.Store.Provider()
	p.ClientSecret = ""
	return p, err
}

// SetProvider checks that an OpenID provider responds, and then lets people sign in with it. If no secret is
// given and the client is unchanged, the stored secret is kept.
func (s *Service) SetProvider(ctx context.Context, p api.Provider) (api.Provider, error) {
	if old, err := s.Store.Provider(); err == nil && p.ClientSecret == "" && old.Issuer == p.Issuer && old.ClientID == p.ClientID {
		p.ClientSecret = old.ClientSecret
	}
	if !isSecure(p.Issuer) {
		return api.Provider{}, problem.Field("issuer", "is %.100q, want a URL with https", p.Issuer)
	}
	if p.ClientID == "" {
		return api.Provider{}, problem.Field("client_id", "is required")
	}
	for i, rule := range p.Rules {
		field := fmt.Sprintf("rules[%d]", i)
		if rule.Admin == (rule.Workspace != "") {
			return api.Provider{}, problem.Field(field, "needs either admin or a workspace")
		}
		if rule.Workspace != "" {
			if _, err := s.Store.Workspace(rule.Workspace); err != nil {
				return api.Provider{}, problem.Field(field+".workspace", "is %.100q, which does not exist", rule.Workspace)
			}
			p.Rules[i].Role = cmp.Or(rule.Role, api.MemberEditor)
		}
	}
	if err := s.provider.Check(ctx, p.Issuer); err != nil {
		return api.Provider{}, problem.Field("issuer", "does not work: %v", err)
	}
	if err := s.apply(ctx, state.SetProvider{Provider: &p}); err != nil {
		return api.Provider{}, err
	}
	return s.Provider()
}

// isSecure reports whether requests to a URL are encrypted or stay on this machine.
func isSecure(text string) bool {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" {
		return false
	}
	return u.Scheme == "https" || u.Scheme == "http" && (u.Hostname() == "localhost" || net.ParseIP(u.Hostname()).IsLoopback())
}

// RemoveProvider removes the OpenID provider.
func (s *Service) RemoveProvider(ctx context.Context) error { return s.apply(ctx, state.SetProvider{}) }

// StartProvider returns the provider's page for the browser that shows the web UI at origin.
func (s *Service) StartProvider(ctx context.Context, origin string) (api.ProviderStart, error) {
	p, err := s.Store.Provider()
	if err != nil {
		return api.ProviderStart{}, err
	}
	if origin == "" {
		return api.ProviderStart{}, problem.Field("Origin", "is required: this is for browsers")
	}
	out, err := s.provider.Start(ctx, p, origin+SignInPage)
	return out, s.fromProvider(err)
}

// fromProvider says what went wrong at the OpenID provider. Its faults are not ours.
func (s *Service) fromProvider(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, openid.ErrRefused):
		return problem.Forbidden("%v", err)
	}
	s.Log.Warn("the OpenID provider does not work", "error", err)
	return problem.New(http.StatusServiceUnavailable, api.ProblemOverloaded, "the OpenID provider does not work: %v", err).
		WithHint("try again, or sign in with a password")
}

// personAt returns the person that a browser has signed in as at the provider.
func (s *Service) personAt(ctx context.Context, answer api.ProviderAnswer, origin string) (openid.Person, error) {
	p, err := s.Store.Provider()
	if err != nil {
		return openid.Person{}, err
	}
	person, err := s.provider.Finish(ctx, p, origin+SignInPage, answer)
	return person, s.fromProvider(err)
}

func identityOf(p openid.Person) *state.Identity {
	return &state.Identity{Issuer: p.Issuer, Subject: p.Subject}
}

// providerSession returns a session for a browser that has signed in at the provider.
func (s *Service) providerSession(ctx context.Context, answer api.ProviderAnswer, origin string) (newSession, error) {
	person, err := s.personAt(ctx, answer, origin)
	if err != nil {
		return newSession{}, err
	}
	user, err := s.accountOf(ctx, person)
	return s.sessionOf(user.ID, api.TokenSession, browserName), err
}

// ConnectProvider connects the caller's account with their login at the provider.
func (s *Service) ConnectProvider(ctx context.Context, caller api.Token, origin string, answer api.ProviderAnswer) (api.User, error) {
	user, err := s.signedIn(caller)
	if err != nil {
		return api.User{}, err
	}
	person, err := s.personAt(ctx, answer, origin)
	if err != nil {
		return api.User{}, err
	}
	command := s.changeOf(user)
	command.Identity, command.KeepSession = identityOf(person), caller.ID
	return s.saved(ctx, user.ID, command)
}

// startAtProvider starts the login of a program that a person approves at the provider.
func (s *Service) startAtProvider(ctx context.Context) (api.DeviceCode, error) {
	p, err := s.Store.Provider()
	if err != nil {
		return api.DeviceCode{}, err
	}
	out, err := s.provider.StartDevice(ctx, p)
	out.DeviceCode = providerDevice + out.DeviceCode
	return out, s.fromProvider(err)
}

func (s *Service) finishAtProvider(ctx context.Context, from Sender, code, client string) (api.Login, error) {
	p, err := s.Store.Provider()
	if err != nil {
		return api.Login{}, err
	}
	waiting, cancel := context.WithTimeout(ctx, deviceWait)
	defer cancel()
	person, err := s.provider.FinishDevice(waiting, p, code)
	if errors.Is(err, openid.ErrPending) {
		return api.Login{}, nil
	}
	if err != nil {
		return api.Login{}, s.fromProvider(err)
	}
	user, err := s.accountOf(ctx, person)
	if err != nil {
		return api.Login{}, err
	}
	return s.openLogin(ctx, from, s.sessionOf(user.ID, api.TokenLogin, client))
}
