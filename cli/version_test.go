package cli_test

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/app"
)

// serverOf is one server. It records the token that it got.
type serverOf struct {
	*fakeMesh
	to app.Context
}

func (s serverOf) Version(context.Context) (api.Version, error) {
	if strings.Contains(s.to.Server, "down") {
		return api.Version{}, errors.New("no answer")
	}
	return api.Version{Version: "of-" + s.to.Server, Protocol: 1}, nil
}

// version once asked only the first of several servers, so that a forgotten one went unnoticed.
func TestVersionAsksEveryServer(t *testing.T) {
	l := cmdline{t: t, env: map[string]string{}, connect: func(to app.Context) (app.Mesh, error) { return serverOf{demoMesh(), to}, nil }}
	r := l.run("version", "--server", "http://a,http://down,http://c")
	for _, want := range []string{"of-http://a", "http://down: no answer", "of-http://c"} {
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
		{pinned, "https://other", pinned},
		{pinned, "http://other", ""}, // it cannot prove who it is
		{"tm_id_secret", "https://other", ""},
	} {
		if err := app.SaveContext(filepath.Join(dir, "tunemesh", "context.json"), app.Context{Server: "https://first", Token: c.saved}); err != nil {
			t.Fatal(err)
		}
		var got app.Context
		l := cmdline{t: t, env: map[string]string{"XDG_CONFIG_HOME": dir}, connect: func(to app.Context) (app.Mesh, error) { got = to; return demoMesh(), nil }}
		if r := l.run("job", "list", "--server", c.server); r.code != 0 || got.Token != c.want || got.Server != c.server {
			t.Errorf("%s: exit code %d, the token %q was used for %s, want %q", c.server, r.code, got.Token, got.Server, c.want)
		}
	}
}
