package cli

import (
	"slices"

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

// Commands returns the client commands for the program's root command. Pass the
// error of an execution to Report, which prints it and returns the exit code.
func Commands(o app.Options) []*cobra.Command {
	a := app.New(o)
	commands := []*cobra.Command{datasets.Command(a), jobs.Command(a), nodes.Command(a), jobs.ArtifactCommand(a), models.Command(a), jobs.CheckpointCommand(a), cluster.StorageCommand(a), cluster.GCCommand(a), cluster.StatusCommand(a), backups.SnapshotCommand(a), backups.Command(a), cluster.AuditCommand(a), cluster.Command(a), accounts.TokenCommand(a), accounts.UserCommand(a), accounts.WorkspaceCommand(a), accounts.LoginCommand(a), accounts.LogoutCommand(a), talk.DeploymentCommand(a), cluster.EventsCommand(a), accounts.OpenCommand(a), ai.Command(a), ai.MCPCommand(a), cluster.VersionCommand(a)}
	if a.Load != nil {
		commands = append(commands, talk.ChatCommand(a))
	}
	for _, c := range commands {
		if slices.Contains([]string{"dataset", "job", "model", "deployment"}, c.Name()) {
			a.WorkspaceFlag(c)
		}
		flags := c.PersistentFlags()
		a.MeshFlags(flags)
		flags.BoolVar(&a.JSON, "json", false, "print the API's answer as JSON; streams print one object per line")
		app.Prepare(c)
	}
	return commands
}
