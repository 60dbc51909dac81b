package engine

import (
	"bytes"
	"context"
	"encoding/json"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/cli/app"
)

// ran is the result of a command line.
type ran struct {
	code     int
	out, err string
}

func newRoot() *cobra.Command {
	root := &cobra.Command{Use: "tunemesh"}
	root.AddCommand(Command())
	return root
}

// line runs a command line in this process.
func line(ctx context.Context, args ...string) ran {
	var out, said bytes.Buffer
	root := newRoot()
	root.SetOut(&out)
	root.SetErr(&said)
	code := app.Run(ctx, root, args, &said)
	return ran{code, out.String(), strings.Join(strings.Fields(said.String()), " ")}
}

// Errors of the engine commands are usage errors with a hint.
func TestErrorsOfEngineCommandsHaveAHint(t *testing.T) {
	for _, c := range []struct{ args, want string }{
		{"install", "want the name of one engine"},
		{"install native", `cannot install engine "native"`},
		{"install peft --accelerator tpu", `unknown --accelerator "tpu"`},
		{"install peft --existing /no/such/python", "cannot run /no/such/python: no such file or directory Hint: give the Python"},
		{"install peft --accelerator cpu --requirements /no/such/file", "cannot read /no/such/file: no such file or directory Hint: --requirements takes"},
		{"install peft --python /no/such/python", "/no/such/python is not Python 3.10 or newer"},
		{"remove peft", "peft is not installed in /"},
		{"verify peft", "the engine peft is not installed Hint: install it with `tunemesh engine install peft`"},
		{"verify peft --device tpu", `unknown --device "tpu"`},
		{"verify peft --shape 7b", `unknown --shape "7b"`},
	} {
		args := append([]string{"engine"}, strings.Fields(c.args)...)
		args = append(args, "--data-dir", t.TempDir())
		if r := line(t.Context(), args...); r.code != app.ExitUsage || !strings.Contains(r.err, c.want) {
			t.Errorf("%s: exit code %d, %s; want %q", c.args, r.code, r.err, c.want)
		}
		if c.args == "remove peft" {
			continue // has nothing to print as JSON
		}
		r := line(t.Context(), append(args, "--json")...)
		var p struct{ Title string }
		said := r.err
		if i := strings.Index(said, "{"); i > 0 { // after the lines of progress
			said = said[i:]
		}
		if err := json.Unmarshal([]byte(said), &p); err != nil || p.Title == "" || r.code != app.ExitUsage || r.out != "" {
			t.Errorf("%s --json: exit code %d, %s", c.args, r.code, r.err)
		}
	}
}
