package hub_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tunemesh/tunemesh/test/memnet"
	"github.com/tunemesh/tunemesh/trainer/importer/hub"
)

// stallTest runs a test in simulated time, with a hub in memory.
func stallTest(t *testing.T, test func(*testing.T, *server)) {
	s := newServer(t)
	synctest.Test(t, func(t *testing.T) {
		s.URL, s.cdn.URL = memnet.Serve(t, http.HandlerFunc(s.serve)), memnet.Serve(t, http.HandlerFunc(s.fromCDN))
		test(t, s)
	})
}

// fetchStalling downloads from a server that stalls: for the first times requests it sends only
// chunk bytes of the weights and keeps the connection open.
func fetchStalling(t *testing.T, s *server, dir string, chunk, times int, ranges bool) (hub.Fetched, error) {
	t.Helper()
	data := s.files["model.safetensors"]
	s.intercept = func(w http.ResponseWriter, r *http.Request, n int) bool {
		if r.URL.Path != "/model.safetensors" || n > times {
			return false
		}
		from := 0
		if _, err := fmt.Sscanf(r.Header.Get("Range"), "bytes=%d-", &from); err == nil && ranges {
			w.Header().Set("Content-Range", fmt.Sprintf("bytes %d-%d/%d", from, len(data)-1, len(data)))
			w.WriteHeader(http.StatusPartialContent)
		} else {
			from = 0
		}
		until := min(from+chunk, len(data))
		_, _ = w.Write(data[from:until])
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
		return true
	}
	c := client(t, hub.Config{Endpoint: s.URL, Client: &http.Client{Transport: memnet.Transport(t)},
		Sleep: func(ctx context.Context, _ time.Duration) error { return ctx.Err() }})
	src, err := hub.Parse("hf:org/model")
	if err != nil {
		t.Fatal(err)
	}
	return c.Fetch(context.Background(), src, dir, hub.Hooks{})
}

// If the hub sends nothing for a minute, the client requests the missing bytes again.
func TestAStalledDownloadIsContinued(t *testing.T) { stallTest(t, continuesAfterStalls) }

func continuesAfterStalls(t *testing.T, s *server) {
	began := time.Now()
	got, err := fetchStalling(t, s, t.TempDir(), 30_000, 8, true)
	if err != nil {
		t.Fatal(err)
	}
	s.check(got, needed...)
	if waited := time.Since(began); waited != 8*time.Minute {
		t.Errorf("waited %v", waited)
	}
	for _, want := range []string{"GET /model.safetensors bytes=30000-", "GET /model.safetensors bytes=240000-"} {
		if !slices.Contains(s.requests, want) {
			t.Errorf("requests %q, want one with %q", s.requests, want)
		}
	}
}

// If the hub keeps stalling, the download fails with a hint and keeps the partial file.
func TestAHubThatKeepsStallingIsAnError(t *testing.T) {
	for _, ranges := range []bool{true, false} {
		stallTest(t, func(t *testing.T, s *server) {
			dir := t.TempDir()
			chunk := 1_000
			if ranges {
				chunk = 0 // an earlier call has downloaded 1,000 bytes
				folder := filepath.Join(dir, "org--model", head)
				if err := os.MkdirAll(folder, 0o755); err != nil {
					t.Fatal(err)
				}
				if err := os.WriteFile(filepath.Join(folder, "model.safetensors.part"), s.files["model.safetensors"][:1_000], 0o644); err != nil {
					t.Fatal(err)
				}
			}
			_, err := fetchStalling(t, s, dir, chunk, 1_000, ranges)
			var unavailable *hub.UnavailableError
			if !errors.As(err, &unavailable) {
				t.Fatalf("ranges %v: %v", ranges, err)
			}
			for _, want := range []string{"hf:org/model@main", "model.safetensors: the hub has sent nothing for 1m0s after 1000 of 300000 bytes",
				"tries)", "try again later", "will continue where it stopped"} {
				if !strings.Contains(err.Error(), want) {
					t.Errorf("ranges %v: %v, want %q", ranges, err, want)
				}
			}
			st, err := os.Stat(filepath.Join(dir, "org--model", head, "model.safetensors.part"))
			if err != nil || st.Size() != 1_000 {
				t.Errorf("ranges %v: %v, %v", ranges, st, err)
			}
		})
	}
}

// The same limit applies to the time until a response starts.
func TestAHubThatNeverResponds(t *testing.T) { stallTest(t, givesUpWithoutResponse) }

func givesUpWithoutResponse(t *testing.T, s *server) {
	s.intercept = func(_ http.ResponseWriter, r *http.Request, _ int) bool { <-r.Context().Done(); return true }
	c := client(t, hub.Config{Endpoint: s.URL, Client: &http.Client{Transport: memnet.Transport(t)}, Tries: 2,
		Sleep: func(ctx context.Context, _ time.Duration) error { return ctx.Err() }})
	src, err := hub.Parse("hf:org/model")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Fetch(context.Background(), src, t.TempDir(), hub.Hooks{}); err == nil ||
		!strings.Contains(err.Error(), "sent nothing for 1m0s (after 2 tries)") {
		t.Errorf("%v", err)
	}
}
