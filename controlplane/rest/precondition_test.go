package rest_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

func TestIfMatchGuardsChanges(t *testing.T) {
	m := newMesh(t)
	join(t, m.client(api.RoleNode))
	change := func(method, path, tag, body string) (int, string) {
		t.Helper()
		req, err := http.NewRequestWithContext(t.Context(), method, m.url+path, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Authorization", "Bearer "+m.tokens[api.RoleAdmin])
		req.Header.Set("Content-Type", "application/json")
		if tag != "" {
			req.Header.Set("If-Match", tag)
		}
		resp, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Do(req)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		return resp.StatusCode, resp.Header.Get("ETag")
	}
	for path, bodies := range map[string][2]string{
		"/api/v1/nodes/" + nodeName: {`{"drain":true}`, `{"drain":false}`},
		"/api/v1/cluster/settings":  {`{"require_approval":true}`, `{"require_approval":false}`},
		"/api/v1/backups/schedule":  {`{"keep_days":3}`, `{"keep_days":4}`},
	} {
		_, tag := change("GET", path, "", "")
		status, newer := change("PATCH", path, tag, bodies[0])
		if status != http.StatusOK || tag == "" || newer == tag {
			t.Errorf("%s: status %d, ETag %s, then %s", path, status, tag, newer)
		}
		for _, old := range []string{tag, `"something else"`} {
			if status, _ := change("PATCH", path, old, bodies[1]); status != http.StatusPreconditionFailed {
				t.Errorf("%s with the old ETag %s: status %d", path, old, status)
			}
		}
		for _, current := range []string{newer, "*", ""} {
			if status, _ := change("PATCH", path, current, bodies[1]); status != http.StatusOK {
				t.Errorf("%s with the ETag %q: status %d", path, current, status)
			}
		}
	}
	if status, _ := change("DELETE", "/api/v1/nodes/"+nodeName, `"1"`, ""); status != http.StatusPreconditionFailed {
		t.Errorf("deleted in spite of an old ETag: %d", status)
	}
}

func TestAReadCanWaitForTheEndOfAJob(t *testing.T) {
	m := newMesh(t)
	job := running(t, m, 1)
	began := time.Now()
	var d api.JobDetail
	m.get(t, "/api/v1/jobs/"+job+"?wait=100ms", &d)
	if d.State.Terminal() || time.Since(began) < 100*time.Millisecond {
		t.Errorf("%s after %s", d.State, time.Since(began))
	}
	time.AfterFunc(50*time.Millisecond, func() { _, _ = m.client(api.RoleUser).CancelJob(t.Context(), job, "") })
	m.get(t, "/api/v1/jobs/"+job+"?wait=30s", &d)
	if d.State != api.JobCancelled || time.Since(began) > 20*time.Second {
		t.Errorf("%s after %s", d.State, time.Since(began))
	}
	if status := m.status(t, "GET", "/api/v1/jobs/"+job+"?wait=2m", m.tokens[api.RoleViewer], ""); status != http.StatusUnprocessableEntity {
		t.Errorf("a wait of two minutes: status %d", status)
	}
	// A browser connects again after the end of a stream, until it gets status 204.
	path := "/api/v1/jobs/" + job + "/events"
	id := lastID(t, m.whole(t, path, nil))
	if resp := m.open(t, path, map[string]string{"Last-Event-ID": id}); resp.StatusCode != http.StatusNoContent {
		t.Errorf("connected again after the end: %s", resp.Status)
	}
}

// lastID returns the id of the last event in a stream.
func lastID(t *testing.T, stream string) string {
	t.Helper()
	i := strings.LastIndex(stream, "id: ")
	if i < 0 {
		t.Fatalf("no id in %q", stream)
	}
	id, _, _ := strings.Cut(stream[i+4:], "\n")
	return id
}
