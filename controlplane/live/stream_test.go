package live_test

import (
	"bufio"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/events"
	"github.com/tunemesh/tunemesh/controlplane/events/eventstest"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

func TestAStreamHasTheFormatOfServerSentEvents(t *testing.T) {
	inMesh(t, 3, func(t *testing.T, m *mesh) {
		resp := m.open(t, "/jobs/j?follow=false&type=log&level=info", map[string]string{"Last-Event-ID": "0"})
		for name, want := range map[string]string{
			"Content-Type": "text/event-stream", "X-Accel-Buffering": "no", "Cache-Control": "no-cache, no-transform",
		} {
			if got := resp.Header.Get(name); got != want {
				t.Errorf("%s is %q, want %q", name, got, want)
			}
		}
		body, err := io.ReadAll(resp.Body)
		if err != nil {
			t.Fatal(err)
		}
		blocks := strings.Split(strings.TrimSpace(string(body)), "\n\n")
		if blocks[0] != ":" || blocks[len(blocks)-1] != "event: end\ndata: {\"reason\":\"newest\"}" {
			t.Errorf("the stream begins with %q and ends with %q", blocks[0], blocks[len(blocks)-1])
		}
		var words []string
		for _, b := range blocks[1 : len(blocks)-1] {
			var e api.Event
			id, data, _ := strings.Cut(b, "\ndata: ")
			if json.Unmarshal([]byte(data), &e) != nil || !strings.HasPrefix(id, fmt.Sprintf("id: %d.", e.Seq)) {
				t.Errorf("block %q", b)
			}
			words = append(words, e.Message)
		}
		if want := []string{"a1/1", "a1/2", "a1/3"}; !slices.Equal(words, want) {
			t.Errorf("got %v, want %v", words, want)
		}

		resp = m.open(t, "/jobs/j?follow=false&type=log&after=0", map[string]string{"Accept": "application/x-ndjson"})
		n := 0
		scan := bufio.NewScanner(resp.Body)
		for scan.Scan() {
			if len(scan.Bytes()) == 0 {
				continue
			}
			var e api.Event
			if err := json.Unmarshal(scan.Bytes(), &e); err != nil || e.Level != api.LevelInfo {
				t.Errorf("line %q: %v", scan.Text(), err)
			}
			n++
		}
		if n != 3 || resp.Header.Get("Content-Type") != "application/x-ndjson" {
			t.Errorf("%d JSON lines of type %q", n, resp.Header.Get("Content-Type"))
		}
	})
}

func TestAStreamContinuesAfterTheLastEventID(t *testing.T) {
	inMesh(t, 20, func(t *testing.T, m *mesh) {
		// Disconnect after each event and continue from its number.
		var words []string
		after := "0"
		for len(words) < 20 {
			resp := m.open(t, "/jobs/j?type=log", map[string]string{"Last-Event-ID": after})
			scan := bufio.NewScanner(resp.Body)
			for scan.Scan() {
				if id, ok := strings.CutPrefix(scan.Text(), "id: "); ok {
					after = id
				}
				if data, ok := strings.CutPrefix(scan.Text(), "data: "); ok {
					var e api.Event
					if err := json.Unmarshal([]byte(data), &e); err != nil {
						t.Fatal(err)
					}
					words = append(words, e.Message)
					break
				}
			}
			resp.Body.Close()
		}
		for i, w := range words {
			if w != fmt.Sprintf("a1/%d", i+1) {
				t.Fatalf("event %d is %q", i+1, w)
			}
		}
	})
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

// If the event store was rebuilt, a client is told so and gets all events from the beginning.
// Otherwise it continues where it was.
func TestAReaderOfALostStreamIsReset(t *testing.T) {
	inMesh(t, 10, func(t *testing.T, m *mesh) {
		path := "/jobs/j?follow=false"
		id := lastID(t, m.whole(t, path, nil))
		got := m.whole(t, path, map[string]string{"Last-Event-ID": id})
		if strings.Contains(got, "data: {\"seq\"") || strings.Contains(got, "event: reset") {
			t.Errorf("the same stream from its end: %q", got)
		}
		// The log has lost lines, so it refuses later ones as a gap.
		if _, err := m.events.Append(t.Context(), job, "a9", 5, eventstest.Batch("a9", 5, 1)); err == nil {
			t.Fatal("no hole")
		}
		for name, id := range map[string]string{"of the old generation": id, "of no event": "9999"} {
			got := m.whole(t, path, map[string]string{"Last-Event-ID": id})
			if !strings.HasPrefix(got, ":\n\nevent: reset\ndata: {\"reason\":") || strings.Count(got, "a1/") != 10 ||
				!strings.Contains(got, "\nid: 1.") {
				t.Errorf("an id %s: %.400q", name, got)
			}
		}
		// A number without a generation is accepted if there is such an event.
		if got := m.whole(t, path+"&after=1", nil); strings.Contains(got, "event: reset") || strings.Contains(got, "\nid: 1.") {
			t.Errorf("a number alone: %.300q", got)
		}
		resp := m.open(t, path+"&after=9999", map[string]string{"Accept": "application/x-ndjson"})
		if resp.StatusCode != http.StatusGone {
			t.Errorf("JSON lines after an event that is not there: %s, want 410", resp.Status)
		}
	})
}

func TestStreamsAreCompressedOnRequest(t *testing.T) {
	inMesh(t, 200, func(t *testing.T, m *mesh) {
		base := "/jobs/j"
		plain := m.whole(t, base+"?follow=false", map[string]string{"Accept-Encoding": "identity"})
		packed := m.open(t, base+"?follow=false", map[string]string{"Accept-Encoding": "br, gzip;q=0.5"})
		if packed.Header.Get("Content-Encoding") != "gzip" {
			t.Fatalf("not compressed: %v", packed.Header)
		}
		zip, err := gzip.NewReader(packed.Body)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(zip); err != nil || string(got) != plain {
			t.Errorf("decompressed, it is another stream: %d bytes, %v; want %d", len(got), err, len(plain))
		}
		for query, want := range map[string]string{"": "", "?gzip=true": "gzip", "?follow=false&stage=": "gzip"} {
			resp := m.open(t, base+query, map[string]string{"Accept-Encoding": "gzip"})
			if got := resp.Header.Get("Content-Encoding"); got != want {
				t.Errorf("%q is compressed with %q, want %q", query, got, want)
			}
		}
		if resp := m.open(t, base+"?follow=false", map[string]string{"Accept-Encoding": "gzip;q=0"}); resp.Header.Get("Content-Encoding") != "" {
			t.Error("compressed for a reader that refuses it")
		}
		// A compressed stream is flushed after each event.
		live := m.open(t, base+"?gzip=true&after=200", map[string]string{"Accept-Encoding": "gzip"})
		if zip, err = gzip.NewReader(live.Body); err != nil {
			t.Fatal(err)
		}
		m.append(t, 201, 1)
		buf, got := make([]byte, 4096), ""
		for !strings.Contains(got, "a1/201") {
			n, err := zip.Read(buf)
			if err != nil {
				t.Fatalf("%v after %q", err, got)
			}
			got += string(buf[:n])
		}
	})
}

// Missing events are reported regardless of the filters.
func TestGapsAreReportedWithEveryFilter(t *testing.T) {
	inMesh(t, 3, func(t *testing.T, m *mesh) {
		if _, err := m.events.Append(t.Context(), job, "a1", 4, []api.Event{eventstest.GapEvent(4, 90)}); err != nil {
			t.Fatal(err)
		}
		got := m.whole(t, "/jobs/j?follow=false&level=error&stage=none", nil)
		if !strings.Contains(got, `"gap":{"from":4,"to":90,"why":"test"}`) || strings.Contains(got, "a1/3") {
			t.Errorf("filtered: %q", got)
		}
	})
}

func TestHowAStreamEnds(t *testing.T) {
	cancel := func(m *mesh) { m.state.Must(state.CancelJob{JobID: job, At: time.Now()}) }
	for name, c := range map[string]struct {
		end   func(*testing.T, *mesh)
		after time.Duration
		last  string
	}{
		"all events are there": {func(t *testing.T, m *mesh) {
			cancel(m)
			changes := eventstest.Batch(events.SourceState, 1, int(m.state.Store.LastTransition(job)))
			if _, err := m.events.Append(t.Context(), job, events.SourceState, 1, changes); err != nil {
				t.Error(err)
			}
		}, 300 * time.Millisecond, `{"reason":"finished"}`},
		"some never arrive": {func(t *testing.T, m *mesh) { cancel(m); m.append(t, 2, 1) }, 30 * time.Second, `{"reason":"incomplete"}`},
		"the access ends":   {func(t *testing.T, m *mesh) { m.revoked.Store(true); m.append(t, 2, 1) }, 0, ":"},
	} {
		inMesh(t, 1, func(t *testing.T, m *mesh) {
			const idle = 3*heartbeat + time.Second
			began := time.Now()
			time.AfterFunc(idle, func() { c.end(t, m) })
			got := m.whole(t, "/jobs/j", nil)
			if took := time.Since(began) - idle; took < c.after || took > c.after+time.Second || !strings.HasSuffix(got, c.last+"\n\n") {
				t.Errorf("%s: ended after %v with %q", name, took, got)
			}
			if !strings.Contains(got, "}\n\n:\n\n:\n\n:\n\n") {
				t.Errorf("%s: no heartbeats while the stream was idle: %q", name, got)
			}
		})
	}
}
