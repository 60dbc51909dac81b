package cli_test

import (
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/app"
)

// version once asked only the first of several servers, so that a forgotten one went unnoticed.
func TestVersionAsksEveryServer(t *testing.T) {
	l := cmdline{t: t, mesh: &fakeMesh{own: routes{"GET /api/v1/version": func(r *http.Request) any {
		if r.Host == "down" {
			return refused
		}
		return api.Version{Version: "of-http://" + r.Host, Protocol: 1}
	}}}}
	r := l.run("version", "--server", "http://a,http://down,http://c")
	for _, want := range []string{"of-http://a", "no server responds at http://down", "of-http://c"} {
		if !strings.Contains(r.out, want) {
			t.Errorf("lacks %q:\n%s", want, r.out)
		}
	}
}

// A token that names its cluster also works with --server for another server of the cluster. A
// command such as `cluster leave --server OTHER` once complained about certificates, because it had
// no token to check them with.
func TestALoginWorksForAllServersOfTheCluster(t *testing.T) {
	dir := t.TempDir()
	pinned := "M1" + strings.Repeat("ab", 32) + "::admin:id_secret"
	for _, c := range []struct{ saved, server, want string }{
		{pinned, "https://other", "tm_id_secret"},
		{pinned, "http://other", ""}, // it cannot prove who it is
		{"tm_id_secret", "https://other", ""},
	} {
		if err := app.SaveContext(filepath.Join(dir, "tunemesh", "context.json"),
			app.Context{Server: "https://first", Token: c.saved}); err != nil {
			t.Fatal(err)
		}
		var got app.Context
		l := cmdline{t: t, env: map[string]string{"XDG_CONFIG_HOME": dir},
			mesh: &fakeMesh{own: routes{"GET /api/v1/jobs": func(r *http.Request) any {
				got.Server, got.Token = r.URL.Scheme+"://"+r.Host, strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
				return []api.JobSummary{}
			}}}}
		if r := l.run("job", "list", "--server", c.server); r.code != 0 || got.Token != c.want || got.Server != c.server {
			t.Errorf("%s: exit code %d, the token %q was used for %s, want %q", c.server, r.code, got.Token, got.Server, c.want)
		}
	}
}
