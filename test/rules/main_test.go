package rules

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestMainOnlyConnects(t *testing.T) {
	files, err := filepath.Glob("../../cmd/tunemesh/*.go")
	if err != nil {
		t.Fatal(err)
	}
	lines := 0
	for _, name := range slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		lines += bytes.Count(text, []byte("\n"))
	}
	if lines == 0 || lines >= 800 {
		t.Errorf("cmd/tunemesh has %d lines, want less than 800: move commands to cli/, and logic to the package of its subject", lines)
	}
}

// localCommands run servers, agents or the trainer on this machine.
var localCommands = []string{"cli/doctor", "cli/engine", "cli/inference", "cli/service", "cli/trainer", "cli/upgrade"}

// mayImport lets the packages below cli import each other, which must not open a way to the control plane or the trainer.
func TestClientCommandsImportNoLocalCommand(t *testing.T) {
	for _, p := range packages(t) {
		if !within(p.ImportPath, "cli") || slices.Contains(localCommands, p.ImportPath) {
			continue
		}
		for _, imported := range p.Imports {
			if slices.Contains(localCommands, strings.TrimPrefix(imported, module)) {
				t.Errorf("%s imports %s: let cmd/tunemesh pass in the function that it needs", p.ImportPath, imported)
			}
		}
	}
}
