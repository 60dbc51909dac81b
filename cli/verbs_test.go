package cli_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/format"
)

const (
	runningID = "job_01JDCK9999999999999999RUN0"
	failedID  = "job_01JDCK8888888888888888FA10"
)

// lines are the command lines with expected output in testdata.
var lines = map[string][]string{
	"dataset-list":      {"dataset", "list"},
	"dataset-show":      {"dataset", "show", "ds_3f2a9c41d07b8e65"},
	"job-list":          {"job", "list"},
	"job-show-done":     {"job", "show", jobID},
	"job-show-running":  {"job", "show", runningID},
	"job-show-failed":   {"job", "show", failedID},
	"job-watch-done":    {"job", "watch", jobID},
	"job-watch-failed":  {"job", "watch", failedID},
	"job-logs":          {"job", "logs", jobID},
	"job-logs-warn":     {"job", "logs", jobID, "--level", "warn"},
	"job-cancel":        {"job", "cancel", runningID},
	"job-resume":        {"job", "resume", failedID},
	"job-dead-letters":  {"job", "dead-letters"},
	"job-submit":        {"job", "submit", "--dataset", "ds_3f2a9c41d07b8e65"},
	"node-list":         {"node", "list"},
	"node-show":         {"node", "show", "ws-anna"},
	"node-show-gpu":     {"node", "show", "node_aaaaaaaaaaaa"},
	"node-drain":        {"node", "drain", "node_5f0c2b9a7e31"},
	"artifact-list":     {"artifact", "list", jobID},
	"artifact-get":      {"artifact", "get", jobID, "metrics.json", "-o", "-"},
	"model-list":        {"model", "list"},
	"model-show":        {"model", "show", "tunemesh-mini"},
	"job-delete":        {"job", "delete", jobID},
	"dataset-delete":    {"dataset", "delete", "ds_3f2a9c41d07b8e65", "--cascade"},
	"model-delete":      {"model", "delete", "tunemesh-mini"},
	"checkpoint-list":   {"checkpoint", "list", jobID},
	"checkpoint-delete": {"checkpoint", "delete", jobID, "epoch_1"},
	"gc-dry-run":        {"gc", "--dry-run"},
	"gc":                {"gc"},
	"audit-list":        {"audit", "list", "--limit", "2"},
	"audit-verify":      {"audit", "verify"},
	"error-in-use":      {"dataset", "delete", "ds_3f2a9c41d07b8e65"},
	"error-both-flags":  {"dataset", "delete", "ds_3f2a9c41d07b8e65", "--force", "--cascade"},
	"dataset-check":     {"dataset", "check", "ds_3f2a9c41d07b8e65"},
	"delete-dry-run":    {"dataset", "delete", "ds_3f2a9c41d07b8e65", "--dry-run"},
	"deployment-ask":    {"deployment", "ask", "job_01JDCK5555555555555555DEP1", "I was charged twice"},
	"deployment-list":   {"deployment", "list"},
	"deployment-create": {"deployment", "create", jobID, "--with-base"},
	"job-edit":          {"job", "edit", jobID, "--name", "baseline", "--label", "team"},
	"job-failures":      {"job", "failures"},
	"job-metrics":       {"job", "metrics", jobID},
	"model-list-tuned":  {"model", "list", "--tuned"},
	"node-attempts":     {"node", "attempts", "ws-anna"},
	"node-load":         {"node", "load", "ws-anna"},
	"storage":           {"storage"},
	"version":           {"version"},
	"error-not-found":   {"job", "show", "job_01JDCK0000000000000000NONE"},
	"status":            {"status"},
	"error-usage":       {"job", "watch"},
	"error-no-command":  {"job", "wach"},
	"error-bad-flag":    {"job", "list", "--shiny"},
	"error-bad-state":   {"job", "list", "--state", "done"},
	"error-no-dataset":  {"job", "submit"},
	"error-no-artifact": {"artifact", "get", jobID, "nothing"},
	"workspace-list":    {"workspace", "list"},
	"workspace-show":    {"workspace", "show", "vision"},
	"workspace-create":  {"workspace", "create", "vision", "--running-jobs", "4"},
	"node-limit":        {"node", "limit", "ws-anna", "vision", "text"},
}

var codes = map[string]int{
	"job-watch-failed": app.ExitJobFailed, "error-not-found": app.ExitRefused, "error-usage": app.ExitUsage, "error-no-command": app.ExitUsage,
	"error-bad-flag": app.ExitUsage, "error-bad-state": app.ExitUsage, "error-no-dataset": app.ExitUsage, "error-no-artifact": app.ExitRefused,
	"error-in-use": app.ExitRefused, "error-both-flags": app.ExitUsage,
}

func TestOutputOfEveryVerb(t *testing.T) {
	t.Parallel()
	for name, args := range lines {
		t.Run(name, func(t *testing.T) {
			m := demoMesh()
			if name == "artifact-get" {
				m = meshWithFiles()
			}
			r := cmdline{t: t, mesh: m}.run(args...)
			if r.code != codes[name] {
				t.Errorf("exit code %d, want %d", r.code, codes[name])
			}
			golden(t, name+".golden", r.out+"--- stderr\n"+r.err)
			if strings.Contains(r.out+r.err, "\x1b") {
				t.Error("escape sequences without a terminal")
			}
		})
	}
}

func TestColoredOutputHasTheSameText(t *testing.T) {
	t.Parallel()
	for name, args := range lines {
		if strings.HasPrefix(name, "job-watch") {
			continue // another view
		}
		plain := cmdline{t: t, mesh: demoMesh(), screen: app.Screen{Terminal: true, Width: 100, Height: 40}}.run(args...)
		narrow(t, name, plain.out, 100)
		colored := cmdline{t: t, mesh: demoMesh(),
			screen: app.Screen{Terminal: true, Width: 100, Height: 40, Style: format.Style{On: true}}}.run(args...)
		if got := stripANSI(colored.out); got != plain.out {
			t.Errorf("%s: without its colors the output is\n%s\nwant\n%s", name, got, plain.out)
		}
	}
}

// Scripts once got paths with an ellipsis in the middle.
func TestTablesAreWholeOutsideATerminal(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"dataset-list", "job-list", "node-list", "artifact-list", "model-list", "model-show"} {
		r := cmdline{t: t, mesh: demoMesh(), screen: app.Screen{Width: 40, Height: 24}}.run(lines[name]...)
		if strings.Contains(r.out, "…") {
			t.Errorf("%s: the output is cut:\n%s", name, r.out)
		}
	}
}

func TestTablesFitNarrowTerminals(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"dataset-list", "job-list", "model-list"} {
		r := cmdline{t: t, mesh: demoMesh(), screen: app.Screen{Terminal: true, Width: 80, Height: 24}}.run(lines[name]...)
		narrow(t, name, r.out, 80)
	}
}

// stripANSI removes color sequences.
func stripANSI(s string) string {
	for {
		i := strings.Index(s, "\x1b[")
		if i < 0 {
			return s
		}
		j := strings.IndexByte(s[i:], 'm')
		s = s[:i] + s[i+j+1:]
	}
}

func TestJSONOfEveryVerbDecodes(t *testing.T) {
	t.Parallel()
	shape := map[string]string{
		"dataset-list": "[", "job-list": "[", "node-list": "[", "artifact-list": "[",
		"model-list": "[", "job-dead-letters": "[", "checkpoint-list": "[",
		"job-delete": "{", "dataset-delete": "{", "model-delete": "{", "checkpoint-delete": "{",
		"gc": "{", "audit-list": "[", "audit-verify": "{", "gc-dry-run": "{",
		"dataset-show": "{", "job-show-done": "{", "node-show": "{", "model-show": "{", "version": "{",
		"status": "{", "job-cancel": "{", "job-resume": "{", "job-submit": "{", "node-drain": "{",
		"job-logs": "{", "job-watch-done": "{", "job-watch-failed": "{",
	}
	for name, start := range shape {
		r := cmdline{t: t, mesh: demoMesh()}.run(append(lines[name], "--json")...)
		if r.code != codes[name] {
			t.Errorf("%s: exit code %d: %s", name, r.code, r.err)
		}
		d := json.NewDecoder(strings.NewReader(r.out))
		n := 0
		for d.More() {
			var v json.RawMessage
			if err := d.Decode(&v); err != nil {
				t.Errorf("%s: %v in %q", name, err, r.out)
				break
			}
			if !strings.HasPrefix(string(v), start) {
				t.Errorf("%s: starts with %.20s, want %s", name, v, start)
			}
			n++
		}
		if stream := strings.HasPrefix(name, "job-logs") || strings.HasPrefix(name, "job-watch"); (n > 1) != stream {
			t.Errorf("%s: %d documents", name, n)
		}
	}
}

func TestEmptyListsAreJSONArraysAndSentences(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"dataset-list", "job-list", "node-list", "artifact-list", "model-list", "job-dead-letters"} {
		if r := (cmdline{t: t, mesh: &fakeMesh{}}).run(append(lines[name], "--json")...); r.out != "[]\n" {
			t.Errorf("%s --json of nothing is %q", name, r.out)
		}
		if r := (cmdline{t: t, mesh: &fakeMesh{}}).run(lines[name]...); !strings.HasSuffix(strings.TrimSpace(r.out), ".") &&
			!strings.Contains(r.out, ": tunemesh") {
			t.Errorf("%s of nothing is %q, want a sentence", name, r.out)
		}
	}
}

func TestErrorsAreJSONWithJSON(t *testing.T) {
	t.Parallel()
	r := cmdline{t: t, mesh: demoMesh()}.run("job", "show", "nope", "--json")
	var p struct {
		Title  string
		Status int
	}
	if err := json.Unmarshal([]byte(r.err), &p); err != nil || p.Status != 404 || p.Title == "" || r.out != "" {
		t.Errorf("got %q and %q (%v), want a problem document on standard error", r.out, r.err, err)
	}
}

// everyCommand calls a function for all commands below the root.
func everyCommand(c *cobra.Command, visit func(*cobra.Command)) {
	for _, child := range c.Commands() {
		visit(child)
		everyCommand(child, visit)
	}
}

func TestEveryVerbHasHelpWithAnExample(t *testing.T) {
	t.Parallel()
	n := 0
	everyCommand(cmdline{t: t, mesh: demoMesh()}.root(nil, nil), func(c *cobra.Command) {
		n++
		if c.Example == "" || c.Short == "" || c.Long == "" {
			t.Errorf("%s lacks an example or a description", c.CommandPath())
		}
		if !c.HasSubCommands() && !strings.Contains(c.Long, "--json") {
			t.Errorf("%s does not say what --json prints", c.CommandPath())
		}
		for line := range strings.Lines(c.Example) {
			if !strings.Contains(line, "tunemesh ") {
				t.Errorf("%s: example %q is no command line", c.CommandPath(), line)
			}
		}
		r := cmdline{t: t, mesh: demoMesh()}.run(append(strings.Fields(c.CommandPath())[1:], "--help")...)
		if r.code != 0 || !strings.Contains(r.out, "Examples:") {
			t.Errorf("%s --help: exit code %d", c.CommandPath(), r.code)
		}
		narrow(t, c.CommandPath()+" --help", r.out, 100)
	})
	if n < 25 {
		t.Errorf("only %d commands were found", n)
	}
}

func TestHostileTextCannotSteerTheTerminal(t *testing.T) {
	t.Parallel()
	m := demoMesh()
	evil := "x\x1b[2J\x1b]0;owned\x07\u202e\r\ny"
	m.datasets[0].Name, m.jobs[1].Name, m.jobs[0].Name, m.nodes[0].Name, m.models[0].Architecture = evil, evil, evil, evil, evil
	m.jobs[2].Reason, m.jobs[2].Stages[1].Error.Message, m.letters[0].Error.Hint, m.artifacts[0].Name = evil, evil, evil, evil
	m.jobs[0].Stages[2].WaitReason = evil
	for i := range m.events {
		m.events[i].Message = evil
	}
	for name, args := range lines {
		r := cmdline{t: t, mesh: m}.run(args...)
		if strings.ContainsAny(r.out+r.err, "\x1b\x07\r\u202e") {
			t.Errorf("%s lets control characters through: %q", name, r.out+r.err)
		}
	}
}
