package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/tunemesh/tunemesh/api"
)

// loginFlags say how to log in.
type loginFlags struct {
	email, ca string
	provider  bool
}

func (a *app) loginCommand() *cobra.Command {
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
saved too, and used when the first does not answer.

With --json: {"server", "path"}.`,
		Example: `  tunemesh login https://mesh.example.org
  tunemesh login https://mesh.example.org --email anna@example.org
  tunemesh login https://mesh.example.org < token.txt`,
		Args: atMost(1),
		RunE: a.offline(func(c *call) error { return c.login(f) }),
	}
	c.Flags().StringVar(&f.email, "email", "", "log in with this e-mail address and a password")
	c.Flags().BoolVar(&f.provider, "provider", false, "approve the login at the OpenID provider of the mesh")
	c.Flags().StringVar(&f.ca, "ca", "", "`FINGERPRINT` of the cluster's CA, if you know it; otherwise the command asks whether it is right")
	return c
}

func (c *call) login(f loginFlags) error {
	if len(c.args) == 1 {
		c.servers = []string{c.args[0]}
	}
	if f.email != "" && f.provider {
		return usage(c.cmd, "use either --email or --provider, not both")
	}
	path, err := ContextPath(c.Getenv)
	if err != nil {
		return err
	}
	target, err := c.target()
	if err != nil {
		return err
	}
	var mark string
	given := c.token != "" || c.Getenv("TUNEMESH_TOKEN") != ""
	switch in, terminal := c.terminal(); {
	case f.email != "" || f.provider:
		mark, err = c.loginAccount(&target, f, loadMarks(path))
	case given:
	case terminal && (target.Token == "" || !c.works(target)):
		mark, err = c.loginAccount(&target, f, loadMarks(path))
	case !terminal:
		var token string
		if token, err = readLine(in); token != "" {
			target.Token, target.Refresh = token, ""
		}
	}
	if err != nil {
		return err
	}
	if c.mesh, err = c.connect(target, -1); err != nil {
		return err
	}
	if _, err := c.mesh.Jobs(c.ctx); err != nil { // unlike Version, this needs a token
		return err
	}
	others := c.otherServers(target)
	target.Server = strings.Join(append(target.list(), others...), ",")
	if err := SaveContext(path, target); err != nil {
		return err
	}
	if err := saveMark(path, target.list(), mark); err != nil {
		return err
	}
	if c.json {
		return c.printJSON(map[string]string{"server": target.Server, "path": path})
	}
	fmt.Fprintf(c.out, "Logged in to %s%s. Saved in %s.\n", target.list()[0], c.as(), path)
	if len(others) > 0 {
		fmt.Fprintf(c.out, "If it does not answer, commands use %s.\n", strings.Join(others, " or "))
	}
	return nil
}

// as says who has logged in.
func (c *call) as() string {
	if m, ok := c.mesh.(accountMesh); ok {
		if who, err := m.Session(c.ctx); err == nil && who.Name != "" {
			return " as " + clip(who.Name)
		}
	}
	return ""
}

// works reports whether a saved login is still valid.
func (c *call) works(target Context) bool {
	m, err := c.connect(target, -1)
	if err != nil {
		return false
	}
	_, err = m.Jobs(c.ctx)
	return err == nil || unreachable(err)
}

// otherServers returns the other servers of the cluster, so that commands work while one of them is
// down. They get the token only if their certificates prove that they belong to the same cluster.
func (c *call) otherServers(target Context) []string {
	m, ok := c.mesh.(clusterMesh)
	token, err := api.ParseToken(target.Token)
	if !ok || err != nil || len(token.CA) == 0 {
		return nil
	}
	var out []string
	peers, _ := m.Peers(c.ctx) // the login is useful without them
	for _, p := range peers {
		if strings.HasPrefix(p.URL, "https://") && !slices.Contains(target.list(), p.URL) {
			out = append(out, p.URL)
		}
	}
	return out
}

// terminal returns standard input, and whether a person types there.
func (c *call) terminal() (io.Reader, bool) {
	in := c.cmd.InOrStdin()
	f, ok := in.(*os.File)
	return in, ok && term.IsTerminal(int(f.Fd()))
}

// askSecret reads a password from a terminal without echo, or from a line of standard input.
func (c *call) askSecret(prompt string) (string, error) {
	in, terminal := c.terminal()
	if !terminal {
		return readLine(in)
	}
	fmt.Fprint(c.err, prompt)
	data, err := term.ReadPassword(int(in.(*os.File).Fd()))
	fmt.Fprintln(c.err)
	if err != nil {
		return "", fmt.Errorf("read from the terminal: %w", err)
	}
	return string(data), nil
}

// readLine reads one line, and nothing after it: there may be a second one to read.
func readLine(in io.Reader) (string, error) {
	var line []byte
	for b := make([]byte, 1); len(line) < 64<<10; {
		n, err := in.Read(b)
		if n == 1 && b[0] == '\n' {
			break
		}
		line = append(line, b[:n]...)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return "", fmt.Errorf("read from standard input: %w", err)
		}
	}
	return strings.TrimSpace(string(line)), nil
}
