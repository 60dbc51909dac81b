package cluster

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/cli/table"
	"github.com/tunemesh/tunemesh/internal/human"
)

// recoverRisk is part of the help and of the command's output.
const recoverRisk = `Data loss: changes that the other servers accepted but did not send to this one are lost. If several
servers survive, recover the one whose last entry has the highest term, then the highest index, and
start the others with an empty data folder.

Never start the lost servers from their old disks again: two of them would form a quorum of the old
cluster.`

func clusterRecover(a *app.App) *cobra.Command {
	var dir string
	var yes bool
	c := &cobra.Command{
		Use:   "recover",
		Short: "Recover a cluster from one surviving server",
		Long: `When two of three servers, or three of five, have lost their disks, the remaining servers have no
quorum and stop working. This command makes one surviving server the only voter of its cluster, with
the state on its disk. Run it on that server's machine while the server is stopped. It refuses to
run while another server of the cluster responds.

` + recoverRisk + `

Without --yes the command only shows what it finds. With --yes it first makes a copy of the Raft
folder. Afterwards start the server as before, then add new servers.
With --json: the findings.`,
		Example: `  sudo systemctl stop tunemesh-controlplane && tunemesh cluster recover
  tunemesh cluster recover --data-dir /var/lib/tunemesh/controlplane --yes`,
		RunE: a.Offline(func(c *app.Call) error {
			r, err := a.Recover(c.Ctx, dir, yes)
			if err != nil {
				return err
			}
			if err := printRecovery(c, r); err != nil || yes {
				return err
			}
			return &app.Error{Code: app.ExitRefused, Title: "nothing was changed", Hint: "run the command with --yes to recover the cluster"}
		}),
	}
	c.Flags().StringVar(&dir, "data-dir", "/var/lib/tunemesh/controlplane", "data `FOLDER` of the surviving server")
	c.Flags().BoolVar(&yes, "yes", false, "recover the cluster")
	return c
}

func printRecovery(c *app.Call, r app.Recovery) error {
	return c.Result(r, nil, func() {
		f := c.Facts()
		f.Add("Server", r.Server.Name+" ("+r.Server.ID+")")
		f.Add("Last entry", fmt.Sprintf("term %d, index %d", r.LastTerm, r.LastIndex))
		f.Add("Contents", fmt.Sprintf("%s, %s, %s",
			human.Plural(r.OpenJobs, "unfinished job"), human.Plural(r.Attempts, "running attempt"), human.Plural(r.Datasets, "dataset")))
		f.Print()
		c.Println("\nUnreachable servers")
		t := table.Table{Columns: []table.Column{{Title: "NAME", Shrink: 8}, {Title: "ID"}, {Title: "VOTER"}, {Title: "URL", Shrink: 16}}}
		for _, o := range r.Others {
			t.Row(o.Name, o.ID, app.If(o.Voter, "yes", "not yet"), o.URL)
		}
		c.Table(&t)
		c.Printf("\n%s\n\n", recoverRisk)
		if r.Done {
			c.Printf("Done: %s is now the only voter, and the cluster continues from index %d. The old Raft folder is\nsaved in %s. Start the server as before, then add new servers.\n", format.Clean(r.Server.Name), r.Index, r.Backup)
		}
	})
}
