package atomicfile_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/tunemesh/tunemesh/internal/atomicfile"
)

func TestTheNewContentAppearsOnlyWithCommit(t *testing.T) {
	path := filepath.Join(t.TempDir(), "x")
	if err := os.WriteFile(path, []byte("old"), 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := atomicfile.Create(path, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.Write([]byte("new")); err != nil {
		t.Fatal(err)
	}
	if got, _ := os.ReadFile(path); string(got) != "old" {
		t.Fatalf("before Commit: %q", got)
	}
	if err := f.Commit(); err != nil {
		t.Fatal(err)
	}
	f.Abort()
	if got, _ := os.ReadFile(path); string(got) != "new" {
		t.Fatalf("after Commit: %q", got)
	}
	if _, err := f.Write(nil); !errors.Is(err, os.ErrClosed) {
		t.Errorf("Write after Commit: %v", err)
	}
}

func TestAbortLeavesNoFile(t *testing.T) {
	dir := t.TempDir()
	f, err := atomicfile.Create(filepath.Join(dir, "x"), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	f.Abort()
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("Abort left the files %v (%v)", left, err)
	}
	if err := f.Commit(); !errors.Is(err, os.ErrClosed) {
		t.Errorf("Commit after Abort: %v", err)
	}
}

func TestARecordSurvivesASecondCreationAndAValueThatIsNotJSON(t *testing.T) {
	path := filepath.Join(t.TempDir(), "record")
	if err := atomicfile.CreateRecord(path, 1); err != nil {
		t.Fatal(err)
	}
	if err := atomicfile.CreateRecord(path, 2); !errors.Is(err, os.ErrExist) {
		t.Errorf("second creation: %v", err)
	}
	if atomicfile.WriteJSON(path, func() {}) == nil {
		t.Error("a function was written as JSON")
	}
	if data, err := os.ReadFile(path); string(data) != "1\n" {
		t.Errorf("got %q, %v", data, err)
	}
}
