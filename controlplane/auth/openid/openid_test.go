package openid_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth/openid"
	"github.com/tunemesh/tunemesh/controlplane/auth/openid/openidtest"
)

const redirect = "http://mesh.localhost/sign-in"

func start(t *testing.T) (*openidtest.Provider, api.Provider) {
	p := openidtest.Start(t, redirect, map[string]*openidtest.Person{
		"anna": {Name: "Anna", Email: "anna@example.org", Verified: true, Groups: []string{"research", "ops"}},
		"ben":  {Name: "Ben", Email: "anna@example.org"},
	})
	return p, p.Settings(api.GroupRule{Group: "research", Admin: true})
}

func TestAPersonSignsInWithACode(t *testing.T) {
	p, settings := start(t)
	var c openid.Client
	begin, err := c.Start(t.Context(), settings, redirect)
	if err != nil {
		t.Fatal(err)
	}
	back := p.SignIn(begin.URL, "anna")
	if back.Get("state") != begin.State {
		t.Errorf("the state is %q, want %q", back.Get("state"), begin.State)
	}
	// Somebody who has seen the code in an address lacks the verifier (PKCE).
	other, err := c.Start(t.Context(), settings, redirect)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Finish(t.Context(), settings, redirect,
		api.ProviderAnswer{Code: back.Get("code"), Verifier: other.Verifier}); !errors.Is(err, openid.ErrRefused) {
		t.Errorf("another verifier: %v", err)
	}
	back = p.SignIn(begin.URL, "anna")
	got, err := c.Finish(t.Context(), settings, redirect, api.ProviderAnswer{Code: back.Get("code"), Verifier: begin.Verifier})
	if err != nil || got.Subject != "anna" || got.Issuer != settings.Issuer ||
		got.Email != "anna@example.org" || !slices.Equal(got.Groups, []string{"ops", "research"}) {
		t.Errorf("%+v, %v", got, err)
	}
	if _, err := c.Finish(t.Context(), settings, redirect,
		api.ProviderAnswer{Code: back.Get("code"), Verifier: begin.Verifier}); !errors.Is(err, openid.ErrRefused) {
		t.Errorf("the code works twice: %v", err)
	}
	back = p.SignIn(begin.URL, "ben")
	if got, err = c.Finish(t.Context(), settings, redirect,
		api.ProviderAnswer{Code: back.Get("code"), Verifier: begin.Verifier}); err != nil || got.Subject != "ben" || got.Email != "" {
		t.Errorf("an unverified address: %+v, %v", got, err)
	}
}

func TestAPersonApprovesADevice(t *testing.T) {
	p, settings := start(t)
	var c openid.Client
	code, err := c.StartDevice(t.Context(), settings)
	if err != nil || code.UserCode == "" || code.URL == "" {
		t.Fatalf("%+v, %v", code, err)
	}
	short, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, err := c.FinishDevice(short, settings, code.DeviceCode); !errors.Is(err, openid.ErrPending) {
		t.Errorf("before the approval: %v", err)
	}
	p.Approve(code.UserCode, "anna")
	got, err := c.FinishDevice(t.Context(), settings, code.DeviceCode)
	if err != nil || got.Subject != "anna" || !slices.Contains(got.Groups, "research") {
		t.Errorf("%+v, %v", got, err)
	}
}
