package cli_test

import (
	"path/filepath"
	"testing"

	"github.com/tunemesh/tunemesh/cli/app"
)

// A second `tunemesh dev` took over the login. After its end, all commands asked a mesh that was gone.
func TestTheLoginOfAMeshThatStopsMakesWay(t *testing.T) {
	path := filepath.Join(t.TempDir(), "context.json")
	first := app.Context{Server: "http://127.0.0.1:1", Token: "a", Dev: t.TempDir()}
	second := app.Context{Server: "http://127.0.0.1:2", Token: "b", Dev: t.TempDir()}
	check := func(when string, want app.Context) {
		t.Helper()
		if got, err := app.LoadLogins(path); err != nil || got.Context != want {
			t.Errorf("%s: %+v, %v", when, got, err)
		}
	}
	for _, c := range []app.Context{first, second} {
		if _, err := app.AddContext(path, c); err != nil {
			t.Fatal(err)
		}
	}
	check("both run", second)
	for range 2 { // the second time, it is no longer the default
		if err := app.LeaveContext(path, second.Dev); err != nil {
			t.Fatal(err)
		}
		check("the second has ended", first)
	}
	if _, err := app.AddContext(path, second); err != nil {
		t.Fatal(err)
	}
	check("the second runs again", second)
}
