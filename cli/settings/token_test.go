package settings

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// Every user of a machine can list the arguments of its processes, so they must not contain a token.
func TestAJoinTokenComesFromAnywhereButTheCommandLine(t *testing.T) {
	file := filepath.Join(t.TempDir(), "node.token")
	if err := os.WriteFile(file, []byte("from a file\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		args       []string
		env, stdin string
		want, err  string
	}{
		"argument":       {args: []string{"--token", "M1secret"}, err: "TUNEMESH_TOKEN"},
		"environment":    {env: "from the environment", want: "from the environment"},
		"file":           {args: []string{"--token-file", file}, env: "other", want: "from a file"},
		"standard input": {args: []string{"--token-file", "-"}, stdin: "from a pipe\n", want: "from a pipe"},
		"empty input":    {args: []string{"--token-file", "-"}, err: "standard input"},
		"none":           {},
	} {
		t.Setenv("TUNEMESH_TOKEN", c.env)
		var token JoinToken
		cmd := &cobra.Command{}
		cmd.SetIn(strings.NewReader(c.stdin))
		token.Define(cmd, "node")
		if err := cmd.ParseFlags(c.args); err != nil {
			t.Fatal(err)
		}
		got, err := token.Read(cmd)
		if got != c.want || (err != nil) != (c.err != "") ||
			err != nil && (!strings.Contains(err.Error(), c.err) || strings.Contains(err.Error(), "M1secret")) {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
		if c.want != "" && c.stdin == "" && os.Getenv("TUNEMESH_TOKEN") != "" {
			t.Errorf("%s: child processes inherit the token", name)
		}
	}
}
