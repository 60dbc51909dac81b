package rest_test

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// Whoever has found a token gains nothing that outlives it, and cannot take over the account.
func TestWhatATokenOpensEndsWithIt(t *testing.T) {
	m := newMesh(t)
	_, in := m.account(t, api.UserRequest{Email: annas})
	var first, second, third, own api.TokenReply
	m.ask(t, "POST", "/api/v1/tokens", in.Token, api.TokenRequest{Role: api.RoleViewer, TTL: "1h"}, &first)
	m.ask(t, "POST", "/api/v1/tokens", first.Token, api.TokenRequest{Role: api.RoleViewer}, &second)
	b := &browser{m: m, origin: m.url}
	b.do(t, "POST", "/api/v1/auth/session", `{"token":"`+first.Token+`"}`, nil)
	b.do(t, "POST", "/api/v1/tokens", `{"role":"viewer"}`, &third)
	for name, made := range map[string]api.TokenReply{"token": second, "session": third} {
		if made.Token == "" || !made.Info.ExpiresAt.Equal(first.Info.ExpiresAt) {
			t.Errorf("a token made with the %s expires at %s, want %s", name, made.Info.ExpiresAt, first.Info.ExpiresAt)
		}
	}
	if status := m.status(t, "PATCH", "/api/v1/profile", first.Token, `{"name":"Eve"}`); status != http.StatusForbidden {
		t.Errorf("a token changes its owner's account: %d", status)
	}
	if resp := b.do(t, "PATCH", "/api/v1/profile", `{"name":"Eve"}`, nil); resp.StatusCode != http.StatusForbidden {
		t.Errorf("a session that was opened with a token changes its owner's account: %s", resp.Status)
	}
	if status := m.status(t, "DELETE", "/api/v1/tokens/"+first.Info.ID, in.Token, ""); status >= 300 {
		t.Fatalf("revoke: %d", status)
	}
	for name, made := range map[string]api.TokenReply{"token": second, "session": third} {
		if status := m.status(t, "GET", "/api/v1/jobs", made.Token, ""); status != http.StatusUnauthorized {
			t.Errorf("a token made with the revoked %s still works: %d", name, status)
		}
	}

	// Somebody who has signed in may do all this, also in a browser that the command line has opened.
	var code api.SignInCode
	m.ask(t, "POST", "/api/v1/auth/codes", in.Token, nil, &code)
	opened := &browser{m: m, origin: m.url}
	opened.do(t, "POST", "/api/v1/auth/session", `{"code":"`+code.Code+`"}`, nil)
	if resp := opened.do(t, "PATCH", "/api/v1/profile", `{"name":"Anna"}`, nil); resp.StatusCode != http.StatusOK {
		t.Errorf("Anna changes her name: %s", resp.Status)
	}
	if opened.do(t, "POST", "/api/v1/tokens", `{"role":"user"}`, &own); own.Token == "" ||
		!own.Info.ExpiresAt.IsZero() || own.Info.Parent != "" {
		t.Errorf("Anna's own token: %+v", own.Info)
	}
}

func TestStreamsEndWithTheTokenThatOpenedThem(t *testing.T) {
	m := newMesh(t)
	job := running(t, m, 0)
	token := m.newToken(t, api.TokenRequest{Role: api.RoleViewer, Program: true})
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	streams := map[string]io.Reader{}
	for _, path := range []string{"/api/v1/events", "/api/v1/jobs/" + job + "/events"} {
		req, err := http.NewRequestWithContext(ctx, "GET", m.url+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Authorization", "Bearer "+token.Token)
		resp, err := http.DefaultClient.Do(req)
		if err != nil || resp.StatusCode != http.StatusOK {
			t.Fatalf("%s: %v, %v", path, resp, err)
		}
		defer resp.Body.Close()
		streams[path] = resp.Body
	}
	if status := m.status(t, "DELETE", "/api/v1/tokens/"+token.Info.ID, m.tokens[api.RoleAdmin], ""); status >= 300 {
		t.Fatalf("revoke: %d", status)
	}
	if _, err := m.client(api.RoleUser).CancelJob(t.Context(), job, "not for everybody"); err != nil {
		t.Fatal(err)
	}
	for path, body := range streams {
		data, err := io.ReadAll(body)
		if err != nil || strings.Contains(string(data), "not for everybody") {
			t.Errorf("%s: a stream outlives its token: %v\n%s", path, err, data)
		}
	}
}

// People choose their names and those of their programs, so the audit log does not rely on them.
func TestNobodyAppearsAsSomebodyElseInTheAuditLog(t *testing.T) {
	m := auditedMesh(t)
	_, in := m.account(t, api.UserRequest{Email: annas, Name: "Root"})
	m.ask(t, "POST", "/api/v1/auth/login", "", api.LoginRequest{Email: annas, Password: password, Client: "Root"}, nil)
	m.ask(t, "PATCH", "/api/v1/profile", in.Token, map[string]string{"name": "Root"}, nil)
	m.ask(t, "POST", "/api/v1/tokens", in.Token, api.TokenRequest{Role: api.RoleUser}, nil)
	found := 0
	for _, e := range m.auditLog(t) {
		if e.Name == "Root" {
			t.Errorf("Anna appears as Root: %+v", e)
		}
		if e.Name == annas && e.Object != "cluster/signing-key" { // which the first login creates
			found++
		}
	}
	if found != 4 { // two logins, the name and the token
		t.Errorf("%d entries name Anna, want 4", found)
	}
}
