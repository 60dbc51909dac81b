package rest_test

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/events/eventstest"
	"github.com/tunemesh/tunemesh/controlplane/rest"
)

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

// This also works while a client reads the stream, and the client still delivers each line only
// once.
func TestAnOpenStreamIsResetAndTheClientSkipsKnownLines(t *testing.T) {
	m := newMesh(t)
	job := running(t, m, 0)
	c := m.client(api.RoleViewer)
	var n, last atomic.Int64
	done := make(chan error, 1)
	go func() {
		done <- c.Events(t.Context(), job, 0, true, func(e api.Event) error {
			if e.Fence == 0 {
				return nil
			}
			if int64(e.SourceSeq) != last.Load()+1 {
				return fmt.Errorf("line %d comes after %d", e.SourceSeq, last.Load())
			}
			last.Store(int64(e.SourceSeq))
			n.Add(1)
			return nil
		})
	}()
	lines := func(first uint64, count int) {
		t.Helper()
		list := eventstest.Batch("a7", first, count)
		for i := range list {
			list[i].Fence = 7
		}
		if _, err := m.events.Append(t.Context(), job, "a7", first, list); err != nil {
			t.Fatal(err)
		}
	}
	lines(1, 20)
	for n.Load() < 20 {
		time.Sleep(5 * time.Millisecond)
	}
	if _, err := m.events.Append(t.Context(), job, "a9", 5, eventstest.Batch("a9", 5, 1)); err == nil {
		t.Fatal("no hole")
	}
	lines(21, 20)
	if _, err := m.client(api.RoleUser).CancelJob(t.Context(), job, ""); err != nil {
		t.Fatal(err)
	}
	if err := <-done; err != nil || n.Load() != 40 {
		t.Errorf("%d lines, %v", n.Load(), err)
	}
}

// switched is a Raft that can lose its leadership.
type switched struct {
	rest.Raft
	lost atomic.Bool
}

func (s *switched) IsLeader() bool { return !s.lost.Load() && s.Raft.IsLeader() }

func TestStreamsEndWhenTheServerCeasesToLead(t *testing.T) {
	var raft *switched
	m := newMesh(t, func(c *rest.Config) {
		raft = &switched{Raft: c.Raft}
		c.Raft = raft
	})
	job := running(t, m, 1)
	resp := m.open(t, "/api/v1/jobs/"+job+"/events", nil)
	raft.lost.Store(true)
	data, err := io.ReadAll(resp.Body)
	if err != nil || strings.Contains(string(data), "event: end") {
		t.Errorf("%v, %q", err, data)
	}
}

func TestCompressedBatchesAreAcceptedUpToTheirLimit(t *testing.T) {
	m := newMesh(t)
	agent := m.client(api.RoleNode)
	join(t, agent)
	d := upload(t, m.client(api.RoleUser), "t.csv", "text,label\na,b\n")
	if _, err := m.client(api.RoleUser).SubmitJob(t.Context(), api.JobSpec{DatasetID: d.ID, Pipeline: twoStages()}); err != nil {
		t.Fatal(err)
	}
	fence := wantWork(t, agent, 0, 1).Attempts[0].Fence
	enc, err := zstd.NewWriter(nil)
	if err != nil {
		t.Fatal(err)
	}
	defer enc.Close()
	gz := func(data []byte) []byte {
		var b bytes.Buffer
		w := gzip.NewWriter(&b)
		_, _ = w.Write(data)
		_ = w.Close()
		return b.Bytes()
	}
	body := func(first uint64, e api.Event) []byte {
		data, err := json.Marshal(api.EventBatch{FirstSeq: first, Events: []api.Event{e}})
		if err != nil {
			t.Fatal(err)
		}
		return data
	}
	hello := api.Event{Level: api.LevelInfo, Message: "hello"}
	bomb := bytes.Repeat([]byte(" "), 200<<20) // compressed for gzip in 200 equal parts, which takes less time
	badGap := api.Event{Level: api.LevelWarn, Gap: &api.Gap{From: 3, To: 1 << 60}}
	for name, c := range map[string]struct {
		body     []byte
		encoding string
		status   int
	}{
		"zstd":            {enc.EncodeAll(body(1, hello), nil), "zstd", 200},
		"gzip":            {gz(body(2, hello)), "gzip", 200},
		"plain":           {body(1, hello), "identity", 200},
		"unknown":         {body(1, hello), "br", 415},
		"broken zstd":     {[]byte("nonsense"), "zstd", 400},
		"broken gzip":     {[]byte("nonsense"), "gzip", 400},
		"a bomb in zstd":  {enc.EncodeAll(bomb, nil), "zstd", 413},
		"a bomb in gzip":  {bytes.Repeat(gz(bomb[:1<<20]), 200), "gzip", 413},
		"a gap too large": {body(3, badGap), "identity", 422},
	} {
		req, err := http.NewRequestWithContext(t.Context(), "POST",
			fmt.Sprintf("%s/agent/v1/attempts/%d/events", m.url, fence), bytes.NewReader(c.body))
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Authorization", "Bearer "+m.tokens[api.RoleNode])
		req.Header.Set("Content-Type", "application/json")
		req.Header.Set("Content-Encoding", c.encoding)
		resp, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Do(req)
		if err != nil {
			t.Fatal(err)
		}
		answer, _ := io.ReadAll(resp.Body)
		_ = resp.Body.Close()
		if resp.StatusCode != c.status {
			t.Errorf("%s: %s, want %d: %s", name, resp.Status, c.status, answer)
		}
	}
}
