package rest_test

import (
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api"
)

// browser sends requests as a page of a site does.
type browser struct {
	m      *mesh
	origin string
	cookie *http.Cookie
}

func (b *browser) do(t *testing.T, method, path, body string, out any) *http.Response {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, b.m.url+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	if method != http.MethodGet {
		req.Header.Set("Origin", b.origin)
		req.Header.Set("Content-Type", "application/json")
	}
	if b.cookie != nil {
		req.AddCookie(b.cookie)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	if out != nil && resp.StatusCode < 300 {
		if err := json.Unmarshal(data, out); err != nil {
			t.Fatalf("%s: %v", data, err)
		}
	}
	for _, c := range resp.Cookies() {
		b.cookie = c
	}
	return resp
}

func TestABrowserSignsInWithALinkAndOut(t *testing.T) {
	m := newMesh(t)
	var code api.SignInCode
	if resp := m.do(t, "POST", "/api/v1/auth/codes", nil, &code); resp.StatusCode != http.StatusCreated {
		t.Fatalf("a code: %s", resp.Status)
	}
	if status := m.status(t, "GET", "/api/v1/jobs", code.Code, ""); status != http.StatusUnauthorized {
		t.Errorf("a sign-in code reads jobs: %d", status)
	}
	b := &browser{m: m, origin: m.url}
	var who api.Session
	resp := b.do(t, "POST", "/api/v1/auth/session", `{"code":"`+code.Code+`"}`, &who)
	if resp.StatusCode != http.StatusCreated || who.Role != api.RoleAdmin ||
		b.cookie == nil || !b.cookie.HttpOnly || b.cookie.SameSite != http.SameSiteStrictMode {
		t.Fatalf("sign in: %s, %+v, %+v", resp.Status, who, b.cookie)
	}
	if resp := b.do(t, "GET", "/api/v1/jobs", "", nil); resp.StatusCode != http.StatusOK {
		t.Errorf("the session reads jobs: %s", resp.Status)
	}
	again := &browser{m: m, origin: m.url}
	if resp := again.do(t, "POST", "/api/v1/auth/session", `{"code":"`+code.Code+`"}`, nil); resp.StatusCode != http.StatusUnauthorized {
		t.Errorf("the code works twice: %s", resp.Status)
	}
	foreign := &browser{m: m, origin: "http://evil.example", cookie: b.cookie}
	if resp := foreign.do(t, "POST", "/api/v1/auth/codes", "", nil); resp.StatusCode != http.StatusForbidden {
		t.Errorf("a page of another site uses the session: %s", resp.Status)
	}
	kept := *b.cookie
	if resp := b.do(t, "DELETE", "/api/v1/auth/session", "", nil); resp.StatusCode != http.StatusNoContent || b.cookie.Value != "" {
		t.Errorf("sign out: %s, cookie %+v", resp.Status, b.cookie)
	}
	b.cookie = &kept
	if resp := b.do(t, "GET", "/api/v1/jobs", "", nil); resp.StatusCode != http.StatusUnauthorized {
		t.Errorf("the session works after signing out: %s", resp.Status)
	}
}
