package cluster

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/disk"
	"github.com/tunemesh/tunemesh/cli/table"
	"github.com/tunemesh/tunemesh/internal/human"
)

// GCCommand returns `tunemesh gc`.
func GCCommand(a *app.App) *cobra.Command {
	var dry, local bool
	var flags disk.CacheFlags
	c := &cobra.Command{
		Use:   "gc",
		Short: "Free the space of files that the mesh no longer needs",
		Long: `Remove models that were downloaded to this machine, for example by "tunemesh chat", and not used
for a day. Then remove files that the mesh no longer needs from the object store:

  - files of failed attempts, and checkpoints that newer ones have replaced
  - checkpoints of jobs that have succeeded
  - files of base models that were replaced more than a day ago
  - jobs and datasets that are older than the retention settings allow: see
    tunemesh cluster settings

Removing files of the mesh requires the role admin, --dry-run does not. --local leaves the mesh
alone and needs no server.
With --json: api.Garbage.`,
		Example: `  tunemesh gc --dry-run
  tunemesh gc
  tunemesh gc --local`,
		RunE: a.Offline(func(c *app.Call) error {
			if !local {
				if err := c.Dial(); err != nil {
					return err
				}
			}
			here, err := disk.OldDownloads(c, flags, !dry)
			if err != nil {
				return err
			}
			g := api.Garbage{Items: []api.GarbageItem{}}
			if !local {
				find := c.Mesh.CollectGarbage
				if dry {
					find = c.Mesh.FindGarbage
				}
				if g, err = find(c.Ctx); err != nil {
					return err
				}
			}
			for _, item := range here {
				g.Items = append(g.Items, item)
				g.Files += item.Files
				g.Bytes += item.Bytes
			}
			return c.Result(g, nil, func() { printGarbage(c, g, app.If(dry, "tunemesh gc"+app.If(local, " --local", ""), "")) })
		}),
	}
	c.Flags().BoolVar(&dry, "dry-run", false, "only list what would be removed")
	c.Flags().BoolVar(&local, "local", false, "remove only downloads on this machine")
	flags.AddCacheDir(c)
	return c
}

// printGarbage prints what was removed, or what the command again would remove.
func printGarbage(c *app.Call, g api.Garbage, again string) {
	if g.UnknownFiles > 0 {
		defer fmt.Fprintf(c.Err, "%s of unknown jobs stay (%s): they may belong to another mesh, or to a backup.\n",
			human.Plural(g.UnknownFiles, "file"), human.Bytes(g.UnknownBytes))
	}
	if len(g.Items) == 0 {
		c.Println("Nothing to remove.")
		return
	}
	t := table.Table{Columns: []table.Column{{Title: "WHAT"}, {Title: "ID"},
		{Title: "WHY", Shrink: 16}, {Title: "FILES", Right: true}, {Title: "SIZE", Right: true}}}
	for _, i := range g.Items {
		t.Row(i.Kind, i.ID, i.Reason, human.Count(i.Files), human.Bytes(i.Bytes))
	}
	c.Table(&t)
	if again != "" {
		fmt.Fprintf(c.Err, "Free %s: %s\n", human.Bytes(g.Bytes), again)
		return
	}
	c.Printf("Removed %s, %s freed.\n", human.Plural(g.Files, "file"), human.Bytes(g.Bytes))
}

// StorageCommand returns `tunemesh storage`.
func StorageCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:   "storage",
		Short: "Show the used space by kind of file",
		Long: `Show the space that datasets, models, checkpoints and other files take in the object store. To free
space, see "tunemesh gc --dry-run".
With --json: an array of api.StorageUse.`,
		Example: `  tunemesh storage`,
		RunE: a.Online(func(c *app.Call) error {
			list, err := c.Mesh.Storage(c.Ctx)
			return c.Result(list, err, func() {
				t := table.Table{Columns: []table.Column{{Title: "KIND"}, {Title: "FILES", Right: true}, {Title: "SIZE", Right: true}}}
				total := api.StorageUse{Kind: "total"}
				for _, u := range list {
					t.Row(strings.ReplaceAll(u.Kind, "_", " "), human.Count(u.Files), human.Bytes(u.Bytes))
					total.Files, total.Bytes = total.Files+u.Files, total.Bytes+u.Bytes
				}
				t.Row(total.Kind, human.Count(total.Files), human.Bytes(total.Bytes))
				c.Table(&t)
			})
		}),
	}
}
