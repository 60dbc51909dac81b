package cli_test

import (
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api"
)

// A dead letter says how to download the artifacts of its stage.
func TestADeadLetterSaysHowToDownloadItsArtifacts(t *testing.T) {
	m := demoMesh()
	m.letters[0].Artifacts = []api.Artifact{{Name: "validation_report.json"}}
	want := "tunemesh artifact get " + m.letters[0].JobID + " validation_report.json"
	if r := (cmdline{t: t, mesh: m}).run("job", "dead-letters"); r.code != 0 || !strings.Contains(r.out, want) {
		t.Errorf("exit code %d, no %q in\n%s", r.code, want, r.out)
	}
}

// A stage that prints its data would otherwise fill hundreds of lines.
func TestADeadLetterShowsTheStartAndEndOfALongEvent(t *testing.T) {
	m := demoMesh()
	m.letters[0].Events[0].Message = "begin " + strings.Repeat("data ", 2000) + "end"
	r := cmdline{t: t, mesh: m}.run("job", "dead-letters")
	if n := strings.Count(r.out, "\n"); r.code != 0 || n > 30 || !strings.Contains(r.out, "begin") ||
		!strings.Contains(r.out, "data end") || !strings.Contains(r.out, "tunemesh job logs") {
		t.Errorf("exit code %d, %d lines\n%s", r.code, n, r.out)
	}
}
