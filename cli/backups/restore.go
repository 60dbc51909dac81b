package backups

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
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
		Args: app.AtMost(1),
		RunE: a.Online(func(c *app.Call) error {
			f, name, err := openBackup(c, chosen)
			if err != nil {
				return err
			}
			defer f.Close()
			return restoreFrom(c, f, "backup "+name, force, yes)
		}),
	}
	chosen.define(c)
	c.Flags().BoolVar(&force, "force", false, "discard the cluster's current jobs and datasets")
	c.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask before tokens become valid again")
	return c
}

// temporaryFile is deleted when it is closed.
type temporaryFile struct{ *os.File }

func newTemporary() (temporaryFile, error) {
	f, err := os.CreateTemp("", "tunemesh-backup-*") // mode 0600
	return temporaryFile{f}, err
}

func (t temporaryFile) Close() error { return errors.Join(t.File.Close(), os.Remove(t.Name())) }

// openBackup finds the backup that the user wants, decrypts it into a temporary file, and returns
// the file and the backup's name.
func openBackup(c *app.Call, chosen chosenBackup) (out temporaryFile, name string, err error) {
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
	word := ""
	if len(c.Args) > 0 {
		word = c.Args[0]
	}
	in, err := os.Open(word)
	if err == nil {
		name = word
	} else {
		var stored temporaryFile
		if name, err = findBackup(c, word); err != nil {
			return out, "", err
		}
		if stored, err = newTemporary(); err != nil {
			return out, "", err
		}
		defer stored.Close()
		if err = c.Mesh.DownloadBackup(c.Ctx, name, chosen.unverified, stored); err != nil {
			return out, "", err
		}
		if _, err = stored.Seek(0, io.SeekStart); err != nil {
			return out, "", err
		}
		in = stored.File
	}
	defer in.Close()
	if out, err = newTemporary(); err != nil {
		return out, "", err
	}
	if err = decrypt(out, in, key); err != nil {
		_ = out.Close()
		if errors.Is(err, sealed.ErrWrongKey) {
			return out, "", app.Invalid("use the key file that the schedule had when the backup was made", "%s does not decrypt backup %s", app.Clip(chosen.keyFile), app.Clip(name))
		}
		return out, "", app.Invalid("choose another one from `tunemesh backup list`", "backup %s is damaged or was changed: %s", app.Clip(name), err)
	}
	return out, name, nil
}

func decrypt(out io.WriteSeeker, in io.Reader, key sealed.Key) error {
	plain, err := sealed.Open(in, key)
	if err == nil {
		_, err = io.Copy(out, plain)
	}
	if err == nil {
		_, err = out.Seek(0, io.SeekStart)
	}
	return err
}

// findBackup returns the name of the newest backup that starts with word.
func findBackup(c *app.Call, word string) (string, error) {
	list, err := c.Mesh.Backups(c.Ctx)
	if err != nil {
		return "", err
	}
	var found []api.Backup
	for _, b := range list.Items {
		if strings.HasPrefix(b.Name, word) {
			found = append(found, b)
		}
	}
	switch {
	case len(found) == 0 && word == "":
		return "", app.Invalid("a backup in a folder can be given as a file: tunemesh backup restore FILE", "there are no backups in the object store")
	case len(found) == 0:
		return "", app.Invalid("list them with `tunemesh backup list`", "there is no backup %q, and no such file", app.Clip(word))
	case len(found) > 1 && word != "":
		return "", app.Invalid("use more of its name", "%s", fmt.Sprintf("%d backups start with %s", len(found), app.Clip(word)))
	}
	return found[0].Name, nil
}
