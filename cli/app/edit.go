package app

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/internal/human"
)

// EditCommand returns a command that edits a name, label or note. document is what --json prints.
func (a *App) EditCommand(c *cobra.Command, k Kind, document string, edit func(*Call, api.Edit) (any, error)) *cobra.Command {
	var name, notes string
	var labels []string
	c.Long = c.Short + ".\nWith --json: " + document + "."
	c.ValidArgsFunction = a.Complete(k)
	c.RunE = a.Online(func(c *Call) error {
		e := api.Edit{Name: Given(c, "name", name), Notes: Given(c, "notes", notes)}
		for _, l := range labels {
			key, value, set := strings.Cut(l, "=")
			if key == "" {
				return Usage(c.Cmd, "invalid --label %q: write KEY=VALUE, or KEY to remove it", Clip(l))
			}
			if e.Labels == nil {
				e.Labels = map[string]*string{}
			}
			if e.Labels[key] = nil; set {
				e.Labels[key] = &value
			}
		}
		if e.Name == nil && e.Notes == nil && e.Labels == nil {
			return Usage(c.Cmd, "nothing to change: see the flags")
		}
		out, err := edit(c, e)
		return c.Say(out, err, "Changed %s.", Clip(c.Args[0]))
	}, k.ToDelete()) // the whole name, because nothing asks before it changes
	c.Flags().StringVar(&notes, "notes", "", "`text` for people")
	if k.what != Models.what {
		c.Flags().StringVar(&name, "name", "", "new `name`")
	}
	if k.what == Jobs.what {
		c.Flags().StringArrayVar(&labels, "label", nil, "set a label, `KEY=VALUE`, or remove it, KEY; can be repeated")
	}
	return c
}

// DeleteCommand returns a command that deletes one thing and reports the freed space. The shell
// offers those that are completed. uses says how jobs use it.
func (a *App) DeleteCommand(c *cobra.Command, k, completed Kind, uses string,
	remove func(*client.Client, context.Context, string, api.DeleteOptions) (api.Deletion, error)) *cobra.Command {
	var o api.DeleteOptions
	c.Aliases = []string{"rm"}
	c.Long += "\n\nIf jobs use it, nothing is deleted, and the error names them. Use --cascade to delete them too, or\n--force to keep them.\nWith --json: api.Deletion."
	c.ValidArgsFunction = a.Complete(completed)
	c.RunE = a.Online(func(c *Call) error {
		if o.Cascade && o.Force {
			return Usage(c.Cmd, "use either --cascade or --force, not both")
		}
		return c.PrintDeletion(remove(c.Mesh, c.Ctx, c.Args[0], o))
	}, k.ToDelete())
	c.Flags().BoolVar(&o.Cascade, "cascade", false, "also delete the jobs that "+uses)
	c.Flags().BoolVar(&o.DryRun, "dry-run", false, "delete nothing, and show the jobs that use it and the space that would be freed")
	c.Flags().BoolVar(&o.Force, "force", false, "delete it although jobs use it; they keep their results, but cannot be resumed")
	return c
}

// PrintDeletion ends a command that has deleted something.
func (c *Call) PrintDeletion(d api.Deletion, err error) error {
	what := string(d.Kind) + " " + Clip(d.ID)
	if d.Kind == api.DeletionCheckpoints {
		what = "checkpoints of job " + Clip(d.ID)
	}
	if n := len(d.Jobs); n > 0 {
		what += " and " + human.Plural(n, "job")
	}
	freed := fmt.Sprintf("%s, %s freed", human.Plural(d.Files, "file"), human.Bytes(d.Bytes))
	switch {
	case d.DryRun:
		return c.Result(d, err, func() {
			c.Printf("Would delete %s: %s.\n", what, freed)
			for _, j := range d.Dependents {
				c.Printf("  used by job %s  %s  %s\n", j.JobID, j.State, format.Clean(j.Name))
			}
		})
	case d.Pending:
		return c.Say(d, err, "Deleted %s. The files are still being removed.", what)
	}
	return c.Say(d, err, "Deleted %s: %s.", what, freed)
}
