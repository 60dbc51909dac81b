package rules

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// onlyIn lists code that parses people's files, or lets a server do so, and the only files of the server,
// the agent and the command line that may contain it.
var onlyIn = map[string][]string{
	`\bassistant\.(Detect|OfPreview)\b`:            {"controlplane/reader/work.go"},
	`\bplan\.(ParseShape|ParseAdapter|Continue)\b`: {"controlplane/reader/work.go"},
	`\breader\.Unprotected\b`:                      {"controlplane/rest/server.go"},
	`\bpreviewForAPI\b`:                            {"cmd/tunemesh/child.go"},
	`\bbuiltin\.Preview\b`:                         {"cmd/tunemesh/child.go"},
	`\bc\.Reader = reader\.New\(`:                  {"cli/service/server.go"},
	// The API only copies, hashes and serves stored files. Whoever fetches one elsewhere may be about to parse it.
	`\.Objects\.(Get|Open)\(`: {"controlplane/inspect/inspect.go", "controlplane/uploads/proofs.go", "controlplane/rest/jobfiles.go"},
}

func TestAServerParsesNoFilesItself(t *testing.T) {
	found := map[string][]string{}
	for _, p := range packages(t) {
		service := within(p.ImportPath, "controlplane") || within(p.ImportPath, "nodeagent")
		if !service && !within(p.ImportPath, "cmd") && p.ImportPath != "cli/service" {
			continue
		}
		for _, imported := range p.Imports {
			if target := strings.TrimPrefix(imported, module); service && within(target, "trainer") && target != "trainer/plan" {
				t.Errorf("%s imports %s: read files through controlplane/reader", p.ImportPath, target)
			}
		}
		for _, name := range p.GoFiles {
			text, err := os.ReadFile(filepath.Join("../..", p.ImportPath, name))
			if err != nil {
				t.Fatal(err)
			}
			for pattern := range onlyIn {
				if regexp.MustCompile(pattern).Match(text) {
					found[pattern] = append(found[pattern], p.ImportPath+"/"+name)
				}
			}
		}
	}
	for pattern, want := range onlyIn {
		if got := found[pattern]; !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
			t.Errorf("%s is in %v, want it in %v: read files through controlplane/reader", pattern, got, want)
		}
	}
}
