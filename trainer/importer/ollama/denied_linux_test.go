package ollama_test

import (
	"context"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/tunemesh/tunemesh/trainer/importer/ollama"
)

// A store without read permission does not prevent finding a model in another store. If no
// other store has the model, the error names the store and what to do.
func TestAStoreWithoutReadPermission(t *testing.T) {
	const path = "registry.ollama.ai/library/m/latest"
	open := store(t, path, layers{"model": "x"})
	if err := os.Chmod(filepath.Dir(open), 0o755); err != nil { // the testing package creates it for its own user only
		t.Fatal(err)
	}
	for _, part := range []string{"manifests", "blobs"} {
		closed := store(t, path, layers{"model": "x"})
		if err := os.Chmod(filepath.Join(closed, part), 0); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = os.Chmod(filepath.Join(closed, part), 0o755) })
		asOther(func() {
			_, err := ollama.Find(context.Background(), []string{closed}, "ollama:m")
			if err == nil || !strings.Contains(err.Error(), "no permission to read Ollama's models in "+closed) ||
				!strings.Contains(err.Error(), "usermod -aG ollama") {
				t.Errorf("%s: %v", part, err)
			}
			if part == "blobs" { // the manifest was found, so no other store is searched
				return
			}
			if _, err := ollama.Find(context.Background(), []string{closed, open}, "ollama:m"); err != nil {
				t.Error(err)
			}
		})
	}
}

// asOther calls f as a user for whom file permissions apply, because root can read everything.
// Only one thread changes its user, and that thread ends with its goroutine.
func asOther(f func()) {
	if os.Geteuid() != 0 {
		f()
		return
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread()
		_ = syscall.Setfsuid(65534)
		f()
	}()
	<-done
}
