package rest_test

import (
	"bytes"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/events"
)

func TestCurvesOfARetriedStageStaySeparate(t *testing.T) {
	m := newMesh(t)
	job := running(t, m, 0)
	number := func(v float64) *float64 { return &v }
	for fence, steps := range map[uint64]int64{7: 20, 9: 30} {
		var list []api.Event
		for i := range steps {
			list = append(list, api.Event{Type: api.EventMetric, Level: api.LevelInfo, Fence: fence, Attempt: int(fence/2) - 2,
				Stage: "first", Timestamp: time.Now(), Step: &i, Loss: number(float64(100 - i)), Fields: []byte(`{"reward":1.5}`)})
		}
		if _, err := m.events.Append(t.Context(), job, events.Source(fence), 1, list); err != nil {
			t.Fatal(err)
		}
	}
	c := m.client(api.RoleViewer)
	for range 2 { // the second time from memory
		curves, err := c.Metrics(t.Context(), []string{job}, []string{"loss", "reward"}, 10)
		if err != nil || len(curves) != 4 {
			t.Fatalf("%d curves, %v", len(curves), err)
		}
		for _, k := range curves {
			if want := map[uint64]int{7: 20, 9: 30}[k.Fence]; k.Total != want || len(k.Values) > 10 || k.JobID != job {
				t.Errorf("%s of attempt %d: %d points of %d", k.Name, k.Attempt, len(k.Values), k.Total)
			}
		}
	}
}

func TestFilesOfAJobComeFromTheServer(t *testing.T) {
	m := newMesh(t)
	user, agent := m.client(api.RoleUser), m.client(api.RoleNode)
	a := assigned(t, m, agent)
	page := "<script>alert(1)</script>" + strings.Repeat("x", 100)
	files := put(t, agent, a.Fence, "", map[string]string{"report/page.html": page, "metrics.json": `{"a":1}`})
	if err := agent.ReportAttempt(t.Context(), a.Fence, api.AttemptReport{State: api.AttemptSucceeded, Artifacts: files}); err != nil {
		t.Fatal(err)
	}
	base := "/api/v1/jobs/" + a.JobID + "/files/"
	if resp := m.open(t, base+"report/page.html", nil); resp.StatusCode != http.StatusForbidden {
		t.Errorf("a viewer reads what may be training data: %s", resp.Status)
	}
	resp := m.open(t, base+"report/page.html", map[string]string{"Range": "bytes=1-6", "Authorization": "Bearer " + m.tokens[api.RoleUser]})
	body, _ := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusPartialContent || string(body) != "script" {
		t.Errorf("a part: %s %q", resp.Status, body)
	}
	for name, want := range map[string]string{"Content-Type": "application/octet-stream", "X-Content-Type-Options": "nosniff",
		"Content-Disposition": "attachment; filename=page.html", "Content-Security-Policy": "sandbox; default-src 'none'"} {
		if got := resp.Header.Get(name); got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
	resp = m.open(t, base+"first/metrics.json", map[string]string{"Authorization": "Bearer " + m.tokens[api.RoleUser]})
	if resp.StatusCode != 200 || resp.Header.Get("Content-Type") != "application/json" {
		t.Errorf("by stage: %s %s", resp.Status, resp.Header.Get("Content-Type"))
	}
	if again := m.open(t, base+"metrics.json", map[string]string{"If-None-Match": resp.Header.Get("ETag"),
		"Authorization": "Bearer " + m.tokens[api.RoleUser]}); again.StatusCode != http.StatusNotModified {
		t.Errorf("again: %s", again.Status)
	}
	if resp := m.open(t, base+"nothing", nil); resp.StatusCode != http.StatusNotFound {
		t.Errorf("a missing file: %s", resp.Status)
	}
	var out bytes.Buffer
	if err := user.JobFile(t.Context(), a.JobID, "report/page.html", &out); err != nil || out.String() != page {
		t.Errorf("%v: %q", err, out.String())
	}
}
