// Command tunemesh contains all of Tunemesh in one binary: control plane, node agent,
// trainer and client. This package parses the command line and connects the other
// packages.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/controlplane"
	"github.com/tunemesh/tunemesh/controlplane/trust"
)

// Set by the linker.
var (
	version = "dev"
	commit  = "unknown"
)

func build() api.Version {
	return api.Version{Version: version, Commit: commit, Go: runtime.Version(), Protocol: api.ProtocolVersion}
}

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

// exitError ends the program with an exit code. If err is nil, nothing is printed.
type exitError struct {
	code int
	err  error
}

func (e exitError) Error() string {
	if e.err == nil {
		return fmt.Sprintf("exit code %d", e.code)
	}
	return e.err.Error()
}

func (e exitError) Unwrap() error { return e.err }

// Exit returns the exit code for app.Run, and whether to print nothing.
func (e exitError) Exit() (code int, silent bool) { return e.code, e.err == nil }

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
	root.AddGroup(
		&cobra.Group{ID: "start", Title: "Start here:"},
		&cobra.Group{ID: "client", Title: "Use a mesh:"},
		&cobra.Group{ID: "roles", Title: "Run and set up nodes and servers:"},
	)
	dev, server, agent := newDev(), newControlPlane(), newNodeAgent()
	for _, c := range []*cobra.Command{newDemo(), dev} {
		c.GroupID = "start"
		root.AddCommand(c)
	}
	for _, c := range []*cobra.Command{server, agent, newConfig(server, agent, dev), newWorker(), newDoctor(), newTrainer(), newInference(), newEngine(), newUpgrade(), newHealth()} {
		c.GroupID = "roles"
		root.AddCommand(c)
	}
	for _, c := range cli.Commands(app.Options{Version: build(), NewClusterSecret: func() string { return trust.NewSecret().String() }, InitialToken: controlplane.InitialToken, Recover: recoverCluster, ThrowAway: throwAwayMesh, Import: importModel, Preview: previewDataset, Names: findNames, Load: loadModel}) {
		c.GroupID = "client"
		root.AddCommand(c)
	}
	return root
}
