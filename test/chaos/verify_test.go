//go:build linux

package chaos

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestGrowthOfFilesAndGoroutinesIsFound(t *testing.T) {
	if growth(map[string]usage{"s1": {goroutines: 50, files: 20}}, map[string]usage{"s1": {goroutines: 140, files: 85}}) != nil {
		t.Error("found growth where there is none")
	}
	if len(growth(map[string]usage{"s1": {goroutines: 50, files: 20}}, map[string]usage{"s1": {goroutines: 500, files: 200}})) != 2 {
		t.Error("did not find growth")
	}
}

func TestReportsOfDataRacesAndPanicsAreFound(t *testing.T) {
	m := &mesh{dir: t.TempDir()}
	if list := m.panics(); len(list) > 0 {
		t.Errorf("found panics where there are none: %v", list)
	}
	if err := os.Mkdir(m.shared(), 0o700); err != nil {
		t.Fatal(err)
	}
	for path, text := range map[string]string{m.races() + ".123": "WARNING: DATA RACE\n",
		filepath.Join(m.dir, "s1.log"): "started\npanic: oh\n"} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if list := m.panics(); len(list) != 2 || !strings.Contains(list[0], "DATA RACE") || !strings.Contains(list[1], "panic: oh") {
		t.Errorf("found %q", list)
	}
}
