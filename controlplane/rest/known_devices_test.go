package rest_test

import (
	"fmt"
	"net/http"
	"net/http/cookiejar"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/rest"
)

// visitor is a browser that keeps all its cookies.
type visitor struct {
	m      *mesh
	client http.Client
}

func (m *mesh) visitor() *visitor {
	jar, _ := cookiejar.New(nil)
	return &visitor{m, http.Client{Jar: jar}}
}

func (v *visitor) send(t *testing.T, method, path, body string) int {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, v.m.url+"/api/v1/"+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Origin", v.m.url)
	req.Header.Set("Content-Type", "application/json")
	resp, err := v.client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	return resp.StatusCode
}

// signIn signs in and out again.
func (v *visitor) signIn(t *testing.T, email, password string) int {
	t.Helper()
	status := v.send(t, "POST", "auth/session", fmt.Sprintf(`{"email":%q,"password":%q}`, email, password))
	if status == http.StatusCreated {
		v.send(t, "DELETE", "auth/session", "")
	}
	return status
}

// guess returns how many wrong passwords were checked before the first was refused.
func (v *visitor) guess(t *testing.T, email string) (n int) {
	t.Helper()
	for n < 100 && v.signIn(t, email, "guess") == http.StatusUnauthorized {
		n++
	}
	return n
}

func TestAGuessingStrangerLocksOutNoKnownDevice(t *testing.T) {
	m := newMesh(t, func(c *rest.Config) { c.RateLimits = true })
	_, in := m.account(t, api.UserRequest{Email: annas})
	m.account(t, api.UserRequest{Email: bens})
	shared, stolen, ben, byToken, stranger := m.visitor(), m.visitor(), m.visitor(), m.visitor(), m.visitor()
	shared.signIn(t, annas, password)
	shared.signIn(t, bens, password)
	stolen.signIn(t, annas, password)
	ben.signIn(t, bens, password)
	byToken.send(t, "POST", "auth/session", `{"token":"`+m.tokenBy(t, in.Token, api.TokenRequest{Role: api.RoleViewer}).Token+`"}`)

	// The stranger has the owner's address, as behind a proxy, and uses up all of its limits.
	stranger.guess(t, annas)
	for name, v := range map[string]*visitor{"another account's device": ben, "a browser that had a token": byToken} {
		if n := v.guess(t, annas); n > 1 {
			t.Errorf("%s has %d more guesses", name, n)
		}
	}
	for i := 0; stranger.guess(t, fmt.Sprint(i, annas)) > 0; i++ {
	}
	for stranger.send(t, "POST", "auth/device", "{}") == http.StatusCreated {
	}
	for i := 0; stranger.send(t, "GET", "auth/options", "") == http.StatusOK; i++ {
		if i > 100_000 {
			t.Fatal("requests are not limited")
		}
	}
	if n := stolen.guess(t, annas); n < 10 || n > 11 {
		t.Errorf("a known device has %d guesses, want 10", n)
	}
	for i := range 20 {
		if status := shared.signIn(t, annas, password); status != http.StatusCreated {
			t.Fatalf("sign-in %d on a known device: %d", i, status)
		}
	}
	if status := shared.send(t, "POST", "auth/device", "{}"); status != http.StatusCreated {
		t.Errorf("a known device asks for an approval: %d", status)
	}
	fresh := "another long password"
	m.must(t, "PATCH", "/api/v1/profile", in.Token, api.ProfileChange{Password: &fresh, CurrentPassword: password}, nil)
	if status := shared.signIn(t, annas, fresh); status != http.StatusCreated {
		t.Errorf("a known device signs in with the new password: %d", status)
	}
}
