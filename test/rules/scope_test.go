package rules

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// seesWhole lists the files of the API that may read the state of all workspaces, and why. All others
// must use s.view(ctx), which has only what the caller may see.
var seesWhole = map[string]string{
	"access.go":      "watches jobs",
	"audit.go":       "the audit log is for admins of the mesh",
	"connections.go": "finds the token whose connections it counts",
	"deletions.go":   "waits for a deletion that the view has",
	"leader.go":      "reads the index of the state",
	"login.go":       "shows the public keys of the mesh",
	"ratelimits.go":  "finds the token whose requests it counts",
	"server.go":      "creates the server",
	"snapshot.go":    "only for admins of the mesh",
}

var whole = regexp.MustCompile(`\.whole\b|\.(Config|accounts)\.(Store|Raft)\b`)

func TestHandlersReadOnlyWhatTheirCallerMaySee(t *testing.T) {
	files, err := filepath.Glob("../../controlplane/rest/*.go")
	if err != nil || len(files) < 50 {
		t.Fatalf("%d files, %v", len(files), err)
	}
	for _, file := range files {
		name := filepath.Base(file)
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		switch uses, allowed := whole.Match(text), seesWhole[name] != ""; {
		case uses && !allowed:
			t.Errorf("controlplane/rest/%s reads the state of all workspaces: use s.view(ctx), or say in test/rules/scope_test.go why it must", name)
		case !uses && allowed:
			t.Errorf("controlplane/rest/%s no longer reads the state of all workspaces: remove it from test/rules/scope_test.go", name)
		}
	}
}
