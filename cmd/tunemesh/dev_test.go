package main

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/cli/app"
)

func TestDevKeepsALoginAndSaysHowToUseEachMesh(t *testing.T) {
	path := filepath.Join(t.TempDir(), "context.json")
	dev := app.Context{Server: "http://127.0.0.1:7700", Token: "dev"}
	for _, step := range []struct{ flag, says string }{{"", "saved in " + path}, {" --server http://127.0.0.1:7700", "still use https://lab:7700"}} {
		var out strings.Builder
		flag, err := saveLogin(&out, path, dev)
		if err != nil || flag != step.flag || !strings.Contains(out.String(), step.says) {
			t.Errorf("got the flag %q, %v, and\n%s\nwant %q and %q", flag, err, out.String(), step.flag, step.says)
		}
		if err := app.SaveContext(path, app.Context{Server: "https://lab:7700", Token: "lab"}); err != nil {
			t.Fatal(err)
		}
	}
}
