package app

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/cli/format"
)

// Options configures the commands. Tests replace HTTP, Now, Getenv and ScreenOf. The other functions need the trainer
// or the control plane, so the program supplies them; a command that is run must have its function.
type Options struct {
	// Version is the version of this program.
	Version api.Version
	// HTTP sends the requests to the mesh; nil uses the client's default.
	HTTP *http.Client
	// Now is the clock. Times are shown in its location.
	Now func() time.Time
	// Getenv reads the environment.
	Getenv func(string) string
	// Screen describes an output; nil asks the operating system.
	ScreenOf func(io.Writer) Screen
	// NewClusterSecret generates a cluster secret for `token new-cluster`.
	NewClusterSecret func() string
	// InitialToken derives the first token with a role from a cluster secret for `token initial`.
	InitialToken func(clusterSecret string, role api.Role) (string, error)
	// Recover implements `cluster recover`.
	Recover Recoverer
	// ThrowAway implements `backup drill`.
	ThrowAway func(ctx context.Context) (ThrowAway, error)
	// Import prepares models for `model import`.
	Import Importer
	// Preview implements `dataset preview`. Without it, data are not checked before they are sent.
	Preview Previewer
	// Names finds names for `dataset redact`.
	Names NameFinder
	// Load loads models for `chat`.
	Load Loader
}

// App is the state that all commands share.
type App struct {
	Options
	Servers []string
	Token   string
	JSON    bool
	// workspace is that of --workspace.
	Workspace string
	waiting   func(why *api.Problem, d time.Duration) // tells the user that a rate limit was reached
}

// New fills in the defaults of the options.
func New(o Options) *App {
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Getenv == nil {
		o.Getenv = os.Getenv
	}
	if o.ScreenOf == nil {
		o.ScreenOf = func(w io.Writer) Screen { return ScreenOf(w, o.Getenv) }
	}
	return &App{Options: o}
}

// Call is one execution of a command.
type Call struct {
	*App
	Ctx    context.Context
	Cmd    *cobra.Command
	Args   []string
	Out    io.Writer      // results
	Err    io.Writer      // progress and notes
	Screen Screen         // of out
	Mesh   *client.Client // nil until Dial
	Login  Context        // what Dial has connected to

	cleanups  []func() error
	unwritten error // of the first table that could not be written
}

// Offline wraps a command that needs no connection.
func (a *App) Offline(run func(*Call) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		c := a.newCall(cmd, args)
		a.waiting = func(why *api.Problem, _ time.Duration) {
			fmt.Fprintln(c.Err, UpperFirst(format.Clean(why.Detail))+". Waiting.")
		}
		defer func() {
			for _, undo := range slices.Backward(c.cleanups) {
				_ = undo()
			}
		}()
		err := run(c)
		return cmp.Or(err, c.unwritten)
	}
}

func (a *App) newCall(cmd *cobra.Command, args []string) *Call {
	out := cmd.OutOrStdout()
	ctx := cmp.Or(cmd.Context(), context.Background())
	return &Call{App: a, Ctx: ctx, Cmd: cmd, Args: slices.Clone(args), Out: out, Err: cmd.ErrOrStderr(), Screen: a.ScreenOf(out)}
}

// Online wraps a command that talks to the mesh. If its first arguments name things of these kinds, the
// command gets their ids.
func (a *App) Online(run func(*Call) error, kinds ...Kind) func(*cobra.Command, []string) error {
	return a.Offline(func(c *Call) error {
		if err := c.Dial(); err != nil {
			return err
		}
		if err := c.Resolve(kinds...); err != nil {
			return err
		}
		return run(c)
	})
}

// Arg returns the argument at an index, or "" if it was left out.
func (c *Call) Arg(i int) string {
	if i < len(c.Args) {
		return c.Args[i]
	}
	return ""
}

// Cleanup calls undo when the command has ended.
func (c *Call) Cleanup(undo func() error) { c.cleanups = append(c.cleanups, undo) }

// TempDir returns a new folder that only this user can read. It is removed when the command has ended.
func (c *Call) TempDir() (string, error) {
	dir, err := os.MkdirTemp("", "tunemesh-"+c.Cmd.Name()+"-")
	if err == nil {
		c.Cleanup(func() error { return os.RemoveAll(dir) })
	}
	return dir, err
}
