package rest_test

import (
	"bufio"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/rest"
)

// A deeply nested body must be refused before anything parses it.
func TestADeeplyNestedBodyCostsNoTime(t *testing.T) {
	m := newMesh(t)
	const levels = 4000
	body := `{"dataset":"x","config":` + strings.Repeat(`{"a":`, levels) + "1" + strings.Repeat("}", levels) + "}"
	before := cpuTime(t)
	resp := m.send(t, http.MethodPost, "/api/v1/jobs", m.tokens[api.RoleUser], body)
	defer resp.Body.Close()
	took := cpuTime(t) - before
	t.Logf("%d bytes with %d levels took %s of CPU time", len(body), levels, took)
	if resp.StatusCode != http.StatusBadRequest || took > 200*time.Millisecond {
		t.Errorf("got %s after %s of CPU time, want 400 at once", resp.Status, took)
	}
	// Brackets in strings do not count.
	text := `{"dataset":"` + strings.Repeat(`[\"{`, 100) + `"}`
	if status := m.status(t, http.MethodPost, "/api/v1/jobs", m.tokens[api.RoleUser], text); status != http.StatusUnprocessableEntity {
		t.Errorf("brackets in a string: %d, want 422 for the unknown dataset", status)
	}
	// The deepest body that is allowed must be cheap too, at its largest.
	const allowed = 28
	deep := strings.Repeat(`{"a":`, allowed) + `"` + strings.Repeat("x", 900_000) + `"` + strings.Repeat("}", allowed)
	before = cpuTime(t)
	m.status(t, http.MethodPost, "/api/v1/jobs", m.tokens[api.RoleUser], `{"dataset":"x","config":`+deep+"}")
	took = cpuTime(t) - before
	t.Logf("%d bytes with %d levels took %s of CPU time", len(deep), allowed, took)
	if took > 2*time.Second {
		t.Errorf("a body with %d levels took %s of CPU time", allowed, took)
	}
}

func TestWrongTokensAreCountedAndSlowedDown(t *testing.T) {
	m := newMesh(t)
	statuses := map[int]int{}
	for range 100 {
		resp := m.send(t, http.MethodGet, "/api/v1/jobs", "tm_abcdefghijkl_guess", "")
		resp.Body.Close()
		statuses[resp.StatusCode]++
		if resp.StatusCode == http.StatusTooManyRequests && resp.Header.Get("Retry-After") == "" {
			t.Fatal("a 429 without Retry-After")
		}
	}
	if statuses[http.StatusUnauthorized] < 50 || statuses[http.StatusTooManyRequests] == 0 {
		t.Errorf("responses by status: %v, want 401 first, then 429", statuses)
	}
	// Others at the same address, such as agents behind the same router, are not affected.
	if status := m.status(t, http.MethodGet, "/api/v1/jobs", m.tokens[api.RoleViewer], ""); status != http.StatusOK {
		t.Errorf("a valid token from the same address: %d", status)
	}
	resp := m.send(t, http.MethodGet, "/metrics", m.tokens[api.RoleAdmin], "")
	defer resp.Body.Close()
	for lines := bufio.NewScanner(resp.Body); lines.Scan(); {
		if lines.Text() == "api_wrong_tokens_total 100" {
			return
		}
	}
	t.Error("the metrics do not count 100 wrong tokens")
}

func TestOneCallerCannotHoldAllStreams(t *testing.T) {
	m := newMesh(t, func(c *rest.Config) { c.MaxCallerStreams = 3 })
	job := running(t, m, 0)
	open := func(role api.Role) *http.Response {
		return m.send(t, http.MethodGet, "/api/v1/jobs/"+job+"/events", m.tokens[role], "")
	}
	var streams []*http.Response
	for range 3 {
		resp := open(api.RoleViewer)
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			t.Fatalf("a stream within the limit: %s", resp.Status)
		}
		streams = append(streams, resp)
	}
	refused, other := open(api.RoleViewer), open(api.RoleUser)
	refused.Body.Close()
	other.Body.Close()
	if refused.StatusCode != http.StatusTooManyRequests || other.StatusCode != http.StatusOK {
		t.Errorf("one stream too many: %s; another caller: %s", refused.Status, other.Status)
	}
	streams[0].Body.Close()
	for deadline := time.Now().Add(10 * time.Second); ; time.Sleep(20 * time.Millisecond) {
		again := open(api.RoleViewer)
		again.Body.Close()
		if again.StatusCode == http.StatusOK {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("after a stream was closed: %s", again.Status)
		}
	}
}

func TestTokensForJoiningExpireUnlessToldOtherwise(t *testing.T) {
	m := newMesh(t)
	for _, c := range []struct {
		request api.TokenRequest
		want    time.Duration // 0: never
	}{
		{api.TokenRequest{Role: api.RoleNode}, 24 * time.Hour},
		{api.TokenRequest{Role: api.RoleServer}, 24 * time.Hour},
		{api.TokenRequest{Role: api.RoleNode, TTL: "1h"}, time.Hour},
		{api.TokenRequest{Role: api.RoleNode, TTL: "never"}, 0},
		{api.TokenRequest{Role: api.RoleUser}, 0},
	} {
		info := m.newToken(t, c.request).Info
		if c.want == 0 && !info.ExpiresAt.IsZero() || c.want > 0 && info.ExpiresAt.Sub(info.CreatedAt) != c.want {
			t.Errorf("%+v: created at %s, expires at %s", c.request, info.CreatedAt, info.ExpiresAt)
		}
	}
}
