package rest_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/controlplane/rest"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// limited returns a mesh whose users may send 20 requests and submit 2 jobs a minute.
func limited(t *testing.T) *mesh {
	m := newMesh(t, func(c *rest.Config) { c.RateLimits = true })
	if _, err := m.node.Apply(t.Context(),
		state.SetClusterSettings{Settings: api.ClusterSettings{RateLimits: api.RateLimits{Requests: 20, Jobs: 2}}}); err != nil {
		t.Fatal(err)
	}
	return m
}

// refusals sends n requests and returns how many were refused as too many.
func (m *mesh) refusals(t *testing.T, n int, method, path, token string, headers ...string) int {
	t.Helper()
	refused := 0
	for range n {
		req, err := http.NewRequestWithContext(t.Context(), method, m.url+path, strings.NewReader("{}"))
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Authorization", "Bearer "+token)
		req.Header.Set("Content-Type", "application/json")
		for i := 0; i < len(headers); i += 2 {
			req.Header.Set(headers[i], headers[i+1])
		}
		resp, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Do(req)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode == http.StatusTooManyRequests {
			refused++
			if resp.Header.Get("Retry-After") == "" || !strings.HasPrefix(resp.Header.Get("RateLimit"), `"`) {
				t.Errorf("a refusal without the headers: %v", resp.Header)
			}
		}
	}
	return refused
}

func TestEachUserHasItsOwnRateLimit(t *testing.T) {
	m := limited(t)
	user := m.tokens[api.RoleUser]
	if n := m.refusals(t, 30, "GET", "/api/v1/jobs", user); n < 5 || n > 10 {
		t.Errorf("%d of 30 requests were refused, want about 10", n)
	}
	if n := m.refusals(t, 5, "GET", "/api/v1/jobs", user, "Tunemesh-Forwarded", "1"); n == 0 {
		t.Error("a user who claims to be another server has no limit")
	}
	if n := m.refusals(t, 5, "GET", "/api/v1/jobs", m.tokens[api.RoleViewer]); n != 0 {
		t.Errorf("another user was refused %d times", n)
	}
	// The limit belongs to the caller, not to the path.
	if n := m.refusals(t, 5, "POST", "/agent/v1/nodes/"+nodeName+"/heartbeat", user); n == 0 {
		t.Error("a user has no limit on the paths of agents")
	}
	for _, role := range []api.Role{api.RoleNode, api.RoleMetrics} {
		if n := m.refusals(t, 50, "GET", "/metrics", m.tokens[role]); n != 0 {
			t.Errorf("the role %s was refused %d times", role, n)
		}
	}
	if n := m.refusals(t, 30, "GET", "/readyz", "wrong"); n == 0 {
		t.Error("an address without a valid token has no limit")
	}
}

func TestJobSubmissionsAndAIRequestsHaveStricterLimits(t *testing.T) {
	m := limited(t)
	if n := m.refusals(t, 4, "POST", "/api/v1/jobs", m.tokens[api.RoleUser]); n != 2 {
		t.Errorf("%d of 4 submissions were refused, want 2", n)
	}
	if n := m.refusals(t, 12, "POST", "/api/v1/ai/advice", m.tokens[api.RoleViewer]); n != 2 {
		t.Errorf("%d of 12 AI requests were refused, want 2", n)
	}
}

// The client must wait as long as the server says, and then succeed.
func TestTheClientWaitsForItsRateLimit(t *testing.T) {
	m := newMesh(t, func(c *rest.Config) { c.RateLimits = true })
	if _, err := m.node.Apply(t.Context(),
		state.SetClusterSettings{Settings: api.ClusterSettings{RateLimits: api.RateLimits{Requests: 30}}}); err != nil {
		t.Fatal(err)
	}
	c := client.New(client.Config{Servers: []string{m.url}, Token: m.tokens[api.RoleUser],
		HTTP: &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}})
	start := time.Now()
	for i := range 32 {
		if _, err := c.Jobs(t.Context()); err != nil {
			t.Fatalf("request %d: %v", i+1, err)
		}
	}
	if took := time.Since(start); took < 2*time.Second {
		t.Errorf("32 requests took %s although only 30 are allowed at once", took)
	}
}
