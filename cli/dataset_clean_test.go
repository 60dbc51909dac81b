package cli_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/cli/app"
)

func TestDatasetCleanWritesWhatWasAccepted(t *testing.T) {
	var b strings.Builder
	b.WriteString("text,label\n")
	for i := range 40 {
		fmt.Fprintf(&b, "\"The %s number %d does not work since the update, please help me.\",bug\n",
			[]string{"lamp", "switch", "remote", "hub"}[i%4], i*i*37)
	}
	again := "\"Please send me a new invoice for the order of last week, thank you very much.\",billing\n"
	b.WriteString(again + strings.Replace(again, "Please send", "please  send", 1))
	original := b.String()
	path := file(t, "tickets.csv", original)
	clean := filepath.Join(filepath.Dir(path), "tickets-clean.csv")
	run := func(stdin string, args ...string) result {
		return cmdline{t: t, stdin: strings.NewReader(stdin)}.run(append([]string{"dataset", "clean", path, "--suggest"}, args...)...)
	}

	if r := run("q\n"); r.code != 0 || !strings.Contains(r.out, "row 43") || !strings.Contains(r.err, "no file was written") {
		t.Fatalf("%+v", r)
	}
	if r := run("", "--accept", "43"); r.code != 0 || !strings.Contains(r.out, "Wrote "+clean+" with 1 change.") {
		t.Fatalf("%+v", r)
	}
	got, err := os.ReadFile(clean)
	if want := strings.TrimSuffix(original, strings.Replace(again, "Please send", "please  send", 1)); err != nil || string(got) != want {
		t.Errorf("the copy is\n%s(%v), want\n%s", got, err, want)
	}
	// The answers to the questions would be lost if this came last.
	if r := run("a\n"); r.code != app.ExitUsage || !strings.Contains(r.err, "exists already") || strings.Contains(r.out, "row 43") {
		t.Errorf("%+v", r)
	}
	if now, _ := os.ReadFile(path); string(now) != original {
		t.Error("the file itself was changed")
	}
}
