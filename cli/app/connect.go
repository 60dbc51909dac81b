package app

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
)

// WithCA returns a token in the form that also identifies the cluster.
func WithCA(token string, ca []byte) string {
	return api.JoinToken{CA: ca, Role: api.RoleUser, Bearer: token}.String()
}

// renewal returns a function that gets the next access token of a saved login and saves it, or nil for
// logins with a token that lasts.
func (a *App) renewal(target Context) func(context.Context) (string, error) {
	if target.Refresh == "" {
		return nil
	}
	return func(ctx context.Context) (string, error) {
		old, err := api.ParseToken(target.Token)
		if err != nil {
			return "", err
		}
		m := a.Client(client.Config{Servers: target.Servers(), CA: old.CA})
		defer m.Close()
		in, err := m.Refresh(ctx, target.Refresh)
		if err != nil {
			return "", err
		}
		token := WithCA(in.Token, old.CA)
		if path, err := ContextPath(a.Getenv); err == nil {
			_ = replaceToken(path, target.Refresh, token) // the next command can renew it again
		}
		return token, nil
	}
}

// replaceToken replaces the access token of a saved login.
func replaceToken(path, refresh, token string) error {
	saved, err := LoadLogins(path)
	if err != nil {
		return err
	}
	all := saved.All()
	i := slices.IndexFunc(all, func(c Context) bool { return c.Refresh == refresh })
	if i < 0 {
		return nil
	}
	all[i].Token = token
	return SaveLogins(path, Logins{all[0], all[1:]})
}

// MeshFlags adds the flags that say which mesh to talk to.
func (a *App) MeshFlags(flags *pflag.FlagSet) {
	flags.StringSliceVar(&a.Servers, "server", nil, "base `URL` of a server; separate several with commas (TUNEMESH_SERVER)")
	flags.StringVar(&a.Token, "token", "", "access token; TUNEMESH_TOKEN keeps it out of the process list")
}

// Dial connects and checks once that a server responds, so that a user who forgot to
// start the mesh does not have to wait for the client's retries. It does nothing if it has connected before.
func (c *Call) Dial() error {
	if c.Mesh != nil {
		return nil
	}
	target, err := c.Target()
	if err != nil {
		return err
	}
	c.Mesh, c.Login = c.Connect(target, 0), target
	ctx, cancel := context.WithTimeout(c.Ctx, 10*time.Second)
	defer cancel()
	for range target.Servers() {
		if err = c.Mesh.Ready(ctx); err == nil || !IsUnreachable(err) {
			return nil // a server responds, even if it is not ready yet
		}
	}
	return err
}

// Connect returns a client for a login. retries is as in client.Config.
func (a *App) Connect(target Context, retries int) *client.Client {
	return a.Client(client.Config{
		Servers: target.Servers(), Token: target.Token, Retries: retries, Renew: a.renewal(target), Waiting: a.waiting, Workspace: a.Home(),
	})
}

// Client returns a client that identifies itself as this program.
func (a *App) Client(config client.Config) *client.Client {
	config.HTTP, config.UserAgent = a.HTTP, "tunemesh-cli/"+a.Version.Version
	return client.New(config)
}

// Home returns the workspace that the user has chosen, or "".
func (a *App) Home() string { return cmp.Or(a.Workspace, a.Getenv("TUNEMESH_WORKSPACE")) }

// Target returns the mesh to talk to. Flags take precedence over the environment,
// and the environment over the context file.
func (a *App) Target() (Context, error) {
	t := Context{Server: cmp.Or(strings.Join(a.Servers, ","), a.Getenv("TUNEMESH_SERVER"))}
	t.Token = cmp.Or(a.Token, a.Getenv("TUNEMESH_TOKEN"))
	if t.Server == "" || t.Token == "" {
		path, err := ContextPath(a.Getenv)
		if err != nil {
			return t, err
		}
		saved, err := LoadLogins(path)
		if err != nil {
			return t, err
		}
		t.Server = cmp.Or(t.Server, saved.Server)
		if t.Token == "" {
			login := saved.loginFor(t.Servers())
			t.Token, t.Refresh = login.Token, login.Refresh
		}
	}
	if len(t.Servers()) == 0 {
		return t, &Error{Code: ExitUnreachable, Title: "no server configured", Hint: "start one on this machine with `tunemesh dev`, or set a server with --server, TUNEMESH_SERVER or `tunemesh login`"}
	}
	for _, s := range t.Servers() {
		if u, err := url.Parse(s); err != nil || u.Host == "" || (u.Scheme != "http" && u.Scheme != "https") {
			return t, Invalid("write it as http://HOST:PORT or https://HOST:PORT", "invalid server address %q", Clip(s))
		}
	}
	return t, nil
}

// WorkspaceFlag adds the flag that chooses a workspace.
func (a *App) WorkspaceFlag(c *cobra.Command) {
	c.PersistentFlags().StringVar(&a.Workspace, "workspace", "", "`name` of the workspace for what you create, and the only one to list (TUNEMESH_WORKSPACE)")
	a.CompleteFlag(c, "workspace", Workspaces)
}
