package nodeagent

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// What stages may read must never contain the agent's data, the user's home or the logins, even if
// the administrator allows a folder around them, or a PATH names one.
func TestWhatStagesMayReadLeavesOutPrivateFolders(t *testing.T) {
	top, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	folder := func(name string) string {
		dir := filepath.Join(top, filepath.FromSlash(name))
		if err := os.MkdirAll(dir, 0o755); err != nil {
			t.Fatal(err)
		}
		return dir
	}
	home, conda, cargo := folder("home/anna"), folder("home/anna/conda"), folder("home/anna/.cargo")
	folder("home/anna/conda/lib")
	folder("home/anna/.local/lib")
	t.Setenv("HOME", home)
	t.Setenv("PATH", folder("home/anna/conda/bin")+":"+folder("home/anna/.cargo/bin")+
		":"+folder("home/anna/.local/bin")+":"+home+":/usr/bin:relative:")
	c := Config{Dir: folder("data/mesh/agent"),
		Private: []string{folder("data/mesh"), filepath.Join(home, ".config", "missing")}, StageRead: []string{folder("data")}}
	sets := folder("data/sets")
	if _, err := (Config{Dir: c.Dir, StageWrite: []string{filepath.Dir(c.Dir)}}).withDefaults(); err == nil {
		t.Error("stages may change a folder that contains the agent's")
	}
	list := c.readable(1)
	for _, want := range []string{conda, filepath.Join(cargo, "bin"), filepath.Join(home, ".local", "bin"), sets, "/usr", "/etc"} {
		if !slices.Contains(list, want) {
			t.Errorf("%s is missing in %v", want, list)
		}
	}
	for _, private := range []string{home, c.Dir, filepath.Join(top, "data", "mesh"), cargo, filepath.Join(home, ".local", "share")} {
		for _, path := range list {
			if within(private, path) {
				t.Errorf("%s gives access to %s", path, private)
			}
		}
	}
}
