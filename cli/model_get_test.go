package cli_test

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/app"
)

// A model appears when it is complete. An interrupted download continues with the missing files.
func TestAModelIsDownloaded(t *testing.T) {
	m, dir := demoMesh(), filepath.Join(t.TempDir(), "sub", "mini")
	m.objects = map[string][]api.Artifact{"files of tunemesh-mini": stored(m, "config.json", "model.safetensors")}
	l := cmdline{t: t, mesh: m}
	m.full = "model.safetensors"
	if r := l.run("model", "get", "tune", dir); r.code != app.ExitInternal || !strings.Contains(r.err, "the disk is full") {
		t.Fatalf("exit code %d, %s", r.code, r.err)
	}
	if _, err := os.Stat(dir); err == nil {
		t.Error("there is an incomplete folder")
	}
	m.full = ""
	delete(m.bytes, "config.json") // must not be downloaded again
	for range 2 {
		r := l.run("model", "get", "tune", dir)
		if r.code != 0 || r.out != dir+"  28 B in 2 files\n" || tree(t, filepath.Dir(dir)) != "mini/config.json mini/model.safetensors" {
			t.Fatalf("exit code %d, %s, %q, files %s", r.code, r.err, r.out, tree(t, filepath.Dir(dir)))
		}
	}
	if data, err := os.ReadFile(filepath.Join(dir, "model.safetensors")); err != nil || string(data) != "model.safetensors" {
		t.Errorf("%q, %v", data, err)
	}
	if r := l.run("model", "get", "tune", folder(t, "mine")); r.code != app.ExitUsage ||
		!strings.Contains(r.err, "already exists and has other files") {
		t.Errorf("into another folder: exit code %d, %s", r.code, r.err)
	}
	if r := l.run("model", "get", "none"); r.code != app.ExitRefused || !strings.Contains(r.err, "there is no model \"none\"") {
		t.Errorf("an unknown model: exit code %d, %s", r.code, r.err)
	}
}

// The name of a file cannot lead outside the folder.
func TestAModelStaysInItsFolder(t *testing.T) {
	m, dir := demoMesh(), t.TempDir()
	m.objects = map[string][]api.Artifact{"files of tunemesh-mini": stored(m, "../config.json")}
	if r := (cmdline{t: t, mesh: m}).run("model", "get", "tune", filepath.Join(dir, "mini")); r.code != app.ExitRefused || tree(t, dir) != "" {
		t.Errorf("exit code %d, %s, files %s", r.code, r.err, tree(t, dir))
	}
}

// Two commands that downloaded the same model once broke each other: one renamed the folder that the other wrote to.
func TestTwoCommandsDownloadTheSameModel(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "mini")
	slow, fast := demoMesh(), demoMesh()
	for _, m := range []*fakeMesh{slow, fast} {
		m.objects = map[string][]api.Artifact{"files of tunemesh-mini": stored(m, "config.json", "model.safetensors", "tokenizer.json")}
	}
	get := func(m *fakeMesh) {
		if r := (cmdline{t: t, mesh: m}).run("model", "get", "tune", dir); r.code != 0 {
			t.Errorf("exit code %d, %s", r.code, r.err)
		}
	}
	slow.own = routes{"GET /store": func(r *http.Request) any {
		if r.FormValue("name") == "model.safetensors" {
			get(fast)
		}
		return strings.NewReader(r.FormValue("name"))
	}}
	get(slow)
	if got := tree(t, filepath.Dir(dir)); got != "mini/config.json mini/model.safetensors mini/tokenizer.json" {
		t.Errorf("files: %s", got)
	}
}
