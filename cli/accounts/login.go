package accounts

import (
	"fmt"
	"os/exec"
	"runtime"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/app"
)

// loginFlags say how to log in.
type loginFlags struct {
	email, ca string
	provider  bool
}

// LoginCommand returns `tunemesh login`.
func LoginCommand(a *app.App) *cobra.Command {
	var f loginFlags
	c := &cobra.Command{
		Use:   "login [SERVER]",
		Short: "Log in to a mesh",
		Long: `Log in to a mesh, and use it for all other commands.

In a terminal, the command opens the web UI, where you sign in and compare a code.
With --email it asks for your password instead. With --provider you approve the code
at the OpenID provider of the mesh, on any device. A program reads an access token
from TUNEMESH_TOKEN or from standard input.

The login is saved in tunemesh/context.json under $XDG_CONFIG_HOME (default
~/.config), which only you can read. It lasts 30 days, or until "tunemesh logout".
"tunemesh dev" saves a login for its mesh itself.

Logins for other meshes are kept. --server selects one of them for a single command;
log in to its server again to use it by default. The other servers of a cluster are
saved too, and used when the first does not respond.

With --json: {"server", "path"}.`,
		Example: `  tunemesh login https://mesh.example.org
  tunemesh login https://mesh.example.org --email anna@example.org
  tunemesh login https://mesh.example.org < token.txt`,
		RunE: a.Offline(func(c *app.Call) error { return logIn(c, f) }),
	}
	c.Flags().StringVar(&f.email, "email", "", "log in with this e-mail address and a password")
	c.Flags().BoolVar(&f.provider, "provider", false, "approve the login at the OpenID provider of the mesh")
	c.Flags().StringVar(&f.ca, "ca", "", "`FINGERPRINT` of the cluster's CA, if you know it; otherwise the command asks whether it is right")
	return c
}

func logIn(c *app.Call, f loginFlags) error {
	if len(c.Args) == 1 {
		c.Servers = []string{c.Args[0]}
	}
	if f.email != "" && f.provider {
		return app.Usage(c.Cmd, "use either --email or --provider, not both")
	}
	path, err := app.ContextPath(c.Getenv)
	if err != nil {
		return err
	}
	target, err := c.Target()
	if err != nil {
		return err
	}
	var mark string
	given := c.Token != "" || c.Getenv("TUNEMESH_TOKEN") != ""
	switch in, terminal := c.Terminal(); {
	case f.email != "" || f.provider:
		mark, err = loginAccount(c, &target, f, loadMarks(path))
	case given:
	case terminal && (target.Token == "" || !works(c, target)):
		mark, err = loginAccount(c, &target, f, loadMarks(path))
	case !terminal:
		var token string
		if token, err = app.ReadLine(in); token != "" {
			target.Token, target.Refresh = token, ""
		}
	}
	if err != nil {
		return err
	}
	c.Mesh = c.Connect(target, -1)
	if _, err := c.Mesh.Jobs(c.Ctx); err != nil { // unlike Version, this needs a token
		return err
	}
	others := otherServers(c, target)
	target.Server = strings.Join(append(target.Servers(), others...), ",")
	if err := app.SaveContext(path, target); err != nil {
		return err
	}
	err = saveMark(path, target.Servers(), mark)
	return c.Result(map[string]string{"server": target.Server, "path": path}, err, func() {
		c.Printf("Logged in to %s%s. Saved in %s.\n", target.Servers()[0], loggedInAs(c), path)
		if len(others) > 0 {
			c.Printf("If it does not respond, commands use %s.\n", strings.Join(others, " or "))
		}
	})
}

// loggedInAs says who has logged in.
func loggedInAs(c *app.Call) string {
	if who, err := c.Mesh.Session(c.Ctx); err == nil && who.Name != "" {
		return " as " + app.Clip(who.Name)
	}
	return ""
}

// works reports whether a saved login is still valid.
func works(c *app.Call, target app.Context) bool {
	_, err := c.Connect(target, -1).Jobs(c.Ctx)
	return err == nil || app.IsUnreachable(err)
}

// otherServers returns the other servers of the cluster, so that commands work while one of them is
// down. They get the token only if their certificates prove that they belong to the same cluster.
func otherServers(c *app.Call, target app.Context) []string {
	token, err := api.ParseToken(target.Token)
	if err != nil || len(token.CA) == 0 {
		return nil
	}
	var out []string
	peers, _ := c.Mesh.Peers(c.Ctx) // the login is useful without them
	for _, p := range peers {
		if strings.HasPrefix(p.URL, "https://") && !slices.Contains(target.Servers(), p.URL) {
			out = append(out, p.URL)
		}
	}
	return out
}

// OpenCommand returns `tunemesh open`.
func OpenCommand(a *app.App) *cobra.Command {
	var printOnly bool
	c := &cobra.Command{
		Use:   "open",
		Short: "Open the web UI in your browser, signed in",
		Long: `Open the web UI in your browser, signed in as the owner of your access token. The link works
once, for 10 minutes. On a machine without a screen, open the printed link on another one.
With --json: {"url", "code", "expires_at"}.`,
		Example: `  tunemesh open
  tunemesh open --print`,
		RunE: a.Online(func(c *app.Call) error {
			code, err := c.Mesh.CreateSignInCode(c.Ctx)
			if err != nil {
				return err
			}
			link := api.SignInLink(c.Login.Servers()[0], code)
			if c.JSON {
				return c.PrintJSON(struct {
					URL string `json:"url"`
					api.SignInCode
				}{link, code})
			}
			c.Println(link)
			if !printOnly && c.Screen.Terminal && browse(a, link) != nil {
				fmt.Fprintln(c.Err, "No browser found here: open the link yourself.")
			}
			return nil
		}),
	}
	c.Flags().BoolVar(&printOnly, "print", false, "only print the link")
	return c
}

// browse opens a link in the user's browser.
func browse(a *app.App, link string) error {
	program := map[string][]string{"darwin": {"open"}, "windows": {"rundll32", "url.dll,FileProtocolHandler"}}[runtime.GOOS]
	if program == nil {
		if a.Getenv("DISPLAY") == "" && a.Getenv("WAYLAND_DISPLAY") == "" {
			return exec.ErrNotFound
		}
		program = []string{"xdg-open"}
	}
	return exec.Command(program[0], append(program[1:], link)...).Start()
}
