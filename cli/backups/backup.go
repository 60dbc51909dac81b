package backups

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/table"
	"github.com/tunemesh/tunemesh/internal/human"
)

// Command returns `tunemesh backup`.
func Command(a *app.App) *cobra.Command {
	group := &cobra.Command{
		Use: "backup", Aliases: []string{"backups"},
		Short: "Back up the control plane's state on a schedule, restore it, and test that",
		Long: `A backup is an encrypted snapshot of the control plane's state: jobs, datasets, models, nodes,
tokens and the cluster's keys. The leader makes them on a schedule and stores them in the object
store, in a folder or in both.

Backups are encrypted for a key that the cluster does not have. Keep the key file outside the
cluster, for example in a password manager: without it, nobody can read the backups.

Backups do not contain files. docs/cluster.md explains how to back up the buckets and the cluster
secret.`,
		Example: `  tunemesh backup schedule --every 24h --key-file tunemesh-backup.key
  tunemesh backup list
  tunemesh backup drill --key-file tunemesh-backup.key
  tunemesh backup restore --key-file tunemesh-backup.key`,
	}
	group.AddCommand(backupSchedule(a), backupNow(a), backupList(a), backupRestore(a), backupDrill(a))
	return group
}

func backupNow(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:   "now",
		Short: "Make a backup now",
		Long: `Make a backup now, for example before an upgrade. It is encrypted and stored as
"tunemesh backup schedule" says.
With --json: api.Backup.`,
		Example: `  tunemesh backup now`,
		RunE: a.Online(func(c *app.Call) error {
			b, err := c.Mesh.MakeBackup(c.Ctx)
			return c.Say(b, err, "Made backup %s: %s, in the %s.", b.Name, human.Bytes(b.Bytes), strings.Join(b.Places, " and the "))
		}),
	}
}

func backupList(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "list", Aliases: []string{"ls"},
		Short: "List the stored backups",
		Long:  "List the stored backups, newest first. After the loss of a cluster, a new one\nfinds those in the same object store.\nWith --json: api.Backups.",
		Example: `  tunemesh backup list
  tunemesh backup list --json | jq -r '.items[0].name'`,
		RunE: a.Online(func(c *app.Call) error {
			list, err := c.Mesh.Backups(c.Ctx)
			return c.Result(list, err, func() { printBackups(c, list) })
		}),
	}
}

func printBackups(c *app.Call, list api.Backups) {
	if len(list.Items) == 0 {
		c.Println("There are no backups yet.")
	} else {
		t := table.Table{Columns: []table.Column{{Title: "NAME"}, {Title: "TAKEN"}, {Title: "SIZE", Right: true}, {Title: "STORED IN"}}}
		for _, b := range list.Items {
			t.Row(b.Name, c.When(b.TakenAt), human.Bytes(b.Bytes), strings.Join(b.Places, ", "))
		}
		c.Table(&t)
	}
	for _, reason := range list.Unreadable {
		c.Warn("cannot list the backups in the %s", reason)
	}
	if list.Schedule.Every == "" {
		fmt.Fprintln(c.Err, "No backups are scheduled: see `tunemesh backup schedule --help`.")
	}
	if list.Failure != "" {
		c.Warn("the last backup failed: %s", list.Failure)
	}
}
