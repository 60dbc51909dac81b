package cli

import (
	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/cli/accounts"
	"github.com/tunemesh/tunemesh/cli/ai"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/backups"
	"github.com/tunemesh/tunemesh/cli/cluster"
	"github.com/tunemesh/tunemesh/cli/datasets"
	"github.com/tunemesh/tunemesh/cli/jobs"
	"github.com/tunemesh/tunemesh/cli/models"
	"github.com/tunemesh/tunemesh/cli/nodes"
	"github.com/tunemesh/tunemesh/cli/talk"
)

// Commands returns the client commands for the program's root command, which app.Run runs.
func Commands(o app.Options) []*cobra.Command {
	a := app.New(o)
	commands := []*cobra.Command{datasets.Command(a), jobs.Command(a), models.Command(a), talk.DeploymentCommand(a)}
	for _, c := range commands {
		a.WorkspaceFlag(c)
	}
	commands = append(commands,
		jobs.ArtifactCommand(a), jobs.CheckpointCommand(a), nodes.Command(a), ai.Command(a), ai.MCPCommand(a), talk.ChatCommand(a),
		cluster.Command(a), cluster.StatusCommand(a), cluster.StorageCommand(a), cluster.GCCommand(a),
		cluster.EventsCommand(a), cluster.AuditCommand(a), cluster.VersionCommand(a), backups.Command(a), backups.SnapshotCommand(a),
		accounts.LoginCommand(a), accounts.LogoutCommand(a), accounts.OpenCommand(a),
		accounts.UserCommand(a), accounts.TokenCommand(a), accounts.WorkspaceCommand(a),
	)
	for _, c := range commands {
		a.MeshFlags(c.PersistentFlags())
		c.PersistentFlags().BoolVar(&a.JSON, "json", false, "print the API's response as JSON; streams print one object per line")
		checkArgs(c)
		app.Prepare(c)
	}
	return commands
}

// checkArgs makes each command check its arguments against its usage line, unless it has its own check.
func checkArgs(c *cobra.Command) {
	if c.Args == nil && !c.HasSubCommands() {
		c.Args = app.ArgsOf(c.Use)
	}
	for _, child := range c.Commands() {
		checkArgs(child)
	}
}
