package atomicfile_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/tunemesh/tunemesh/internal/atomicfile"
	"github.com/tunemesh/tunemesh/internal/atomicfile/powercut"
)

func TestFilesSurviveAPowerCut(t *testing.T) {
	tests := []struct {
		name string
		// write writes "new" to path, next to which "old" exists already.
		write func(path string) error
		want  string
	}{
		{"new file", func(path string) error {
			return atomicfile.WriteFile(path, []byte("new"), 0o600)
		}, "new"},
		{"replaced file", func(path string) error {
			if err := atomicfile.WriteFile(path, []byte("old"), 0o600); err != nil {
				return err
			}
			return atomicfile.WriteFile(path, []byte("new"), 0o600)
		}, "new"},
		{"uncommitted file", func(path string) error {
			if err := atomicfile.WriteFile(path, []byte("old"), 0o600); err != nil {
				return err
			}
			f, err := atomicfile.Create(path, 0o600)
			if err != nil {
				return err
			}
			defer f.Abort()
			_, err = f.Write([]byte("new"))
			return err
		}, "old"},
		// The control: without a sync the file must be lost, or this test proves nothing.
		{"os.WriteFile and os.Rename", func(path string) error {
			if err := os.WriteFile(path+".tmp", []byte("new"), 0o600); err != nil {
				return err
			}
			return os.Rename(path+".tmp", path)
		}, ""},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			disk := powercut.NewDisk(t)
			path := filepath.Join(disk.Dir, "x")
			if err := tt.write(path); err != nil {
				t.Fatal(err)
			}
			disk.Cut()
			got, err := os.ReadFile(path)
			if err != nil && !os.IsNotExist(err) {
				t.Fatal(err)
			}
			if string(got) != tt.want {
				t.Errorf("after the power cut the file has %q, want %q", got, tt.want)
			}
		})
	}
}
