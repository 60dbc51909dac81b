package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/cli/format"
)

// Options configures the client commands. The zero value is right for the real
// program; tests replace parts of it.
type Options struct {
	// Version is the version of this program.
	Version api.Version
	// Connect opens a connection to a mesh; nil uses the real client.
	Connect func(Context) (Mesh, error)
	// HTTP sends the requests of the real client; nil uses the client's default.
	HTTP *http.Client
	// Now is the clock. Times are shown in its location.
	Now func() time.Time
	// Getenv reads the environment.
	Getenv func(string) string
	// Screen describes an output; nil asks the operating system.
	Screen func(io.Writer) Screen
	// NewClusterSecret generates a cluster secret for `token new-cluster`; nil omits
	// the command.
	NewClusterSecret func() string
	// InitialToken derives the first token with a role from a cluster secret for `token initial`; nil
	// omits the command.
	InitialToken func(clusterSecret string, role api.Role) (string, error)
	// Recover implements `cluster recover`; nil omits the command.
	Recover Recoverer
	// ThrowAway implements `backup drill`; nil omits the command.
	ThrowAway func(ctx context.Context) (ThrowAway, error)
	// Import prepares models for `model import`; nil omits the command.
	Import Importer
	// Preview implements `dataset preview`; nil omits the command.
	Preview Previewer
	// Names finds names for `dataset redact`; nil omits the command.
	Names NameFinder
	// Load loads models for `chat`; nil omits the command.
	Load Loader
}

// app is the state that all commands share.
type app struct {
	Options
	servers []string
	token   string
	json    bool
	// workspace is that of --workspace.
	workspace string
	waiting   func(why *api.Problem, d time.Duration) // tells the user that a rate limit was reached
}

// newApp fills in the defaults of the options.
func newApp(o Options) *app {
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Getenv == nil {
		o.Getenv = os.Getenv
	}
	if o.Screen == nil {
		o.Screen = func(w io.Writer) Screen { return screenOf(w, o.Getenv) }
	}
	return &app{Options: o}
}

// meshFlags adds the flags that say which mesh to talk to.
func (a *app) meshFlags(flags *pflag.FlagSet) {
	flags.StringSliceVar(&a.servers, "server", nil, "base `URL` of a server; separate several with commas (TUNEMESH_SERVER)")
	flags.StringVar(&a.token, "token", "", "access token; TUNEMESH_TOKEN keeps it out of the process list")
}

// Commands returns the client commands for the program's root command. Pass the
// error of an execution to Report, which prints it and returns the exit code.
func Commands(o Options) []*cobra.Command {
	a := newApp(o)
	commands := []*cobra.Command{a.datasetCommand(), a.jobCommand(), a.nodeCommand(), a.artifactCommand(), a.modelCommand(), a.checkpointCommand(), a.storageCommand(), a.gcCommand(), a.statusCommand(), a.snapshotCommand(), a.backupCommand(), a.auditCommand(), a.clusterCommand(), a.tokenCommand(), a.userCommand(), a.workspaceCommand(), a.loginCommand(), a.logoutCommand(), a.deploymentCommand(), a.eventsCommand(), a.openCommand(), a.aiCommand(), a.mcpCommand(), a.versionCommand()}
	if a.Load != nil {
		commands = append(commands, a.chatCommand())
	}
	for _, c := range commands {
		if slices.Contains([]string{"dataset", "job", "model", "deployment"}, c.Name()) {
			a.workspaceFlag(c)
		}
		flags := c.PersistentFlags()
		a.meshFlags(flags)
		flags.BoolVar(&a.json, "json", false, "print the API's answer as JSON; streams print one object per line")
		prepare(c)
	}
	return commands
}

// prepare sets what all commands share: errors are returned instead of printed,
// and a wrong command line is a usage error. It can be called repeatedly.
func prepare(c *cobra.Command) {
	c.SilenceErrors, c.SilenceUsage = true, true
	c.SuggestionsMinimumDistance = 2
	// Wrap flag descriptions at the same width as other texts.
	c.SetUsageTemplate(strings.ReplaceAll(c.UsageTemplate(), ".FlagUsages |", ".FlagUsagesWrapped 100 |"))
	c.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		if words := c.Flags().Args(); c.HasSubCommands() && len(words) > 0 { // the flag belongs to a mistyped subcommand
			return noCommand(c, words[0])
		}
		var unknown *pflag.NotExistError
		if errors.As(err, &unknown) && c.Flags().Lookup("set") != nil {
			name := strings.ReplaceAll(unknown.GetSpecifiedName(), "-", "_")
			if near := contract.Suggest(name); len(near) > 0 && len(name) > 1 {
				return invalid("settings of the job are written as --set "+near[0]+"=VALUE", "%s", err)
			}
		}
		return usage(c, "%s", err)
	})
	if check := c.Args; check != nil {
		c.Args = func(c *cobra.Command, args []string) error { return asUsage(c, check(c, args)) }
	}
	if c.HasSubCommands() && c.RunE == nil {
		c.Args = cobra.ArbitraryArgs
		c.RunE = func(c *cobra.Command, args []string) error {
			if len(args) == 0 {
				return c.Help()
			}
			return noCommand(c, args[0])
		}
	}
	for _, child := range c.Commands() {
		prepare(child)
	}
}

// noCommand reports an unknown command and suggests similar ones.
func noCommand(group *cobra.Command, word string) error {
	message := fmt.Sprintf("unknown command %q", strings.TrimSpace(group.CommandPath()+" "+clip(word)))
	if near := group.SuggestionsFor(word); len(near) > 0 {
		message += "; did you mean " + strings.Join(near, " or ") + "?"
	}
	return usage(group, "%s", message)
}

// call is one execution of a command.
type call struct {
	*app
	ctx  context.Context
	cmd  *cobra.Command
	args []string
	out  io.Writer // results
	err  io.Writer // progress and notes
	scr  Screen    // of out
	mesh Mesh
	// submitted is the size of the data that job submit has read.
	submitted *api.PlanData
}

// offline wraps a command that needs no connection.
func (a *app) offline(run func(*call) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		c := &call{app: a, ctx: cmd.Context(), cmd: cmd, args: args, out: cmd.OutOrStdout(), err: cmd.ErrOrStderr()}
		if c.ctx == nil {
			c.ctx = context.Background()
		}
		c.scr = a.Screen(c.out)
		a.waiting = func(why *api.Problem, _ time.Duration) {
			fmt.Fprintln(c.err, upperFirst(format.Clean(why.Detail))+". Waiting.")
		}
		return run(c)
	}
}

// online wraps a command that talks to the mesh.
func (a *app) online(run func(*call) error) func(*cobra.Command, []string) error {
	return a.offline(func(c *call) error {
		if err := c.dial(); err != nil {
			return err
		}
		return run(c)
	})
}

// dial connects and checks once that a server answers, so that a user who forgot to
// start the mesh does not have to wait for the client's retries.
func (c *call) dial() error {
	target, err := c.target()
	if err != nil {
		return err
	}
	if c.mesh, err = c.connect(target, 0); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(c.ctx, 10*time.Second)
	defer cancel()
	for range target.list() {
		if err = c.mesh.Ready(ctx); err == nil || !unreachable(err) {
			return nil // a server answers, even if it is not ready yet
		}
	}
	return err
}

// connect creates the client, which retries failed requests up to retries times.
func (a *app) connect(target Context, retries int) (Mesh, error) {
	if a.Connect != nil {
		return a.Connect(target)
	}
	return client.New(client.Config{
		Servers: target.list(), Token: target.Token, HTTP: a.HTTP, Retries: retries, Renew: a.renewal(target), Waiting: a.waiting,
		UserAgent: "tunemesh-cli/" + a.Version.Version,
		Workspace: a.home(),
	}), nil
}

// home returns the workspace that the user has chosen, or "".
func (a *app) home() string { return cmp.Or(a.workspace, a.Getenv("TUNEMESH_WORKSPACE")) }

// location returns the time zone in which times are shown.
func (a *app) location() *time.Location { return a.Now().Location() }
