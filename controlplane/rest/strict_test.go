package rest_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api"
)

// A misspelt field once made a join token that never expired, and a misspelt parameter listed
// everything.
func TestWhatIsUnknownIsRefusedByName(t *testing.T) {
	m := newMesh(t)
	for _, c := range []struct{ method, path, body, field, says string }{
		{"POST", "/api/v1/tokens", `{"role":"node","use":1}`, "use", "did you mean max_uses?"},
		{"POST", "/api/v1/tokens", `{"role":"node","expires":"1h"}`, "expires",
			"there are max_uses, name, program, role, ttl, unlimited, workspace"},
		{"POST", "/api/v1/tokens", `{"role":"nodes"}`, "role", `is "nodes", want one of admin`},
		{"GET", "/api/v1/jobs?stat=running", "", "stat", "did you mean state?"},
		{"GET", "/api/v1/jobs?state=runing", "", "state", `is "runing", want one of pending`},
		{"GET", "/api/v1/jobs?sort=age", "", "sort", "created_at"},
		{"POST", "/api/v1/jobs/job_1/resume?force=true", "", "force", "there are none"},
		{"GET", "/api/v1/jobs/job_1/events?levels=error", "", "levels", "did you mean level?"},
		{"GET", "/api/v1/jobs/job_1/events?level=ERROR", "", "level", "want one of info, warn, error"},
		{"PATCH", "/api/v1/nodes/" + nodeName, `{"drained":true}`, "drained", "did you mean drain?"},
		{"PATCH", "/api/v1/nodes/" + nodeName, `{"approval":"yes"}`, "approval", `is "yes", want one of approved, rejected`},
		{"PATCH", "/api/v1/cluster/settings", `{"retention":{"day":1}}`, "retention.day", "did you mean days?"},
		{"DELETE", "/api/v1/datasets/ds_1?cascad=true", "", "cascad", "did you mean cascade?"},
		{"POST", "/api/v1/datasets?name=a.csv&nmae=b", "a,b", "nmae", "did you mean name?"},
	} {
		var p api.Problem
		resp := m.do(t, c.method, c.path, []byte(c.body), &p)
		if resp.StatusCode != http.StatusUnprocessableEntity || p.Type != api.ProblemInvalid ||
			len(p.Errors) != 1 || p.Errors[0].Field != c.field || !strings.Contains(p.Errors[0].Message, c.says) {
			t.Errorf("%s %s %s: %s %+v, want %s: %s", c.method, c.path, c.body, resp.Status, p, c.field, c.says)
		}
	}
	tokens, err := m.client(api.RoleAdmin).Tokens(t.Context())
	if err != nil || len(tokens) != 4 { // those of newMesh
		t.Errorf("%d tokens, %v", len(tokens), err)
	}
}

// A newer agent may send more than this server knows.
func TestAgentsMaySendUnknownFields(t *testing.T) {
	m := newMesh(t)
	join(t, m.client(api.RoleNode))
	resp := m.send(t, "POST", "/agent/v1/nodes/"+nodeName+"/heartbeat?mood=good",
		m.tokens[api.RoleNode], `{"sent_at":"2026-01-01T00:00:00Z","fences":[],"mood":"good"}`)
	resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		t.Error(resp.Status)
	}
}
