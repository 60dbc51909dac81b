package backups

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/snapshot/sealed"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/disk"
)

// chosenBackup are the flags that choose and open a backup.
type chosenBackup struct {
	keyFile    string
	unverified bool
}

func (b *chosenBackup) define(c *cobra.Command) {
	c.Flags().StringVar(&b.keyFile, "key-file", "", "`FILE` with the key that decrypts the backup (required)")
	c.Flags().BoolVar(&b.unverified, "unverified", false, "accept a backup of a cluster with another cluster secret")
}

func backupRestore(a *app.App) *cobra.Command {
	var chosen chosenBackup
	var force, yes bool
	c := &cobra.Command{
		Use:   "restore [BACKUP]",
		Short: "Replace the cluster's state with a backup",
		Long: `Replace the control plane's state with a backup, by default the newest. BACKUP is a name from
"tunemesh backup list", its start, or a file. It is decrypted on this machine: the key is not sent.

After the loss of all servers, start a new cluster with the same cluster secret and the same object
store, then run this command. A backup that was changed is refused.

The command lists the tokens that become valid again and asks before it changes anything; scripts
use --yes. If the cluster has jobs or datasets, it needs --force. With --json: snapshot.Summary.`,
		Example: `  tunemesh backup restore --key-file tunemesh-backup.key
  tunemesh backup restore 20261222T020000Z --key-file tunemesh-backup.key --force`,
		RunE: a.Online(func(c *app.Call) error {
			f, name, err := openBackup(c, chosen)
			if err != nil {
				return err
			}
			return restoreFrom(c, f, "backup "+name, force, yes)
		}),
	}
	chosen.define(c)
	c.Flags().BoolVar(&force, "force", false, "discard the cluster's current jobs and datasets")
	c.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask before tokens become valid again")
	return c
}

// temporary returns a file that only this user can read. It is deleted when the command has ended.
func temporary(c *app.Call) (*os.File, error) {
	f, err := os.CreateTemp("", "tunemesh-backup-*")
	if err == nil {
		c.Cleanup(func() error { return errors.Join(f.Close(), os.Remove(f.Name())) })
	}
	return f, err
}

// openBackup finds the backup that the user wants, decrypts it into a temporary file, and returns
// the file and the backup's name.
func openBackup(c *app.Call, chosen chosenBackup) (out *os.File, name string, err error) {
	if chosen.keyFile == "" {
		return out, "", app.Invalid("add --key-file FILE", "backups are encrypted: this command needs the key file that `tunemesh backup schedule` created")
	}
	key, err := readKey(chosen.keyFile)
	if errors.Is(err, fs.ErrNotExist) {
		err = disk.FileFault(chosen.keyFile, err)
	}
	if err != nil {
		return out, "", err
	}
	name = c.Arg(0)
	in, err := os.Open(name)
	if err != nil {
		if name, err = findBackup(c, name); err != nil {
			return nil, "", err
		}
		if in, err = temporary(c); err != nil {
			return nil, "", err
		}
		if err = c.Mesh.DownloadBackup(c.Ctx, name, chosen.unverified, in); err != nil {
			return nil, "", err
		}
		if _, err = in.Seek(0, io.SeekStart); err != nil {
			return nil, "", err
		}
	}
	defer in.Close()
	if out, err = temporary(c); err != nil {
		return nil, "", err
	}
	plain, err := sealed.Open(in, key)
	if err == nil {
		_, err = io.Copy(out, plain) // the client rewinds the file
	}
	switch {
	case errors.Is(err, sealed.ErrWrongKey):
		const hint = "use the key file that the schedule had when the backup was made"
		return nil, "", app.Invalid(hint, "%s does not decrypt backup %s", app.Clip(chosen.keyFile), app.Clip(name))
	case err != nil:
		return nil, "", app.Invalid("choose another one from `tunemesh backup list`",
			"backup %s is damaged or was changed: %s", app.Clip(name), err)
	}
	return out, name, nil
}

// findBackup returns the name of the newest backup that starts with word.
func findBackup(c *app.Call, word string) (string, error) {
	list, err := c.Mesh.Backups(c.Ctx)
	if err != nil {
		return "", err
	}
	found := slices.DeleteFunc(list.Items, func(b api.Backup) bool { return !strings.HasPrefix(b.Name, word) })
	switch {
	case len(found) == 0 && word == "":
		return "", app.Invalid("a backup in a folder can be given as a file: tunemesh backup restore FILE",
			"there are no backups in the object store")
	case len(found) == 0:
		return "", app.Invalid("list them with `tunemesh backup list`", "there is no backup %q, and no such file", app.Clip(word))
	case len(found) > 1 && word != "":
		return "", app.Invalid("use more of its name", "%d backups start with %s", len(found), app.Clip(word))
	}
	return found[0].Name, nil
}
