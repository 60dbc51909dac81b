package cli_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// Downloads once stayed on the machine for ever.
func TestOldDownloadsAreRemoved(t *testing.T) {
	cache := t.TempDir()
	put := func(path string, age time.Duration) string {
		path = filepath.Join(cache, path)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, make([]byte, 1000), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, p := range []string{path, filepath.Dir(path)} {
			if err := os.Chtimes(p, noon.Add(-age), noon.Add(-age)); err != nil {
				t.Fatal(err)
			}
		}
		return path
	}
	used := put("models/0123/model.safetensors", time.Hour)
	old := []string{put("models/4567/model.safetensors", 50*time.Hour),
		put("jobs/"+jobID+"-89ab/adapter.safetensors", 30*time.Hour), put("hub/org--name/model.safetensors.part", 25*time.Hour)}
	for _, c := range []struct {
		args []string
		want string
		left bool
	}{{[]string{"--dry-run"}, "org/name", true}, {nil, "Removed 3 files, 3.0 kB freed.", false}, {nil, "Nothing to remove.", false}} {
		r := (cmdline{t: t}).run(append([]string{"gc", "--local", "--cache-dir", cache}, c.args...)...)
		if r.code != 0 || !strings.Contains(r.out, c.want) {
			t.Errorf("%v: exit code %d, no %q in\n%s%s", c.args, r.code, c.want, r.out, r.err)
		}
		for _, path := range old {
			if _, err := os.Stat(path); (err == nil) != c.left {
				t.Errorf("%v: %s: %v", c.args, path, err)
			}
		}
	}
	if _, err := os.Stat(used); err != nil {
		t.Error(err)
	}
}
