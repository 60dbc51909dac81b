package rules

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	namedTest   = regexp.MustCompile(`\b(?:Test|Fuzz|Benchmark)[A-Z][A-Za-z0-9_]*`)
	definedTest = regexp.MustCompile(`(?m)^func ((?:Test|Fuzz|Benchmark)[A-Z][A-Za-z0-9_]*)\(`)
	// A file or a function in the text: `scheduler/plan.go`, `Plan()`.
	namedCode = regexp.MustCompile("`(?:([a-z0-9_/]+/[a-z0-9_]+\\.go)|([A-Za-z0-9_]+)\\(\\))`")
)

// files returns the repository's files with this suffix, by their path from its root.
func files(t *testing.T, suffix string) map[string]string {
	t.Helper()
	found := map[string]string{}
	root := os.DirFS("../..")
	err := fs.WalkDir(root, ".", func(path string, d fs.DirEntry, err error) error {
		name := d.Name()
		switch {
		case err != nil:
			return err
		case d.IsDir() && (name == "node_modules" || name == "bin" || strings.HasPrefix(name, ".") && name != "."):
			return fs.SkipDir
		case !d.IsDir() && strings.HasSuffix(name, suffix):
			data, err := fs.ReadFile(root, path)
			found[path] = string(data)
			return err
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

func TestEveryTestNamedInADocumentExists(t *testing.T) {
	defined := map[string]bool{}
	for _, text := range files(t, "_test.go") {
		for _, m := range definedTest.FindAllStringSubmatch(text, -1) {
			defined[m[1]] = true
		}
	}
	for path, text := range files(t, ".md") {
		for _, test := range namedTest.FindAllString(text, -1) {
			if !defined[test] {
				t.Errorf("%s names %s, which does not exist", path, test)
			}
		}
	}
}

// Documents that lead through the code name files and functions. A function belongs to the
// file named last before it.
func TestEveryFileAndFunctionNamedInAGuideExists(t *testing.T) {
	for _, guide := range []string{"docs/tour.md", "docs/architecture.md", "CONTRIBUTING.md"} {
		text, err := os.ReadFile(filepath.Join("../..", guide))
		if err != nil {
			t.Fatal(err)
		}
		file, source := "", ""
		for _, m := range namedCode.FindAllStringSubmatch(string(text), -1) {
			if m[1] != "" {
				data, err := os.ReadFile(filepath.Join("../..", m[1]))
				if err != nil {
					t.Errorf("%s: %v", guide, err)
				}
				file, source = m[1], string(data)
				continue
			}
			if !regexp.MustCompile(`(?m)^func (?:\([^)]*\) )?` + m[2] + `[(\[]`).MatchString(source) {
				t.Errorf("%s: there is no function %s in %s", guide, m[2], file)
			}
		}
	}
}

// A renamed test must not leave the security suite unnoticed.
func TestEveryListedAttackExists(t *testing.T) {
	list, err := os.ReadFile("../attacks.txt")
	if err != nil {
		t.Fatal(err)
	}
	sources := map[string]string{} // by package
	for file, text := range files(t, "_test.go") {
		sources[filepath.ToSlash(filepath.Dir(file))] += text
	}
	for line := range strings.Lines(string(list)) {
		pkg, name, ok := strings.Cut(strings.TrimSpace(line), " ")
		if ok && pkg != "#" && !strings.Contains(sources[pkg], "\nfunc Test"+name) {
			t.Errorf("test/attacks.txt names Test%s..., which %s does not have", name, pkg)
		}
	}
}
