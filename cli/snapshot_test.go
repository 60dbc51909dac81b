package cli_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/snapshot"
)

func emptySnapshot(t *testing.T) string {
	t.Helper()
	var b strings.Builder
	w, err := snapshot.NewWriter(&b, snapshot.Header{Index: 7, Server: "s1", NotIncluded: []string{"objects"}})
	if err != nil || w.Close() != nil {
		t.Fatal("cannot write a snapshot: ", err)
	}
	return b.String()
}

// savingMesh returns a mesh whose snapshot has these bytes.
func savingMesh(saved string) *fakeMesh {
	return &fakeMesh{own: routes{
		"GET /api/v1/snapshot": strings.NewReader(saved),
		"POST /api/v1/snapshot/restore": api.RestorePreview{Tokens: []api.Token{{ID: "q7f3k2m5x4ab", Name: "anna", Role: api.RoleUser}},
			Nodes: 2},
	}}
}

// A restore names the people who get access again, and asks.
func TestARestoreAsksBeforeTokensBecomeValidAgain(t *testing.T) {
	path := file(t, "monday.snapshot", emptySnapshot(t))
	for _, c := range []struct {
		answer   string
		args     []string
		restored bool
	}{{"", nil, false}, {"n\n", nil, false}, {"y\n", nil, true}, {"", []string{"--yes"}, true}} {
		r := cmdline{t: t, mesh: savingMesh(emptySnapshot(t)), stdin: strings.NewReader(c.answer)}.run(
			append([]string{"snapshot", "restore", path}, c.args...)...)
		if restored := strings.Contains(r.out, "Restored"); restored != c.restored || restored != (r.code == 0) {
			t.Errorf("answer %q, %v: exit code %d\n%s%s", c.answer, c.args, r.code, r.out, r.err)
		}
		if asked := strings.Contains(r.err, "anna") && strings.Contains(r.err, "2 nodes"); asked != (c.args == nil) {
			t.Errorf("answer %q, %v: asked %v:\n%s", c.answer, c.args, asked, r.err)
		}
	}
}

// A snapshot contains the cluster's keys, so only its owner can read it, even if it
// replaces a file that everybody could read.
func TestOnlyItsOwnerCanReadASnapshot(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "monday.snapshot")
	if err := os.WriteFile(path, []byte("old"), 0o644); err != nil {
		t.Fatal(err)
	}
	if r := (cmdline{t: t, mesh: savingMesh(emptySnapshot(t))}).run("snapshot", "save", path); r.code == 0 {
		t.Error("a file was overwritten without --force")
	}
	if r := (cmdline{t: t, mesh: savingMesh(emptySnapshot(t)[:20])}).run("snapshot", "save", path, "--force"); r.code == 0 {
		t.Error("half a snapshot was saved")
	}
	if data, _ := os.ReadFile(path); string(data) != "old" {
		t.Error("half a snapshot has taken the file's place")
	}
	r := cmdline{t: t, mesh: savingMesh(emptySnapshot(t))}.run("snapshot", "save", path, "--force")
	if r.code != 0 {
		t.Fatal(r.err)
	}
	info, err := os.Stat(path)
	if err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("mode %v, %v; want 0600", info.Mode(), err)
	}
	if left, _ := filepath.Glob(filepath.Join(dir, ".snapshot-*")); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
	help := cmdline{t: t, mesh: demoMesh()}.run("snapshot", "--help").out
	if !strings.Contains(help, "Keep snapshots secret") || !strings.Contains(help, "private key") {
		t.Errorf("the help does not say that snapshots are secret:\n%s", help)
	}
}
