// Package s3test starts the real embedded object store for tests. It builds the store as a
// program of its own, once, and without the race detector.
package s3test

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/tunemesh/tunemesh/controlplane/artifacts"
)

// Main is for TestMain. It runs the tests, stops the shared store and returns the tests'
// exit code.
func Main(m *testing.M) int {
	defer shared.close()
	return m.Run()
}

// once is the store that the tests of a binary share. Starting one takes a second under the
// race detector.
type once struct {
	sync.Mutex
	dir      string
	embedded *artifacts.Embedded
}

var shared once

func (o *once) start() (e *artifacts.Embedded, err error) {
	o.Lock()
	defer o.Unlock()
	if o.embedded != nil {
		return o.embedded, nil
	}
	if o.dir, err = os.MkdirTemp("", "s3test-"); err != nil {
		return nil, err
	}
	o.embedded, err = start(o.dir)
	return o.embedded, err
}

func (o *once) close() {
	o.Lock()
	defer o.Unlock()
	if o.embedded != nil {
		_ = o.embedded.Close()
	}
	if o.dir != "" {
		_ = os.RemoveAll(o.dir)
	}
}

// Shared returns a store that all tests of the binary share. It may contain objects of earlier
// tests. Main stops it.
func Shared(t testing.TB) (*artifacts.Store, *artifacts.Embedded) {
	t.Helper()
	e, err := shared.start()
	if err != nil {
		t.Fatalf("start embedded store: %v", err)
	}
	return open(t, e), e
}

// Start starts a store in its own temporary folder and stops it when the test ends.
func Start(t testing.TB) (*artifacts.Store, *artifacts.Embedded) {
	t.Helper()
	return StartIn(t, t.TempDir())
}

// StartIn is Start in a given folder.
func StartIn(t testing.TB, dir string) (*artifacts.Store, *artifacts.Embedded) {
	t.Helper()
	e, err := start(dir)
	if err != nil {
		t.Fatalf("start embedded store: %v", err)
	}
	t.Cleanup(func() { _ = e.Close() })
	return open(t, e), e
}

func start(dir string) (*artifacts.Embedded, error) {
	keys := filepath.Join(dir, "identity.json")
	if _, err := os.Stat(keys); err != nil && os.Getenv(otherStore) == "garage" { // it accepts only keys of this form
		text := fmt.Sprintf(`{"access_key": "GK%024x", "secret_key": "%064x"}`, rand.Uint64(), rand.Uint64())
		if err := os.WriteFile(keys, []byte(text), 0o600); err != nil {
			return nil, err
		}
	}
	return artifacts.StartEmbedded(context.Background(),
		artifacts.EmbeddedConfig{Dir: dir, Command: Command(), Log: slog.New(slog.DiscardHandler)})
}

func open(t testing.TB, e *artifacts.Embedded) *artifacts.Store {
	t.Helper()
	s, err := artifacts.Open(context.Background(), e.Config())
	if err != nil {
		t.Fatalf("open store: %v", err)
	}
	t.Cleanup(s.Close)
	return s
}
