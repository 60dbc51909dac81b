package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/cli/table"
	"github.com/tunemesh/tunemesh/internal/human"
)

// backupMesh is the part of the API for backups. *client.Client implements it.
type backupMesh interface {
	snapshots
	Backups(ctx context.Context) (api.Backups, error)
	MakeBackup(ctx context.Context) (api.Backup, error)
	BackupSchedule(ctx context.Context) (api.BackupStatus, error)
	ChangeBackupSchedule(ctx context.Context, change api.BackupScheduleChange) (api.BackupStatus, error)
	DownloadBackup(ctx context.Context, name string, unverified bool, w io.Writer) error
	MissingFiles(ctx context.Context, files []api.Artifact) ([]api.Artifact, error)
}

func (a *app) onBackups(run func(*call, backupMesh) error) func(*cobra.Command, []string) error {
	return a.online(func(c *call) error {
		m, ok := c.mesh.(backupMesh)
		if !ok {
			return errors.New("this connection does not support backups")
		}
		return run(c, m)
	})
}

func (a *app) backupCommand() *cobra.Command {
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
	group.AddCommand(a.backupSchedule(), a.backupNow(), a.backupList(), a.backupRestore())
	if a.ThrowAway != nil {
		group.AddCommand(a.backupDrill())
	}
	return group
}

func (a *app) backupNow() *cobra.Command {
	return &cobra.Command{
		Use:   "now",
		Short: "Make a backup now",
		Long: `Make a backup now, for example before an upgrade. It is encrypted and stored as
"tunemesh backup schedule" says.
With --json: api.Backup.`,
		Example: `  tunemesh backup now`,
		Args:    noArgs,
		RunE: a.onBackups(func(c *call, m backupMesh) error {
			b, err := m.MakeBackup(c.ctx)
			if err != nil {
				return err
			}
			if c.json {
				return c.printJSON(b)
			}
			fmt.Fprintln(c.out, backupText(b))
			return nil
		}),
	}
}

func backupText(b api.Backup) string {
	return fmt.Sprintf("Made backup %s: %s, in the %s.", b.Name, human.Bytes(b.Bytes), strings.Join(b.Places, " and the "))
}

func (a *app) backupList() *cobra.Command {
	return &cobra.Command{
		Use: "list", Aliases: []string{"ls"},
		Short: "List the stored backups",
		Long:  "List the stored backups, newest first. After the loss of a cluster, a new one\nfinds those in the same object store.\nWith --json: api.Backups.",
		Example: `  tunemesh backup list
  tunemesh backup list --json | jq -r '.items[0].name'`,
		Args: noArgs,
		RunE: a.onBackups(func(c *call, m backupMesh) error {
			list, err := m.Backups(c.ctx)
			if err != nil {
				return err
			}
			if c.json {
				return c.printJSON(list)
			}
			return c.printBackups(list)
		}),
	}
}

func (c *call) printBackups(list api.Backups) error {
	if len(list.Items) == 0 {
		fmt.Fprintln(c.out, "There are no backups yet.")
	} else {
		t := table.Table{Columns: []table.Column{{Title: "NAME"}, {Title: "TAKEN"}, {Title: "SIZE", Right: true}, {Title: "STORED IN"}}}
		for _, b := range list.Items {
			t.Row(b.Name, c.when(b.TakenAt), human.Bytes(b.Bytes), strings.Join(b.Places, ", "))
		}
		if err := c.table(&t); err != nil {
			return err
		}
	}
	for _, reason := range list.Unreadable {
		fmt.Fprintln(c.err, format.Indent("Warning: ", "cannot list the backups in the "+format.Clean(reason), c.Screen(c.err).Width))
	}
	if list.Schedule.Every == "" {
		fmt.Fprintln(c.err, "No backups are scheduled: see `tunemesh backup schedule --help`.")
	}
	if list.Failure != "" {
		fmt.Fprintln(c.err, format.Indent("Warning: ", "the last backup failed: "+format.Clean(list.Failure), c.Screen(c.err).Width))
	}
	return nil
}
