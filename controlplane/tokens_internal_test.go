package controlplane

import (
	"path/filepath"
	"testing"

	"github.com/tunemesh/tunemesh/internal/atomicfile/powercut"
)

// A server that forgets its promise or its id could split the cluster.
func TestPrivateFilesSurviveAPowerCut(t *testing.T) {
	disk := powercut.NewDisk(t)
	path := filepath.Join(disk.Dir, "promise")
	if err := writePrivate(path, "first"); err != nil {
		t.Fatal(err)
	}
	if err := writePrivate(path, "second"); err != nil {
		t.Fatal(err)
	}
	disk.Cut()
	if got, err := readPrivate(path); err != nil || got != "second" {
		t.Errorf("after the power cut the file has %q, %v", got, err)
	}
}
