package upgrade

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/internal/release"
)

// An upgrade was killed after it had replaced the program, and before the services had restarted.
func TestAnInterruptedUpgradeIsFinished(t *testing.T) {
	for name, c := range map[string]struct{ restart, want string }{
		"the new version starts": {"touch restarted", "new"},
		"it does not start":      {"touch restarted; grep -q old tunemesh", "old"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			for path, text := range map[string]string{"tunemesh": "new", "tunemesh.old": "old"} {
				if err := os.WriteFile(path, []byte(text), 0o700); err != nil {
					t.Fatal(err)
				}
			}
			var out strings.Builder
			u := upgrade{Installation: release.Installation{Program: "tunemesh", Services: release.Services{Command: c.restart}, Out: &out}}
			if err := u.finish(t.Context()); (err == nil) != (c.want == "new") || err != nil && !errors.Is(err, release.ErrRolledBack) {
				t.Errorf("%v, %s", err, &out)
			}
			if got, err := os.ReadFile("tunemesh"); err != nil || string(got) != c.want {
				t.Errorf("the program is %q, %v", got, err)
			}
			if files, _ := filepath.Glob("*"); strings.Join(files, " ") != "restarted tunemesh" {
				t.Errorf("files: %v", files)
			}
			if err := os.Remove("restarted"); err != nil {
				t.Fatal(err)
			}
			if err := u.finish(t.Context()); err != nil {
				t.Error(err)
			}
			if _, err := os.Stat("restarted"); err == nil {
				t.Error("a finished upgrade restarts the services again")
			}
		})
	}
}
