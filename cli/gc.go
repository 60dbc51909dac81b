package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/table"
	"github.com/tunemesh/tunemesh/internal/human"
)

func (a *app) gcCommand() *cobra.Command {
	var dry, local bool
	var flags localFlags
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
		Args: noArgs,
		RunE: a.offline(func(c *call) error {
			if !local {
				if err := c.dial(); err != nil {
					return err
				}
			}
			here, err := c.oldDownloads(flags, !dry)
			if err != nil {
				return err
			}
			g := api.Garbage{Items: []api.GarbageItem{}}
			if !local {
				find := c.mesh.CollectGarbage
				if dry {
					find = c.mesh.FindGarbage
				}
				if g, err = find(c.ctx); err != nil {
					return err
				}
			}
			for _, item := range here {
				g.Items = append(g.Items, item)
				g.Files += item.Files
				g.Bytes += item.Bytes
			}
			if c.json {
				return c.printJSON(g)
			}
			again := ""
			if dry && local {
				again = "tunemesh gc --local"
			} else if dry {
				again = "tunemesh gc"
			}
			return c.printGarbage(g, again)
		}),
	}
	c.Flags().BoolVar(&dry, "dry-run", false, "only list what would be removed")
	c.Flags().BoolVar(&local, "local", false, "remove only downloads on this machine")
	flags.addCacheDir(c)
	return c
}

// printGarbage prints what was removed, or what the command again would remove.
func (c *call) printGarbage(g api.Garbage, again string) error {
	if g.UnknownFiles > 0 {
		defer fmt.Fprintf(c.err, "%s of unknown jobs stay (%s): they may belong to another mesh, or to a backup.\n", human.Plural(int(g.UnknownFiles), "file"), human.Bytes(g.UnknownBytes))
	}
	if len(g.Items) == 0 {
		fmt.Fprintln(c.out, "Nothing to remove.")
		return nil
	}
	t := table.Table{Columns: []table.Column{{Title: "WHAT"}, {Title: "ID"}, {Title: "WHY", Shrink: 16}, {Title: "FILES", Right: true}, {Title: "SIZE", Right: true}}}
	for _, i := range g.Items {
		t.Row(i.Kind, i.ID, i.Reason, human.Count(i.Files), human.Bytes(i.Bytes))
	}
	if err := c.table(&t); err != nil {
		return err
	}
	if again != "" {
		fmt.Fprintf(c.err, "Free %s: %s\n", human.Bytes(g.Bytes), again)
		return nil
	}
	fmt.Fprintf(c.out, "Removed %s, %s freed.\n", human.Plural(int(g.Files), "file"), human.Bytes(g.Bytes))
	return nil
}
