package service

import (
	"cmp"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/cli/settings"
	"github.com/tunemesh/tunemesh/nodeagent/launcher/remote"
	"github.com/tunemesh/tunemesh/nodeagent/worker"
)

// Worker returns `tunemesh worker`.
func Worker() *cobra.Command {
	c := worker.Config{}
	var ticketFile string
	cmd := &cobra.Command{
		Use:   "worker",
		Short: "Run one stage for a node agent on another machine",
		Long: `Run one stage for a node agent on another machine. You do not start workers
yourself: a node agent with --launcher nomad or kubernetes asks the cluster to.

The worker gets a ticket from the agent, in TUNEMESH_WORKER_TICKET or a file. The
ticket contains the agent's address and a key for this one stage. The worker gets
the stage's files from the agent, runs it, and sends its output and files back.

On SIGTERM, the stage saves a checkpoint. Another attempt continues from there.`,
		Example: `  TUNEMESH_WORKER_TICKET=https://10.0.0.7:7705/... tunemesh worker
  tunemesh worker --ticket-file local/ticket --data-dir local/stage`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := startLogging(cmd); err != nil {
				return err
			}
			text, err := settings.Secret(ticketFile, remote.EnvTicket)
			if err != nil {
				return err
			}
			if text == "" {
				return fmt.Errorf("no ticket: a node agent passes one in %s or --ticket-file", remote.EnvTicket)
			}
			if c.Ticket, err = remote.ParseTicket(text); err != nil {
				return err
			}
			c.Dir = cmp.Or(c.Dir, filepath.Join(os.TempDir(), "tunemesh-worker"))
			c.Logger = slog.Default()
			return worker.Run(cmd.Context(), c)
		},
	}
	f := cmd.Flags()
	f.StringVar(&ticketFile, "ticket-file", "", "`FILE` with the ticket (default: the ticket is in TUNEMESH_WORKER_TICKET)")
	f.StringVar(&c.Dir, "data-dir", "", "`FOLDER` for the stage's files, which are deleted at its end (default: tunemesh-worker in the folder for temporary files)")
	f.StringVar(&c.Cache, "cache-dir", "", "`FOLDER` for inputs, which the workers of a machine can share (default: cache in the data folder)")
	f.Int64Var(&c.CacheBytes, "cache-bytes", 50<<30, "maximum `BYTES` of the cache")
	f.DurationVar(&c.Grace, "grace", 20*time.Second, "`time` for the stage to save a checkpoint after SIGTERM")
	logFlags(cmd, "info")
	return cmd
}
