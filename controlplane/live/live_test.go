package live_test

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/events"
	"github.com/tunemesh/tunemesh/controlplane/events/eventstest"
	"github.com/tunemesh/tunemesh/controlplane/live"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
	"github.com/tunemesh/tunemesh/test/memnet"
	"github.com/tunemesh/tunemesh/test/memstate"
)

// mesh serves the streams of a real state and event log to members of the default workspace. It has the
// node n and the job j.
type mesh struct {
	*live.Hub
	state   *memstate.State
	events  events.Log
	url     string
	client  *http.Client
	revoked atomic.Bool
}

const job, heartbeat = "j", 15 * time.Second

func (*mesh) WaitReason(_, _ string) string { return "" }
func (*mesh) FillStage(*api.Stage)          {}
func (*mesh) FillNode(*api.Node)            {}

// inMesh runs a test in simulated time, with so many lines in the job's stream.
func inMesh(t *testing.T, lines int, test func(*testing.T, *mesh)) {
	synctest.Test(t, func(t *testing.T) {
		m := &mesh{state: memstate.New(t, "n"), events: memstate.Events(t)}
		m.state.Submit("", job)
		m.append(t, 1, lines)
		m.Hub = live.New(live.Config{
			State: m.state.Store, Events: m.events, Leader: m, MaxStreams: 30, MaxViewerStreams: 25, Heartbeat: heartbeat,
			WriteTime: time.Second, Closing: t.Context(), Clock: time.Now, Log: slog.New(slog.DiscardHandler),
		})
		t.Cleanup(m.Wait)
		m.url, m.client = memnet.Serve(t, m), &http.Client{Transport: memnet.Transport(t)}
		test(t, m)
	})
}

func (m *mesh) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	v := live.Viewer{TokenID: r.Header.Get("Authorization"), View: func() (state.View, error) {
		if m.revoked.Load() {
			return state.View{}, errors.New("revoked")
		}
		return m.state.Store.At().In(api.DefaultWorkspace), nil
	}}
	var err error
	if id, ok := strings.CutPrefix(r.URL.Path, "/jobs/"); ok {
		err = m.ServeJob(w, r, v, id)
	} else {
		err = m.ServeChanges(w, r, v)
	}
	if p, ok := errors.AsType[*problem.Error](err); ok {
		w.WriteHeader(p.Status)
	} else if errors.Is(err, state.ErrNotFound) {
		w.WriteHeader(http.StatusNotFound)
	} else if err != nil {
		w.WriteHeader(http.StatusInternalServerError)
	}
}

func (m *mesh) append(t *testing.T, first uint64, n int) {
	t.Helper()
	if _, err := m.events.Append(t.Context(), job, "a1", first, eventstest.Batch("a1", first, n)); err != nil {
		t.Fatal(err)
	}
}

func (m *mesh) open(t *testing.T, path string, header map[string]string) *http.Response {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	t.Cleanup(cancel)
	req, _ := http.NewRequestWithContext(ctx, "GET", m.url+path, nil)
	for k, v := range header {
		req.Header.Set(k, v)
	}
	resp, err := m.client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { resp.Body.Close() })
	return resp
}

// whole reads a stream to its end.
func (m *mesh) whole(t *testing.T, path string, header map[string]string) string {
	t.Helper()
	resp := m.open(t, path, header)
	data, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s, %v: %s", path, resp.Status, err, data)
	}
	return string(data)
}

// addSecrets creates a job in another workspace.
func (m *mesh) addSecrets(job string) {
	if _, err := m.state.Store.Workspace("other"); err != nil {
		m.state.Must(state.PutWorkspace{Name: "other", Create: true})
	}
	m.state.Submit("other", job)
}

func TestBadStreamRequests(t *testing.T) {
	inMesh(t, 0, func(t *testing.T, m *mesh) {
		m.addSecrets("secret")
		for path, want := range map[string]int{
			"/jobs/nothing": 404, "/jobs/secret": 404, "/jobs/j?after=-1": 422, "/jobs/j?after=1e3": 422, "/jobs/j?follow=perhaps": 422,
			"/jobs/j?type=log,news": 422, "/jobs/j?level=fatal": 422, "/jobs/j?follow=0&after=9": 200,
			"/changes?topics=users": 422, "/changes?after=x": 422,
		} {
			if resp := m.open(t, path, nil); resp.StatusCode != want {
				t.Errorf("%s: %s, want %d", path, resp.Status, want)
			}
		}
	})
}

func TestStreamsAreBoundedForEachTokenAndForAll(t *testing.T) {
	inMesh(t, 0, func(t *testing.T, m *mesh) {
		var last *http.Response
		for _, c := range []struct {
			token         string
			room, refusal int
		}{{"a", 25, http.StatusTooManyRequests}, {"b", 5, http.StatusServiceUnavailable}} {
			header := map[string]string{"Authorization": c.token}
			for range c.room {
				if last = m.open(t, "/jobs/j", header); last.StatusCode != http.StatusOK {
					t.Fatalf("token %s: %s", c.token, last.Status)
				}
			}
			if resp := m.open(t, "/changes", header); resp.StatusCode != c.refusal {
				t.Errorf("token %s: %s, want %d", c.token, resp.Status, c.refusal)
			}
		}
		last.Body.Close()
		if synctest.Wait(); m.Streams() != 29 {
			t.Errorf("%d streams are open after one has ended, want 29", m.Streams())
		}
	})
}

func TestTheFeedHasNothingOfOtherWorkspacesAndEndsWithTheAccess(t *testing.T) {
	for _, after := range []string{"", "1", "99999999"} { // a new viewer, one that resumes, and one of another mesh
		inMesh(t, 0, func(t *testing.T, m *mesh) {
			m.addSecrets("secret_old")
			time.AfterFunc(time.Second, func() {
				m.addSecrets("secret_new")
				m.state.Submit("", "mine")
			})
			time.AfterFunc(2*time.Second, func() {
				m.Progress.Observe([]api.Event{{JobID: "secret_new", Type: api.EventMetric}, {JobID: "mine", Type: api.EventMetric}})
			})
			time.AfterFunc(time.Minute, func() { m.revoked.Store(true); m.state.Submit("", "too_late") })
			got := m.whole(t, "/changes?topics=jobs,metrics&after="+after, nil)
			for text, want := range map[string]bool{
				`"id":"j"`: true, `"id":"mine"`: true, `"metrics"`: true, `"reset"`: len(after) > 1,
				"secret": false, "too_late": false, `"nodes"`: false,
			} {
				if strings.Contains(got, text) != want {
					t.Errorf("after %s: has %s: %t, in %s", cmp.Or(after, "nothing"), text, !want, got)
				}
			}
		})
	}
}

// A new leader has the events of a running stage, but did not receive them.
func TestProgressIsReadFromTheLog(t *testing.T) {
	inMesh(t, 0, func(t *testing.T, m *mesh) {
		fence := m.state.Place(job, "n")
		list := []api.Event{
			{Type: api.EventMetric, Fence: fence, Stage: "only", Loss: new(1.5)},
			{Type: api.EventMetric, Fence: fence, Stage: "only", Progress: &api.Progress{Done: 3, Total: 10}},
		}
		if _, err := m.events.Append(t.Context(), job, events.Source(fence), 1, list); err != nil {
			t.Fatal(err)
		}
		j, _ := m.state.Store.Job(job)
		if p := m.Summary(t.Context(), m.state.Store.At(), j).Progress; p == nil || p.Done != 3 || p.Stage != "only" || *p.Loss != 1.5 {
			t.Errorf("the progress is %+v", p)
		}
	})
}

func TestLoadsAreAveragedByMinuteAndForgottenWithTheirNode(t *testing.T) {
	var l live.Loads
	began := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for i, percent := range []float64{10, 30, 70} {
		l.Add("a", api.NodeLoad{CPUPercent: percent}, began.Add(time.Duration(i)*30*time.Second))
	}
	l.Add("b", api.NodeLoad{}, began)
	l.Forget("b")
	a, b := l.Since("a", time.Time{}), l.Since("b", time.Time{})
	if len(a) != 2 || a[0].CPUPercent != 20 || a[1].CPUPercent != 70 || b != nil {
		t.Errorf("%+v and %+v", a, b)
	}
}
