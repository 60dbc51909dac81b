package rest_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/events/eventstest"
	"github.com/tunemesh/tunemesh/controlplane/rest"
	"github.com/tunemesh/tunemesh/test/memnet"
)

// running submits a job that no node runs, and appends n events to its STATE events.
func running(t *testing.T, m *mesh, n int) string {
	t.Helper()
	user := m.client(api.RoleUser)
	d := upload(t, user, "t.csv", "text,label\na,b\n")
	job, err := user.SubmitJob(t.Context(), api.JobSpec{DatasetID: d.ID, Pipeline: twoStages()})
	if err != nil {
		t.Fatal(err)
	}
	appendLines(t, m, job.ID, 1, n)
	return job.ID
}

func appendLines(t *testing.T, m *mesh, job string, first uint64, n int) {
	t.Helper()
	if _, err := m.events.Append(t.Context(), job, "a1", first, eventstest.Batch("a1", first, n)); err != nil {
		t.Fatal(err)
	}
}

// open opens a stream without the client package.
func (m *mesh) open(t *testing.T, path string, header map[string]string) *http.Response {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	t.Cleanup(cancel)
	req, err := http.NewRequestWithContext(ctx, "GET", m.url+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer "+m.tokens[api.RoleViewer])
	for k, v := range header {
		req.Header.Set(k, v)
	}
	resp, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Do(req)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { resp.Body.Close() })
	return resp
}

// flaky breaks each connection after some bytes of the response.
type flaky struct{ next http.RoundTripper }

type flakyBody struct {
	io.ReadCloser
	left int
}

func (b *flakyBody) Read(p []byte) (int, error) {
	if b.left <= 0 {
		return 0, errors.New("connection broken")
	}
	n, err := b.ReadCloser.Read(p[:min(len(p), b.left)])
	b.left -= n
	return n, err
}

func (f flaky) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := f.next.RoundTrip(r)
	if err == nil && strings.HasSuffix(r.URL.Path, "/events") {
		resp.Body = &flakyBody{resp.Body, 900}
	}
	return resp, err
}

func TestTheClientFollowsThroughBrokenConnectionsToTheEnd(t *testing.T) {
	m := newMesh(t)
	job := running(t, m, 10)
	c := m.clientWith(api.RoleViewer, flaky{&http.Transport{DisableKeepAlives: true}})
	var wg sync.WaitGroup
	var words []string
	wg.Go(func() {
		err := c.Events(t.Context(), job, 0, true, func(e api.Event) error {
			if e.Type == api.EventLog {
				words = append(words, e.Message)
			}
			return nil
		})
		if err != nil {
			t.Error(err)
		}
	})
	for first := uint64(11); first <= 30; first += 5 {
		appendLines(t, m, job, first, 5)
		time.Sleep(20 * time.Millisecond)
	}
	if _, err := m.client(api.RoleUser).CancelJob(t.Context(), job, ""); err != nil {
		t.Fatal(err)
	}
	wg.Wait()
	if len(words) != 30 {
		t.Fatalf("%d events", len(words))
	}
	for i, w := range words {
		if w != fmt.Sprintf("a1/%d", i+1) {
			t.Fatalf("event %d is %q", i+1, w)
		}
	}
}

func TestTheStreamOfAFinishedJobEndsWithItsFinalState(t *testing.T) {
	m := newMesh(t)
	job := running(t, m, 0)
	if _, err := m.client(api.RoleUser).CancelJob(t.Context(), job, ""); err != nil {
		t.Fatal(err)
	}
	var last api.Event
	if err := m.client(api.RoleViewer).Events(t.Context(), job, 0, true, func(e api.Event) error {
		if e.Type == api.EventState && e.Stage == "" {
			last = e
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	if last.To != string(api.JobCancelled) {
		t.Errorf("the job's last state in the stream is %+v", last)
	}
}

func TestStreamsAreBoundedAndEndWithTheServer(t *testing.T) {
	m := newMesh(t, func(c *rest.Config) { c.MaxStreams = 1 })
	job := running(t, m, 1)
	first := m.open(t, "/api/v1/jobs/"+job+"/events", nil)
	second := m.open(t, "/api/v1/jobs/"+job+"/events", nil)
	if second.StatusCode != http.StatusServiceUnavailable || second.Header.Get("Retry-After") == "" {
		t.Errorf("a second stream: %s", second.Status)
	}
	m.rest.Close()
	if _, err := io.ReadAll(first.Body); err != nil {
		t.Errorf("the open stream ended with %v", err)
	}
}

// blockedReader appends more events than a connection can buffer, and requests them without reading the
// response. The channel is closed when the server closes the connection. The connection is in memory,
// because the buffers of a socket grow to many megabytes.
func blockedReader(t *testing.T, m *mesh, job string, lines int) (net.Conn, <-chan struct{}) {
	t.Helper()
	big := eventstest.Batch("a1", 1, lines)
	for i := range big {
		big[i].Message = strings.Repeat("x", 4*memnet.Buffer/lines)
	}
	if _, err := m.events.Append(t.Context(), job, "a1", 1, big); err != nil {
		t.Fatal(err)
	}
	closed := make(chan struct{})
	l, server := memnet.Listen(), rest.NewHTTPServer(m.rest.Handler(), m.rest.Log)
	server.ConnState = func(_ net.Conn, s http.ConnState) {
		if s == http.StateClosed {
			close(closed)
		}
	}
	go func() { _ = server.Serve(l) }()
	t.Cleanup(func() { _ = server.Close() })
	conn, err := memnet.DialContext(t.Context(), "tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close(); <-closed })
	req, err := http.NewRequest("GET", m.url+"/api/v1/jobs/"+job+"/events", nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer "+m.tokens[api.RoleViewer])
	if err := req.Write(conn); err != nil {
		t.Fatal(err)
	}
	return conn, closed
}

func TestABlockedReaderDoesNotDelayOthers(t *testing.T) {
	// The blocked reader is never disconnected, so whoever waits for it waits forever.
	m := newMesh(t, func(c *rest.Config) { c.StreamWriteTime = 24 * time.Hour })
	job := running(t, m, 0)
	conn, _ := blockedReader(t, m, job, 20)
	if _, err := io.CopyN(io.Discard, conn, memnet.Buffer); err != nil { // the server is now in a write that cannot end
		t.Fatal(err)
	}
	m.wantMetrics(t, "api_event_streams 1")
	appendLines(t, m, job, 21, 10)
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	n := 0
	err := m.client(api.RoleViewer).Events(ctx, job, 0, false, func(e api.Event) error {
		if e.Type == api.EventLog {
			n++
		}
		return nil
	})
	if err != nil || n != 30 {
		t.Errorf("another reader got %d of 30 events: %v", n, err)
	}
}

func TestABlockedReaderIsDisconnected(t *testing.T) {
	m := newMesh(t, func(c *rest.Config) { c.StreamWriteTime = 100 * time.Millisecond })
	conn, closed := blockedReader(t, m, running(t, m, 0), 20)
	select {
	case <-closed:
	case <-time.After(10 * time.Second):
		t.Fatal("the stream is still open")
	}
	m.wantMetrics(t, "api_event_streams 0")
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err == nil {
		defer resp.Body.Close()
		_, err = io.ReadAll(resp.Body)
	}
	if err == nil {
		t.Error("the stream ended as if it were whole")
	}
}
