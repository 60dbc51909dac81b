// Command tunemesh contains all of Tunemesh in one binary: control plane, node agent,
// trainer and client. This package only connects the others.
package main

import (
	"context"
	"os"
	"os/signal"
	"runtime"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/doctor"
	"github.com/tunemesh/tunemesh/cli/engine"
	"github.com/tunemesh/tunemesh/cli/inference"
	"github.com/tunemesh/tunemesh/cli/service"
	"github.com/tunemesh/tunemesh/cli/trainer"
	"github.com/tunemesh/tunemesh/cli/upgrade"
	"github.com/tunemesh/tunemesh/controlplane"
	"github.com/tunemesh/tunemesh/controlplane/trust"
)

// Set by the linker.
var (
	version    = "dev"
	commit     = "unknown"
	releaseKey string // the public key that releases must be signed with
)

func main() { os.Exit(run()) }

func run() int {
	// Handle internal child processes first: they must start fast and ignore signals.
	if code, ours := runChild(os.Args[1:]); ours {
		return code
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	return app.Run(ctx, newRoot(), os.Args[1:], os.Stderr)
}

func newRoot() *cobra.Command {
	root := &cobra.Command{
		Use:   "tunemesh",
		Short: "Fine-tune language models on your data, on your machines",
		Long: `Tunemesh fine-tunes language models on the machines you have. It runs a pipeline
of stages - dataset, validation, preprocessing, training, evaluation, export -
on any number of nodes and finishes it even if machines fail or restart.

You do not need to install anything else. To try it on one machine:

  tunemesh demo        run the whole pipeline on sample data, about a minute
  tunemesh dev         start a mesh of one node for your own data

Exit codes: 0 success; 1 a job, check or demo failed; 2 usage error; 3 server
unreachable; 4 request refused; 5 internal error; 130 interrupted.`,
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	group := func(id, title string, commands ...*cobra.Command) {
		root.AddGroup(&cobra.Group{ID: id, Title: title})
		for _, c := range commands {
			c.GroupID = id
			root.AddCommand(c)
		}
	}
	v := api.Version{Version: version, Commit: commit, Go: runtime.Version(), Protocol: api.ProtocolVersion}
	dev, server, agent := service.Dev(v), service.ControlPlane(v), service.NodeAgent(v)

	group("start", "Start here:", service.Demo(v), dev)
	group("client", "Use a mesh:", clientCommands(v)...)
	group("roles", "Run and set up nodes and servers:",
		server, agent, service.Worker(), service.Config(server, agent, dev), service.Health(),
		doctor.Command(v), engine.Command(), inference.Command(v), trainer.Command(v), upgrade.Command(v, releaseKey))
	return root
}

// clientCommands passes the client commands the few parts of the control plane and the trainer that they need,
// since they must not import them.
func clientCommands(v api.Version) []*cobra.Command {
	models := trainer.Models{Version: v.Version}
	return cli.Commands(app.Options{
		Version:          v,
		NewClusterSecret: func() string { return trust.NewSecret().String() },
		InitialToken:     controlplane.InitialToken,
		Recover:          service.Recover,
		ThrowAway:        func(ctx context.Context) (app.ThrowAway, error) { return service.ThrowAway(ctx, v) },
		Import:           models.Import,
		Names:            models.FindNames,
		Preview:          trainer.Preview,
		Load:             inference.Load,
	})
}
