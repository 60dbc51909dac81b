package cli_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestAnExportShowsWhetherTheAuditLogWasReplaced(t *testing.T) {
	run := func(args ...string) result { return cmdline{t: t, mesh: demoMesh()}.run(args...) }
	exported := run("audit", "export")
	lines := strings.SplitAfter(exported.out, "\n")
	if exported.code != 0 || len(lines) != 4 {
		t.Fatalf("exit code %d, %q", exported.code, exported.out)
	}
	write := func(text string) string {
		file := filepath.Join(t.TempDir(), "audit.jsonl")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return file
	}
	if r := run("audit", "verify", write(lines[0]+lines[1])); r.code != 0 || !strings.Contains(r.out, "intact: 3 entries") {
		t.Errorf("an older export: exit code %d, %s%s", r.code, r.out, r.err)
	}
	if r := run("audit", "verify", write(strings.Replace(exported.out, "bert", "carl", 1))); r.code != 2 ||
		!strings.Contains(r.err, "line 3") {
		t.Errorf("a changed export: exit code %d, %s%s", r.code, r.out, r.err)
	}
}
