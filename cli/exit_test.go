package cli_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/cli/app"
)

// Errors of this machine must not be reported as an unreachable server, although
// syscall.Errno implements net.Error.
func TestLocalErrorsAreNotReportedAsNetworkErrors(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	listen := func(address string) error {
		l, err := net.Listen("tcp", address)
		if err == nil {
			l.Close()
			t.Fatalf("%s can be listened at", address)
		}
		return fmt.Errorf("controlplane: listen for the API: %w (choose another --http-addr)", err)
	}
	_, _, noAddress := net.SplitHostPort("nonsense")
	_, missing := os.ReadFile(filepath.Join(t.TempDir(), "nothing"))
	_, notRun := os.StartProcess("/no/such/program", []string{"program"}, &os.ProcAttr{})
	for name, c := range map[string]struct {
		err  error
		code int
		want string
	}{
		"a full disk": {&client.CallError{What: "download a", Err: &fs.PathError{Op: "write", Path: "/out/a", Err: syscall.ENOSPC}},
			app.ExitInternal, "the disk is full: cannot write /out/a Hint: free some space"},
		"a full disk, no file": {fmt.Errorf("sync: %w", syscall.ENOSPC), app.ExitInternal, "the disk is full Hint:"},
		"a quota": {&os.LinkError{Op: "rename", Old: "/out/.a", New: "/out/a", Err: syscall.EDQUOT},
			app.ExitInternal, "disk quota of this user is exceeded: cannot write /out/a"},
		"a port that is taken": {listen(taken.Addr().String()), app.ExitUsage, "choose another --http-addr"},
		"no address to listen": {listen("nonsense"), app.ExitUsage, "HOST:PORT"},
		"no address in a flag": {fmt.Errorf("--http-addr: %w", noAddress), app.ExitUsage,
			"--http-addr: address nonsense: missing port in address Hint: write the listen address as HOST:PORT"},
		"another's address":    {listen("192.0.2.1:0"), app.ExitUsage, "this machine does not have that address"},
		"a name of no machine": {listen("no-such-host.invalid:0"), app.ExitUsage, "controlplane: listen for the API"},
		"no file":              {fmt.Errorf("engine install: requirements: %w", missing), app.ExitInternal, "engine install: requirements: open"},
		"no program":           {fmt.Errorf("start: %w", notRun), app.ExitInternal, "/no/such/program"},
		"an error number":      {fmt.Errorf("lock: %w", syscall.EBADF), app.ExitInternal, "lock: bad file descriptor"},
		"a file cut off":       {fmt.Errorf("the log: %w", io.ErrUnexpectedEOF), app.ExitInternal, "the log: unexpected EOF"},
		"a time that is over":  {fmt.Errorf("no leader: %w", context.DeadlineExceeded), app.ExitInternal, "no leader"},
		"a connection cut off": {&client.CallError{What: "GET /api/v1/jobs", Err: io.ErrUnexpectedEOF},
			app.ExitUnreachable, "lost the connection to the server"},
		"no response in time": {&client.CallError{What: "GET /api/v1/jobs", Err: context.DeadlineExceeded},
			app.ExitUnreachable, "did not respond in time"},
		"nobody there": {&client.CallError{What: "GET /api/v1/jobs", Err: &url.Error{Op: "Get", URL: "http://mesh.test/v1",
			Err: &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}}}, app.ExitUnreachable, "no server responds at http://mesh.test"},
		"no way there": {&net.OpError{Op: "dial", Err: syscall.EHOSTUNREACH}, app.ExitUnreachable, "the server cannot be reached"},
		"an invalid response": {&client.CallError{What: "GET /api/v1/jobs", Err: errors.New("decode response: invalid character")},
			app.ExitInternal, "decode response"},
	} {
		t.Run(name, func(t *testing.T) {
			var said strings.Builder
			code := app.Report(&said, c.err)
			if text := strings.Join(strings.Fields(said.String()), " "); code != c.code || !strings.Contains(text, c.want) {
				t.Errorf("exit code %d, %q; want %d and %q", code, text, c.code, c.want)
			}
		})
	}
}

// An incomplete or missing snapshot file is a usage error.
func TestAnInvalidSnapshotFileIsAUsageError(t *testing.T) {
	s := server(t, demoMesh())
	l := real(t, map[string]string{"TUNEMESH_SERVER": s.URL, "TUNEMESH_TOKEN": "secret"})
	for _, verb := range []string{"inspect", "restore"} {
		for path, want := range map[string]string{file(t, "s", "{"): "is not a valid snapshot",
			filepath.Join(t.TempDir(), "s"): "does not exist"} {
			if r := l.run("snapshot", verb, path); r.code != app.ExitUsage || !strings.Contains(r.err, want) {
				t.Errorf("%s: exit code %d, %s; want %q", verb, r.code, r.err, want)
			}
		}
	}
}

// With --json every error is a JSON document, including usage errors.
func TestEveryErrorIsJSONWithJSON(t *testing.T) {
	t.Parallel()
	l := cmdline{t: t, mesh: demoMesh()}
	everyCommand(l.root(nil, nil), func(c *cobra.Command) {
		verb := strings.Fields(c.CommandPath())[1:]
		for _, wrong := range [][]string{{"--no-such-flag", "--json"},
			{"--json", "one", "two", "three", "four"}, {"--json", "--server", "mesh"}} {
			if c.HasSubCommands() && len(wrong) == 3 {
				continue // prints its help
			}
			r := l.run(append(verb, wrong...)...)
			if r.code == 0 {
				continue // a verb that takes all of that
			}
			var p struct{ Title string }
			if err := json.Unmarshal([]byte(r.err), &p); err != nil || p.Title == "" || r.code != app.ExitUsage && r.code != app.ExitRefused {
				t.Errorf("%s %v: exit code %d, %q", c.CommandPath(), wrong, r.code, r.err)
			}
		}
	})
	for _, c := range []struct {
		args []string
		json bool
	}{
		{[]string{"job", "show", "nope", "--json=false"}, false},
		{[]string{"job", "show", "nope", "--json=true"}, true},
		{[]string{"job", "show", "nope"}, false},
	} {
		if r := l.run(c.args...); strings.HasPrefix(r.err, "{") != c.json {
			t.Errorf("%v: %s", c.args, r.err)
		}
	}
}

// For an unknown command, the error is about the command and not its flags.
func TestAnUnknownCommandIsNamedWhateverItsFlags(t *testing.T) {
	for want, args := range map[string][]string{
		`unknown command "tunemesh finetune"; did you mean job?`: {"finetune", "x.csv"},
		`unknown command "tunemesh jbo"; did you mean job?`:      {"jbo", "--state", "done"},
		`unknown command "tunemesh job lost"`:                    {"job", "lost", "--shiny"},
		"unknown flag: --shiny":                                  {"job", "--shiny"},
	} {
		if r := (cmdline{t: t, mesh: demoMesh()}).run(args...); r.code != app.ExitUsage || !strings.Contains(r.err, want) {
			t.Errorf("%v: exit code %d, %s; want %q", args, r.code, r.err, want)
		}
	}
}

// Negative numbers are rejected and not silently changed.
func TestANegativeNumberIsRefused(t *testing.T) {
	for _, args := range [][]string{
		{"job", "list", "--limit", "-1"}, {"job", "logs", jobID, "--tail", "-3"}, {"job", "dead-letters", "--events=-2"},
		{"token", "create", "--role", "node", "--uses", "-2"}, {"dataset", "preview", "f.csv", "--samples", "-1"},
		{"node", "drain", "ws-anna", "--wait", "--timeout", "-5s"},
	} {
		if r := (cmdline{t: t, mesh: demoMesh()}).run(args...); r.code != app.ExitUsage || !strings.Contains(r.err, "-") || r.out != "" {
			t.Errorf("%v: exit code %d, %s", args, r.code, r.err)
		}
	}
}

func TestTheUsageLineDecidesTheNumberOfArguments(t *testing.T) {
	for _, c := range []struct{ use, args, want string }{
		{"list", "a", `unexpected argument "a"`},
		{"add WORKSPACE USER", "", "missing WORKSPACE and USER"},
		{"get NAME [FOLDER]", "a", ""},
		{"delete JOB [NAME,...]", "a b c", `unexpected argument "c"`},
		{"diff JOB JOB...", "", "missing JOB"},
		{"diff JOB JOB...", "a b c", ""},
		{"upload FILE|-", "", "missing FILE"},
		{"chat JOB|MODEL|FOLDER", "", "missing JOB, MODEL or FOLDER"},
		{"submit --dataset FILE", "a", `unexpected argument "a"`},
		{"rerun JOB [--set KEY=VALUE]...", "a b", `unexpected argument "b"`},
	} {
		got := ""
		if err := app.ArgsOf(c.use)(&cobra.Command{}, strings.Fields(c.args)); err != nil {
			got = err.Error()
		}
		if got != c.want {
			t.Errorf("%s with %q: got %q, want %q", c.use, c.args, got, c.want)
		}
	}
}
