package backups

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/snapshot/sealed"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/disk"
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/internal/human"
	"github.com/tunemesh/tunemesh/internal/wait"
)

func backupSchedule(a *app.App) *cobra.Command {
	var s api.BackupSchedule
	var every time.Duration
	var keyFile string
	var off bool
	c := &cobra.Command{
		Use:   "schedule",
		Short: "Show or change when and where backups are made",
		Long: `Show when and where the leader makes backups. A setting given as a flag is changed.

The first schedule needs --key-file. If the file does not exist, the command creates it. Only its
public key is sent to the cluster. The file has the format of age-keygen, so "age -d -i FILE" can
decrypt backups too.

All backups of the last 24 hours are kept, then one a day for --keep-days days and one a week for
--keep-weeks weeks. --folder is a folder that every server can write to, such as a network drive.
With --json: api.BackupStatus.`,
		Example: `  tunemesh backup schedule --every 24h --key-file tunemesh-backup.key
  tunemesh backup schedule --every 6h --folder /mnt/nas/tunemesh
  tunemesh backup schedule --keep-days 30 --keep-weeks 52
  tunemesh backup schedule --off`,
		RunE: a.Online(func(c *app.Call) error {
			before, err := c.Mesh.BackupSchedule(c.Ctx)
			if err != nil {
				return err
			}
			change := api.BackupScheduleChange{
				Every:  app.Given(c, "every", app.ShortDuration(every)),
				Bucket: app.Given(c, "bucket", s.Bucket), Folder: app.Given(c, "folder", s.Folder),
				KeepDays: app.Given(c, "keep-days", s.KeepDays), KeepWeeks: app.Given(c, "keep-weeks", s.KeepWeeks),
			}
			if off {
				change.Every = new("")
			}
			settings := []string{"every", "bucket", "folder", "keep-days", "keep-weeks", "off", "key-file", "recipient"}
			if !slices.ContainsFunc(settings, c.Cmd.Flags().Changed) {
				return printSchedule(c, before)
			}
			next := change.Of(before.Schedule)
			if !off && next.Every == "" {
				return app.Invalid("add --every 24h", "no backups are scheduled yet")
			}
			if change.Recipients, err = backupRecipients(c, next, keyFile, s.Recipients); err != nil {
				return err
			}
			status, err := c.Mesh.ChangeBackupSchedule(c.Ctx, change)
			if err != nil {
				return err
			}
			if status, err = awaitFirst(c, before.Schedule, status); err != nil {
				return err
			}
			return printSchedule(c, status)
		}),
	}
	f := c.Flags()
	f.DurationVar(&every, "every", 0, "time between two backups, such as 24h or 6h")
	f.StringVar(&keyFile, "key-file", "", "`FILE` with the key that decrypts the backups; it is created if it does not exist")
	f.StringSliceVar(&s.Recipients, "recipient", nil, "public `KEY` of age, instead of --key-file; separate several with commas")
	f.BoolVar(&s.Bucket, "bucket", true, "store backups in the bucket backups of the object store")
	f.StringVar(&s.Folder, "folder", "", "also store backups in this `FOLDER` on the servers; empty for none")
	app.NaturalVar(c, &s.KeepDays, "keep-days", api.FirstBackupSchedule.KeepDays, "keep one backup a day for this many days")
	app.NaturalVar(c, &s.KeepWeeks, "keep-weeks", api.FirstBackupSchedule.KeepWeeks,
		"keep one backup a week for this many weeks; with 0 for both, all backups are kept")
	f.BoolVar(&off, "off", false, "make no more scheduled backups; those that exist stay")
	return c
}

// backupRecipients returns new public keys to encrypt for, or nil to keep those that the schedule has. It
// creates a key file that does not exist.
func backupRecipients(c *app.Call, s api.BackupSchedule, keyFile string, given []string) ([]string, error) {
	switch {
	case keyFile != "" && len(given) > 0:
		return nil, app.Invalid("use one of them", "--key-file and --recipient exclude each other")
	case len(given) > 0:
		return given, nil
	case keyFile == "" && len(s.Recipients) == 0 && s.Every != "":
		return nil, app.Invalid("add --key-file tunemesh-backup.key; it is created if it does not exist",
			"backups contain the cluster's keys, so they need a key to encrypt them")
	case keyFile == "":
		return nil, nil
	}
	key, err := readKey(keyFile)
	if errors.Is(err, fs.ErrNotExist) {
		key, err = createKey(c, keyFile)
	}
	if err != nil {
		return nil, err
	}
	if where := keptInside(keyFile, s.Folder); where != "" {
		c.Warn("%s is in %s. If that is lost, the key is lost with it, and the backups are useless. Move the file to another machine.", keyFile, where)
	}
	return key.Recipients(), nil
}

func readKey(path string) (sealed.Key, error) {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return sealed.Key{}, err
	}
	if err != nil {
		return sealed.Key{}, disk.FileFault(path, err)
	}
	defer f.Close()
	key, err := sealed.ParseKey(f)
	if err != nil {
		return key, app.Invalid("give the file that `tunemesh backup schedule --key-file` created", "%s: %s", app.Clip(path), err)
	}
	return key, nil
}

func createKey(c *app.Call, path string) (sealed.Key, error) {
	key, text, err := sealed.NewKey(c.Now())
	if err != nil {
		return key, err
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return key, app.Invalid("choose another path", "cannot write %s: %s", app.Clip(path), app.Reason(err))
	}
	_, err = f.WriteString(text)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return key, fmt.Errorf("write %s: %w", path, err)
	}
	c.Remark("", fmt.Sprintf("Created %s. Only this file can decrypt the backups. Copy it now to a place outside the cluster, such as a password manager.", format.Clean(path)))
	return key, nil
}

// keptInside returns what protects nothing: the data folder of a server, or the folder of the
// backups, if the key file is in there.
func keptInside(keyFile, backups string) string {
	path, err := filepath.Abs(keyFile)
	if err != nil {
		return ""
	}
	for dir := filepath.Dir(path); ; dir = filepath.Dir(dir) {
		if dir == filepath.Clean(backups) {
			return "the folder of the backups"
		}
		for _, data := range []string{dir, filepath.Join(dir, "controlplane")} { // the second for `tunemesh dev`
			if _, err := os.Stat(filepath.Join(data, "server.id")); err == nil {
				return "the data folder of a server"
			}
		}
		if dir == filepath.Dir(dir) {
			return ""
		}
	}
}

// firstBackupTime limits the wait for the first backup after a change.
const firstBackupTime = 30 * time.Second

// awaitFirst waits for the first backup, so that the user sees whether the schedule works. If the key
// or the destinations have changed, it makes a backup with the new ones.
func awaitFirst(c *app.Call, before api.BackupSchedule, s api.BackupStatus) (api.BackupStatus, error) {
	now := s.Schedule
	moved := !slices.Equal(now.Recipients, before.Recipients) || now.Bucket != before.Bucket || now.Folder != before.Folder
	if now.Every != "" && s.Last != nil && moved {
		if _, err := c.Mesh.MakeBackup(c.Ctx); err != nil {
			return s, err
		}
		return c.Mesh.BackupSchedule(c.Ctx)
	}
	for end := time.Now().Add(firstBackupTime); now.Every != "" && s.Last == nil && s.Failure == "" && time.Now().Before(end); {
		err := wait.Sleep(c.Ctx, 200*time.Millisecond)
		if err != nil {
			return s, err
		}
		if s, err = c.Mesh.BackupSchedule(c.Ctx); err != nil {
			return s, err
		}
	}
	return s, nil
}

func printSchedule(c *app.Call, s api.BackupStatus) error {
	return c.Result(s, nil, func() {
		if s.Schedule.Every == "" {
			c.Println("No backups are scheduled. To start: tunemesh backup schedule --every 24h --key-file tunemesh-backup.key")
			return
		}
		var destinations []string
		if s.Schedule.Bucket {
			destinations = append(destinations, "the bucket "+api.BucketBackups)
		}
		if s.Schedule.Folder != "" {
			destinations = append(destinations, s.Schedule.Folder)
		}
		f := c.Facts()
		f.Add("Every", app.ShortDuration(s.Schedule.Interval()))
		f.Add("Stored in", strings.Join(destinations, " and "))
		f.Add("Kept", keepText(s.Schedule))
		f.Add("Encrypted for", strings.Join(s.Schedule.Recipients, ", "))
		last := "none yet"
		if s.Last != nil {
			last = fmt.Sprintf("%s, %s", s.Last.Name, human.Bytes(s.Last.Bytes))
		}
		f.Add("Last backup", last)
		if s.NextAt != nil && s.Failure == "" {
			f.Add("Next backup", "in "+human.Duration(s.NextAt.Sub(c.Now())))
		}
		f.Add("Failure", s.Failure)
		f.Print()
	})
}

func keepText(s api.BackupSchedule) string {
	if s.KeepDays == 0 && s.KeepWeeks == 0 {
		return "forever"
	}
	text := "all of the last 24 hours"
	if s.KeepDays > 0 {
		text += ", one a day for " + human.Plural(s.KeepDays, "day")
	}
	if s.KeepWeeks > 0 {
		text += ", one a week for " + human.Plural(s.KeepWeeks, "week")
	}
	return text
}
