package main

import (
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/cli/app"
)

func TestDevSavesALoginAndKeepsItsFolderToItself(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	m := startMesh(t)
	if !strings.Contains(m.said, "login     saved in") || strings.Contains(m.said, "--server") {
		t.Errorf("dev says:\n%s", m.said)
	}
	if r := line(t.Context(), "node", "list"); r.code != 0 {
		t.Errorf("with the saved login: exit code %d, %s", r.code, r.err)
	}
	r := line(t.Context(), "dev", "--data-dir", m.dir, "--http-addr", "127.0.0.1:0", "--raft-addr", "127.0.0.1:0")
	if r.code != app.ExitUsage || !strings.Contains(r.err, "another server runs in the folder") || !strings.Contains(r.err, "--data-dir") {
		t.Errorf("a second mesh in the folder: exit code %d, %s", r.code, r.err)
	}
}

func TestDevKeepsAnotherLoginAndSaysHowToUseEachMesh(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	path, err := app.ContextPath(nil)
	if err == nil {
		err = app.SaveContext(path, app.Context{Server: "https://lab:7700", Token: "lab"})
	}
	if err != nil {
		t.Fatal(err)
	}
	m := startMesh(t)
	for _, want := range []string{"saved in " + path, "still use https://lab:7700", "job submit --server " + m.url} {
		if !strings.Contains(m.said, want) {
			t.Errorf("dev does not say %q:\n%s", want, m.said)
		}
	}
}
