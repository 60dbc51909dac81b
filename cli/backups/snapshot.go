package backups

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/api/snapshot"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/disk"
	"github.com/tunemesh/tunemesh/cli/table"
	"github.com/tunemesh/tunemesh/internal/atomicfile"
	"github.com/tunemesh/tunemesh/internal/human"
)

// SnapshotCommand returns `tunemesh snapshot`.
func SnapshotCommand(a *app.App) *cobra.Command {
	group := &cobra.Command{
		Use: "snapshot", Aliases: []string{"snapshots"},
		Short: "Save, inspect and restore the control plane's state",
		Long: `A snapshot is a file with the replicated state of the control plane: jobs, stages, attempts, dead
letters, datasets, models, nodes, token hashes and the cluster's keys. It does not contain the
objects (back up the bucket), the event log (in Redis, if you use it) or the cluster secret.

Keep snapshots secret and store copies encrypted: they contain the private key of the cluster's CA,
and whoever has that key can impersonate a server.

To recover after the loss of all servers, bootstrap a new cluster with the same cluster secret and
the same object store, then restore a snapshot. The agents reconnect automatically.`,
		Example: `  tunemesh snapshot save monday.snapshot
  tunemesh snapshot inspect monday.snapshot
  tunemesh snapshot restore monday.snapshot`,
	}
	group.AddCommand(snapshotSave(a), snapshotInspect(a), snapshotRestore(a))
	return group
}

func snapshotSave(a *app.App) *cobra.Command {
	var stale, force bool
	c := &cobra.Command{
		Use:   "save FILE",
		Short: "Save the state to a file",
		Long: `Save a consistent copy of the control plane's state. The snapshot is verified before the file is
created. Only you can read the file (mode 0600), since it contains the cluster's keys.
With --json: snapshot.Summary.`,
		Example: `  tunemesh snapshot save monday.snapshot
  tunemesh snapshot save --stale --server http://10.0.0.6:7700 that-server.snapshot`,
		RunE: a.Online(func(c *app.Call) error { return saveSnapshot(c, c.Args[0], stale, force) }),
	}
	c.Flags().BoolVar(&stale, "stale", false, "save the state of one server even without a leader; it may be out of date")
	c.Flags().BoolVar(&force, "force", false, "replace an existing file")
	return c
}

func saveSnapshot(c *app.Call, path string, stale, force bool) error {
	if _, err := os.Lstat(path); err == nil && !force {
		return app.Invalid("choose another name, or replace it with --force", "%s already exists", path)
	}
	// The file contains keys: CreateTemp creates it with mode 0600, and a rename keeps the mode.
	f, err := os.CreateTemp(filepath.Dir(path), ".snapshot-*")
	if err != nil {
		return app.Invalid("choose another path", "cannot write %s: %s", app.Clip(path), app.Reason(err))
	}
	defer os.Remove(f.Name())
	defer f.Close()
	if err := c.Mesh.SaveSnapshot(c.Ctx, stale, f); err != nil {
		return err
	}
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return fmt.Errorf("save the snapshot: %w", err)
	}
	summary, err := snapshot.Inspect(f)
	if err == nil {
		err = f.Sync()
	}
	if err == nil {
		err = atomicfile.Rename(f.Name(), path)
	}
	if err != nil {
		return fmt.Errorf("save the snapshot: %w", err)
	}
	return showSnapshot(c, summary, "Saved "+path+".")
}

func snapshotInspect(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:   "inspect FILE",
		Short: "Verify a snapshot and show its contents",
		Long:  "Verify a snapshot and show its contents. This needs no server.\nWith --json: snapshot.Summary.",
		Example: `  tunemesh snapshot inspect monday.snapshot
  tunemesh snapshot inspect monday.snapshot --json | jq .rows.jobs`,
		RunE: a.Offline(func(c *app.Call) error {
			f, err := os.Open(c.Args[0])
			if err != nil {
				return disk.FileFault(c.Args[0], err)
			}
			defer f.Close()
			summary, err := snapshot.Inspect(f)
			if err != nil {
				return badSnapshot(c.Args[0], err)
			}
			return showSnapshot(c, summary, "")
		}),
	}
}

func snapshotRestore(a *app.App) *cobra.Command {
	var force, yes bool
	c := &cobra.Command{
		Use:   "restore FILE",
		Short: "Replace the cluster's state with a snapshot",
		Long: `Replace the control plane's state with a snapshot. The cluster keeps its servers, keys and tokens,
and gets back the tokens of the snapshot. The command lists these tokens and asks before it changes
anything; scripts use --yes. Revoked tokens stay revoked. Only after the loss of the whole cluster,
tokens that were revoked after the snapshot come back: look for them in the list.

Running attempts continue if the snapshot contains them, and are stopped otherwise. If the cluster
has jobs or datasets, the command needs --force.
With --json: snapshot.Summary.`,
		Example: `  tunemesh snapshot restore monday.snapshot
  tunemesh snapshot restore monday.snapshot --force --yes`,
		RunE: a.Online(func(c *app.Call) error { return restoreSnapshot(c, c.Args[0], force, yes) }),
	}
	c.Flags().BoolVar(&force, "force", false, "discard the cluster's current jobs and datasets")
	c.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask before tokens become valid again")
	return c
}

func restoreSnapshot(c *app.Call, path string, force, yes bool) error {
	f, err := os.Open(path)
	if err != nil {
		return disk.FileFault(path, err)
	}
	defer f.Close()
	return restoreFrom(c, f, path, force, yes)
}

// restoreFrom restores a snapshot. path is its name for the user.
func restoreFrom(c *app.Call, f io.ReadSeeker, path string, force, yes bool) error {
	// The client checks the file before it sends a request.
	fault := func(err error) error {
		if _, ok := errors.AsType[*client.CallError](err); ok {
			return err
		}
		return badSnapshot(path, err)
	}
	if !yes {
		preview, err := c.Mesh.PreviewRestore(c.Ctx, f, force)
		if err != nil {
			return fault(err)
		}
		if err := confirmTokens(c, preview); err != nil {
			return err
		}
	}
	summary, err := c.Mesh.RestoreSnapshot(c.Ctx, f, force)
	if err != nil {
		return fault(err)
	}
	return showSnapshot(c, summary, "Restored "+path+".")
}

// confirmTokens asks whether the tokens of a snapshot may become valid again.
func confirmTokens(c *app.Call, p api.RestorePreview) error {
	if len(p.Tokens) == 0 {
		return nil
	}
	nodes := ""
	if p.Nodes > 0 {
		nodes = ", and " + human.Plural(p.Nodes, "node") + " can connect again"
	}
	fmt.Fprintf(c.Err, "These tokens become valid again%s:\n\n", nodes)
	t := table.Table{Columns: []table.Column{{Title: "ID"}, {Title: "NAME", Shrink: 8}, {Title: "ROLE"}, {Title: "CREATED"}}}
	for _, token := range p.Tokens {
		t.Row(token.ID, token.Name, string(token.Role), c.When(token.CreatedAt))
	}
	if err := t.Write(c.Err, c.ScreenOf(c.Err).TableWidth(), c.ScreenOf(c.Err).Style); err != nil {
		return err
	}
	if c.Confirm("\nRestore the snapshot? Revoke unwanted tokens afterwards with `tunemesh token revoke ID`.") {
		return nil
	}
	fmt.Fprintln(c.Err)
	return app.Invalid("answer y, or use --yes", "nothing was restored")
}

// badSnapshot returns an error about an invalid snapshot file.
func badSnapshot(path string, err error) error {
	return app.Invalid("create a snapshot with `tunemesh snapshot save`", "%s is not a valid snapshot: %s", app.Clip(path), err)
}

func showSnapshot(c *app.Call, s snapshot.Summary, done string) error {
	return c.Result(s, nil, func() {
		c.Printf("Raft index %d, term %d, taken %s by server %s (%s), %s unpacked\nstate SHA-256 %s\n\n",
			s.Index, s.Term, s.TakenAt.In(c.Location()).Format(time.DateTime), s.Server, s.Program, human.Bytes(s.Bytes), s.SHA256)
		t := table.Table{Columns: []table.Column{{Title: "TABLE"}, {Title: "ROWS", Right: true}}}
		for _, name := range slices.Sorted(maps.Keys(s.Rows)) {
			t.Row(name, fmt.Sprint(s.Rows[name]))
		}
		c.Table(&t)
		c.Println("\nNot included")
		for _, what := range s.NotIncluded {
			c.Println("  " + what)
		}
		if done != "" {
			c.Println("\n" + done)
		}
	})
}
