package worker

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/nodeagent/launcher"
)

func TestPathsOfTheAgentBecomeThoseOfThisMachine(t *testing.T) {
	p := newPaths("/w", "/bin/here",
		launcher.Elsewhere{Program: "/opt/tunemesh", Parts: []launcher.Part{{Name: "in", Path: "/a/in"}, {Name: "out", Path: "/a/out"}}})
	path := filepath.Join(t.TempDir(), "input.json")
	const document = `{"files":[{"path":"/a/in/x<y"}],"dir":"/a/out","other":"/a/input","text":"see /a/in","big":12345678901234567890}`
	if err := os.WriteFile(path, []byte(document), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := p.document(path); err != nil {
		t.Fatal(err)
	}
	got, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{`"/w/in/x<y"`, `"dir": "/w/out"`, `"other": "/a/input"`, `"text": "see /a/in"`, `12345678901234567890`} {
		if !strings.Contains(string(got), want) {
			t.Errorf("the document lacks %s:\n%s", want, got)
		}
	}
	if got := p.here("/opt/tunemesh"); got != "/bin/here" {
		t.Errorf("the program is %s", got)
	}
}

// The agent reads a checkpoint when it reads the line that names it, so the checkpoint must be there.
func TestOutputIsCutBeforeACheckpoint(t *testing.T) {
	const lines = "one\n{\"message\":\"a \\\"checkpoint\\\"\"}\n"
	const saved = `{"message":"saved","checkpoint":"epoch_1"}` + "\n"
	for _, c := range []struct {
		name, data        string
		over              bool
		piece, checkpoint string
	}{
		{"lines without a checkpoint", lines, false, lines, ""},
		{"the lines before it", lines + saved + "more\n", false, lines, ""},
		{"the line itself", saved + "more\n", false, "", "epoch_1"},
		{"an incomplete line waits", "one\ntw", false, "one\n", ""},
		{"but not at the end", "one\ntw", true, "one\ntw", ""},
		{"a path is no name of a checkpoint", `{"checkpoint":"../x"}` + "\n", false, `{"checkpoint":"../x"}` + "\n", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			piece, checkpoint := cut([]byte(c.data), c.over)
			if string(piece) != c.piece || checkpoint != c.checkpoint {
				t.Errorf("cut = %q, %q", piece, checkpoint)
			}
		})
	}
}

func TestAStageSeesOnlyTheGPUsOfItsWorker(t *testing.T) {
	given := func(name string) string { return map[string]string{"NVIDIA_VISIBLE_DEVICES": "GPU-1"}[name] }
	if got := strings.Join(visibleGPUs(given, true), " "); got != "CUDA_VISIBLE_DEVICES=GPU-1" {
		t.Errorf("with a reserved GPU: %s", got)
	}
	if got := strings.Join(visibleGPUs(given, false), " "); got != "CUDA_VISIBLE_DEVICES= HIP_VISIBLE_DEVICES=" {
		t.Errorf("without one: %s", got)
	}
}
