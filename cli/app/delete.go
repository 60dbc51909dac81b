package app

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/internal/human"
)

// DeleteCommand returns a command that deletes one thing and reports the freed space. uses says
// how jobs use it.
func (a *App) DeleteCommand(c *cobra.Command, k Kind, uses string, list Completer, remove func(*client.Client, context.Context, string, api.DeleteOptions) (api.Deletion, error)) *cobra.Command {
	var o api.DeleteOptions
	c.Aliases = []string{"rm"}
	c.Long += "\n\nIf jobs use it, nothing is deleted, and the error names them. Use --cascade to delete them too, or\n--force to keep them.\nWith --json: api.Deletion."
	c.ValidArgsFunction = a.Complete(list)
	check := c.Args
	c.Args = func(c *cobra.Command, args []string) error {
		if o.Cascade && o.Force {
			return Usage(c, "use either --cascade or --force, not both")
		}
		return check(c, args)
	}
	c.RunE = a.Online(Naming(func(c *Call) error {
		d, err := remove(c.Mesh, c.Ctx, c.Args[0], o)
		if err != nil {
			return err
		}
		return c.PrintDeletion(d)
	}, k.ToDelete()))
	c.Flags().BoolVar(&o.Cascade, "cascade", false, "also delete the jobs that "+uses)
	c.Flags().BoolVar(&o.DryRun, "dry-run", false, "delete nothing, and show the jobs that use it and the space that would be freed")
	c.Flags().BoolVar(&o.Force, "force", false, "delete it although jobs use it; they keep their results, but cannot be resumed")
	return c
}

func (c *Call) PrintDeletion(d api.Deletion) error {
	if c.JSON {
		return c.PrintJSON(d)
	}
	what := string(d.Kind) + " " + Clip(d.ID)
	if d.Kind == api.DeletionCheckpoints {
		what = "checkpoints of job " + Clip(d.ID)
	}
	if n := len(d.Jobs); n > 0 {
		what += " and " + human.Plural(n, "job")
	}
	if d.DryRun {
		fmt.Fprintf(c.Out, "Would delete %s: %s, %s freed.\n", what, human.Plural(int(d.Files), "file"), human.Bytes(d.Bytes))
		for _, j := range d.Dependents {
			fmt.Fprintf(c.Out, "  used by job %s  %s  %s\n", j.JobID, j.State, format.Clean(j.Name))
		}
		return nil
	}
	if d.Pending {
		fmt.Fprintf(c.Out, "Deleted %s. The files are still being removed.\n", what)
		return nil
	}
	fmt.Fprintf(c.Out, "Deleted %s: %s, %s freed.\n", what, human.Plural(int(d.Files), "file"), human.Bytes(d.Bytes))
	return nil
}
