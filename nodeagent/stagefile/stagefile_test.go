//go:build linux || darwin

package stagefile_test

import (
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/nodeagent/stagefile"
)

// The stage keeps replacing a file and a folder with FIFOs, so that it hits the moment between a look
// at the name and the open.
func TestASwappedFileNeverBlocksItsReader(t *testing.T) {
	dir := t.TempDir()
	at := func(name string) string { return filepath.Join(dir, name) }
	for _, err := range []error{os.WriteFile(at("file"), nil, 0o600), os.Mkdir(at("folder"), 0o700), syscall.Mkfifo(at("fifo"), 0o600)} {
		if err != nil {
			t.Fatal(err)
		}
	}
	root, err := stagefile.OpenFolder(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer root.Close()
	if _, err := stagefile.OpenFolder(at("fifo")); err == nil {
		t.Error("a FIFO was opened as a folder")
	}
	var swapping sync.WaitGroup
	t.Cleanup(swapping.Wait)
	swapping.Go(func() {
		for t.Context().Err() == nil {
			for _, name := range []string{"file", "fifo", "folder", "fifo"} {
				_ = os.Rename(at(name), at("x"))
				_ = os.Rename(at("x"), at(name))
			}
		}
	})
	done := make(chan struct{})
	go func() {
		defer close(done)
		for range 5000 {
			_, _ = (&stagefile.Listing{Root: root}).Add(t.Context(), "x")
			_, _ = stagefile.ReadFile(at("x"))
		}
	}()
	select {
	case <-done:
	case <-time.After(20 * time.Second):
		t.Fatal("the reader is blocked")
	}
}
