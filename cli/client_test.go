package cli_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/test/freeport"
)

// server serves a mesh over the network. It requires the token "secret".
func server(t *testing.T, m *fakeMesh) *httptest.Server {
	t.Helper()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		open := slices.Contains([]string{"/readyz", "/api/v1/version", "/store"}, r.URL.Path)
		if !open && r.Header.Get("Authorization") != "Bearer secret" {
			w.WriteHeader(401)
			_ = json.NewEncoder(w).Encode(api.Problem{Title: "unauthorized", Type: api.ProblemUnauthorized})
			return
		}
		response, err := m.RoundTrip(r)
		if err != nil {
			panic(http.ErrAbortHandler)
		}
		w.WriteHeader(response.StatusCode)
		_, _ = io.Copy(w, response.Body)
	}))
	t.Cleanup(func() {
		s.CloseClientConnections()
		s.Close()
	})
	return s
}

// real returns a command line that uses the network.
func real(t *testing.T, env map[string]string) cmdline { return cmdline{t: t, env: env} }

func TestTheRealClientWorksFromUploadToSummary(t *testing.T) {
	m := meshWithFiles()
	m.breakAfter = 7
	s := server(t, m)
	env := map[string]string{"TUNEMESH_SERVER": s.URL, "TUNEMESH_TOKEN": "secret"}
	r := real(t, env).run("job", "submit", "--dataset", file(t, "t.csv", "text,label\na,b\n"), "--watch")
	if r.code != 0 || len(m.uploads) != 1 || m.submitted[0].DatasetID != "ds_00000000000000aa" || m.submitted[0].ID == "" {
		t.Fatalf("exit code %d: %s", r.code, r.err)
	}
	for _, want := range []string{"120/120 steps", "succeeded after", "beats the base model"} {
		if !strings.Contains(r.out, want) {
			t.Errorf("lacks %q:\n%s", want, r.out)
		}
	}
	m.breakAfter = 7
	if r := real(t, env).run("job", "logs", jobID, "--json"); strings.Count(r.out, "\n") != len(m.events) {
		t.Errorf("%d lines of %d events after a broken connection", strings.Count(r.out, "\n"), len(m.events))
	}
	path := filepath.Join(t.TempDir(), "m.json")
	if r := real(t, env).run("artifact", "get", jobID, "metrics.json", "-o", path); r.code != 0 {
		t.Errorf("artifact get: exit code %d: %s", r.code, r.err)
	}
	if data, _ := os.ReadFile(path); string(data) != m.bytes["metrics.json"] {
		t.Errorf("got %q", data)
	}
}

// A model that has collapsed often fails in the export. Its verdict explains that.
func TestAFailedJobShowsItsVerdictToo(t *testing.T) {
	m := demoMesh()
	for i := range m.jobs {
		m.jobs[i].State = api.JobFailed
	}
	env := map[string]string{"TUNEMESH_SERVER": server(t, m).URL, "TUNEMESH_TOKEN": "secret"}
	if r := real(t, env).run("job", "show", jobID); !strings.Contains(r.out, "\nResult     The tuned model beats the base model: ") ||
		strings.Contains(r.out, "Sample answers") {
		t.Errorf("got:\n%s", r.out)
	}
}

func TestProblemsOfTheServerArePrintedWithTheirFields(t *testing.T) {
	m := demoMesh()
	m.submitError = &api.Problem{
		Type: api.ProblemInvalid, Status: 422, Title: "the job is not valid", Hint: "docs/config.md lists the fields",
		Errors: []api.FieldError{{Field: "config.training.rank", Message: "is 0, want 1 to 1024"}},
	}
	s := server(t, m)
	env := map[string]string{"TUNEMESH_SERVER": s.URL, "TUNEMESH_TOKEN": "secret"}
	r := real(t, env).run("job", "submit", "--dataset", someDataset)
	want := "Error: the job is not valid\n  config.training.rank: is 0, want 1 to 1024\nHint: docs/config.md lists the fields\n"
	if r.code != app.ExitRefused || r.err != want {
		t.Errorf("exit code %d, got\n%swant\n%s", r.code, r.err, want)
	}
	r = real(t, map[string]string{"TUNEMESH_SERVER": s.URL}).run("job", "list")
	if r.code != app.ExitRefused || !strings.Contains(r.err, "tunemesh login") {
		t.Errorf("without a token: exit code %d, %q", r.code, r.err)
	}
}

func TestAnUnreachableServerIsReported(t *testing.T) {
	url := fmt.Sprintf("http://127.0.0.1:%d", freeport.Reserve(t))
	for name, c := range map[string]struct {
		env  map[string]string
		args []string
		code int
		want string
	}{
		"nothing known": {map[string]string{}, []string{"job", "list"}, app.ExitUnreachable, "tunemesh dev"},
		"nobody there": {map[string]string{"TUNEMESH_SERVER": url},
			[]string{"job", "list"}, app.ExitUnreachable, "no server responds at " + url},
		"by flag": {map[string]string{}, []string{"node", "list", "--server", url + "," + url},
			app.ExitUnreachable, "no server responds at"},
		"no address":      {map[string]string{}, []string{"job", "list", "--server", "localhost:8440"}, app.ExitUsage, "http://HOST:PORT"},
		"no such host":    {map[string]string{}, []string{"job", "list", "--server", "http://mesh.invalid"}, app.ExitUnreachable, "mesh.invalid"},
		"version is fine": {map[string]string{"TUNEMESH_SERVER": url}, []string{"version"}, 0, ""},
	} {
		t.Run(name, func(t *testing.T) {
			r := real(t, c.env).run(c.args...)
			said := strings.Join(strings.Fields(r.err), " ")
			if r.code != c.code || !strings.Contains(said, c.want) {
				t.Errorf("exit code %d, %q; want %d and %q", r.code, said, c.code, c.want)
			}
			for _, jargon := range []string{"dial tcp", "connection refused", "GET /", "Get \""} {
				if strings.Contains(said, jargon) {
					t.Errorf("%q in %q", jargon, said)
				}
			}
		})
	}
}

func TestAnotherServerIsTriedIfOneIsUnreachable(t *testing.T) {
	s := server(t, demoMesh())
	dead := fmt.Sprintf("http://127.0.0.1:%d", freeport.Reserve(t))
	r := real(t, map[string]string{"TUNEMESH_SERVER": dead + "," + s.URL, "TUNEMESH_TOKEN": "secret"}).run("job", "list")
	if r.code != 0 || !strings.Contains(r.out, jobID) {
		t.Errorf("exit code %d: %s", r.code, r.err)
	}
}

func TestLoginIsRememberedForItsServerOnly(t *testing.T) {
	s, other := server(t, demoMesh()), server(t, demoMesh())
	dir := t.TempDir()
	env := map[string]string{"XDG_CONFIG_HOME": dir}
	l := real(t, env)
	l.stdin = strings.NewReader("wrong\n")
	if r := l.run("login", s.URL); r.code != app.ExitRefused {
		t.Errorf("a wrong token: exit code %d, %s", r.code, r.err)
	}
	if got := tree(t, dir); got != "" {
		t.Errorf("a token that does not work was kept: %s", got)
	}
	l.stdin = strings.NewReader("secret\n")
	if r := l.run("login", s.URL); r.code != 0 {
		t.Fatalf("login: exit code %d, %s", r.code, r.err)
	}
	path := filepath.Join(dir, "tunemesh", "context.json")
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the context file: %v, %v", info.Mode(), err)
	}
	if r := l.run("job", "list"); r.code != 0 {
		t.Errorf("job list after login: exit code %d, %s", r.code, r.err)
	}
	if r := l.run("job", "list", "--server", other.URL); r.code != app.ExitRefused {
		t.Errorf("the token was sent to another server: exit code %d", r.code)
	}
	if r := l.run("job", "list", "--server", other.URL, "--token", "secret"); r.code != 0 {
		t.Errorf("with its own token: exit code %d, %s", r.code, r.err)
	}
}

// `tunemesh dev` once replaced the login of the lab's mesh.
func TestALoginKeepsThoseOfOtherMeshes(t *testing.T) {
	lab, dev := server(t, demoMesh()), server(t, demoMesh())
	dir := t.TempDir()
	path := filepath.Join(dir, "tunemesh", "context.json")
	l := real(t, map[string]string{"XDG_CONFIG_HOME": dir})
	l.stdin = strings.NewReader("secret\n")
	if r := l.run("login", lab.URL); r.code != 0 {
		t.Fatalf("login: exit code %d, %s", r.code, r.err)
	}
	for range 2 { // the next start has a new token
		if _, err := app.AddContext(path, app.Context{Server: dev.URL, Token: "old"}); err != nil {
			t.Fatal(err)
		}
		current, err := app.AddContext(path, app.Context{Server: dev.URL, Token: "secret"})
		if err != nil || current.Server != lab.URL {
			t.Fatalf("commands use %v, %v", current, err)
		}
	}
	for _, s := range []string{lab.URL, dev.URL} {
		if r := l.run("job", "list", "--server", s); r.code != 0 {
			t.Errorf("job list --server: exit code %d, %s", r.code, r.err)
		}
	}
	l.stdin = strings.NewReader("") // an empty token means the saved one
	if r := l.run("login", dev.URL); r.code != 0 {
		t.Fatalf("login with the saved token: exit code %d, %s", r.code, r.err)
	}
	if c, err := app.LoadLogins(path); err != nil || c.Server != dev.URL {
		t.Errorf("after the login, commands use %v, %v", c, err)
	}
	if r := l.run("job", "list", "--server", lab.URL); r.code != 0 {
		t.Errorf("the login of the lab is lost: exit code %d, %s", r.code, r.err)
	}
}

func TestTheLatestLocalMeshIsTheDefault(t *testing.T) {
	path, a, b := filepath.Join(t.TempDir(), "context.json"), t.TempDir(), filepath.Join(t.TempDir(), "deleted")
	for _, c := range []app.Context{{Server: "http://127.0.0.1:1", Dev: a},
		{Server: "http://127.0.0.1:2", Dev: b}, {Server: "http://127.0.0.1:3", Dev: a}} {
		if got, err := app.AddContext(path, c); err != nil || got != c {
			t.Errorf("commands use %v, %v; want %v", got, err, c)
		}
	}
	if data, err := os.ReadFile(path); err != nil || strings.Contains(string(data), "others") {
		t.Errorf("old logins are kept: %v\n%s", err, data)
	}
}

func TestContextFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a", "b", "context.json")
	if c, err := app.LoadLogins(path); err != nil || c.Context != (app.Context{}) {
		t.Errorf("no file: %v, %v", c, err)
	}
	want := app.Context{Server: "http://127.0.0.1:7700", Token: "secret"}
	if err := app.SaveContext(path, want); err != nil {
		t.Fatal(err)
	}
	if got, err := app.LoadLogins(path); err != nil || got.Context != want {
		t.Errorf("got %v, %v", got, err)
	}
	if got := tree(t, filepath.Dir(path)); got != "context.json" {
		t.Errorf("left behind: %s", got)
	}
	if err := os.WriteFile(path, []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := app.LoadLogins(path); err == nil || !strings.Contains(err.Error(), "tunemesh login") {
		t.Errorf("a damaged file: %v", err)
	}
	env := map[string]string{"HOME": "/home/x", "XDG_CONFIG_HOME": "relative"}
	if got, _ := app.ContextPath(func(k string) string { return env[k] }); got != "/home/x/.config/tunemesh/context.json" {
		t.Errorf("path is %s", got)
	}
}

func TestCompletion(t *testing.T) {
	s := server(t, meshWithFiles())
	env := map[string]string{"TUNEMESH_SERVER": s.URL, "TUNEMESH_TOKEN": "secret"}
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"job", "watch", "job_01JDCK3"}, jobID + "\tsucceeded support tickets\n"},
		{[]string{"job", "resume", ""}, failedID + "\tfailed\n"},
		{[]string{"job", "submit", "--task", ""}, "classification\n"},
		{[]string{"job", "submit", "--set", "training.ra"}, "training.rank=\n"},
		{[]string{"artifact", "get", jobID, "met"}, "metrics.json\tevaluation 18 B\n"},
		{[]string{"job", "logs", jobID, "--level", ""}, "error\n"},
	} {
		r := real(t, env).run(append([]string{"__complete"}, c.args...)...)
		if !strings.Contains(r.out, c.want) {
			t.Errorf("%v: got %q, want %q", c.args, r.out, c.want)
		}
	}
	if r := real(t, map[string]string{}).run("__complete", "job", "watch", ""); strings.Contains(r.out, "Error") || r.code != 0 {
		t.Errorf("without a server: %q", r.out)
	}
}

func TestEverySettingCanBeCompletedInTheShell(t *testing.T) {
	r := cmdline{t: t}.run("__complete", "job", "submit", "--set", "")
	completed := strings.Split(r.out, "\n")
	fields := contract.Fields()
	if len(fields) < 50 {
		t.Fatalf("the config has only %d settings", len(fields))
	}
	for _, f := range fields {
		if !slices.Contains(completed, f.Path+"=") {
			t.Errorf("--set %s is not completed", f.Path)
		}
	}
}
