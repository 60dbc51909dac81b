package rest_test

import (
	"net/http"
	"strconv"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api"
)

// A node that knows the fence of another node's attempt, which is easy to guess, must not be able to
// report for it, read its inputs or replace its outputs.
func TestARogueNodeCannotTouchTheAttemptsOfOthers(t *testing.T) {
	m := newMesh(t)
	victim := assigned(t, m, m.client(api.RoleNode))
	reply, err := newMachine(t).enrol(t, m, m.newToken(t, api.TokenRequest{Role: api.RoleNode}).Token, "rogue")
	if err != nil {
		t.Fatal(err)
	}
	tried := 0
	for _, pattern := range m.routes() {
		if !strings.Contains(pattern, "{fence}") {
			continue
		}
		tried++
		for _, fence := range []string{strconv.FormatUint(victim.Fence, 10),
			strconv.FormatUint(victim.Fence+1, 10), "0", "18446744073709551615"} {
			method, path := path(strings.Replace(pattern, "{fence}", fence, 1), "1")
			body := `{"state":"succeeded","first_seq":1,"events":[{"message":"forged"}],"name":"x","files":[{"name":"x","size":1,"sha256":"` + strings.Repeat("a", 64) + `"}]}`
			if status := m.status(t, method, path, reply.Credential, body); status < 400 || status >= 500 {
				t.Errorf("%s %s as another node: %d", method, path, status)
			}
		}
	}
	if tried < 8 {
		t.Errorf("only %d routes have a fence", tried)
	}
	attempts, err := m.client(api.RoleViewer).Attempts(t.Context(), victim.JobID)
	if err != nil || len(attempts) != 1 || attempts[0].State.Terminal() {
		t.Errorf("the attempt after the attack: %+v, %v", attempts, err)
	}
}

// A page of another site can send requests from a visitor's browser, with the visitor's cookie if the
// browser is old. It must neither change anything nor read a response.
func TestAPageOfAnotherSiteCanDoNothing(t *testing.T) {
	m := newMesh(t)
	b := &browser{m: m, origin: m.url}
	if resp := b.do(t, "POST", "/api/v1/auth/session", `{"token":"`+m.tokens[api.RoleAdmin]+`"}`, nil); resp.StatusCode != http.StatusCreated {
		t.Fatal(resp.Status)
	}
	send := func(method, path string, headers map[string]string) *http.Response {
		t.Helper()
		req, err := http.NewRequestWithContext(t.Context(), method, m.url+path, strings.NewReader("{}"))
		if err != nil {
			t.Fatal(err)
		}
		req.AddCookie(b.cookie)
		for name, value := range headers {
			req.Header.Set(name, value)
		}
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		return resp
	}
	for _, pattern := range m.routes() {
		method, path := path(pattern, "1")
		if strings.HasPrefix(path, "/agent/") {
			continue // cookies do not work there
		}
		// What a form or a script can send without asking the server first.
		for _, headers := range []map[string]string{
			{"Origin": "https://evil.example", "Content-Type": "text/plain"},
			{"Sec-Fetch-Site": "cross-site", "Content-Type": "text/plain"},
			{"Origin": "null", "Sec-Fetch-Site": "same-site", "Content-Type": "application/x-www-form-urlencoded"},
		} {
			resp := send(method, path, headers)
			if method != http.MethodGet && resp.StatusCode != http.StatusForbidden {
				t.Errorf("%s %s with %v: %s", method, path, headers, resp.Status)
			}
			if allowed := resp.Header.Get("Access-Control-Allow-Origin"); allowed != "" {
				t.Errorf("%s %s lets pages of %s read its response", method, path, allowed)
			}
		}
		// The browser asks before it sends other requests, and must get no permission.
		asked := send(http.MethodOptions, path, map[string]string{"Origin": "https://evil.example", "Access-Control-Request-Method": method})
		if asked.Header.Get("Access-Control-Allow-Methods") != "" || asked.Header.Get("Access-Control-Allow-Origin") != "" {
			t.Errorf("OPTIONS %s allows other sites: %v", path, asked.Header)
		}
	}
}
