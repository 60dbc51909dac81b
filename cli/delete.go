package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/internal/human"
)

// Deleter is the part of the API that deletes things.
type Deleter interface {
	DeleteJob(ctx context.Context, id string, o api.DeleteOptions) (api.Deletion, error)
	DeleteDataset(ctx context.Context, id string, o api.DeleteOptions) (api.Deletion, error)
	DeleteModel(ctx context.Context, name string, o api.DeleteOptions) (api.Deletion, error)
	DeleteCheckpoints(ctx context.Context, jobID string, names []string, force bool) (api.Deletion, error)
	FindGarbage(ctx context.Context) (api.Garbage, error)
	CollectGarbage(ctx context.Context) (api.Garbage, error)
}

// deleteCommand returns a command that deletes one thing and reports the freed space. uses says
// how jobs use it.
func (a *app) deleteCommand(c *cobra.Command, k kind, uses string, list completer, remove func(Deleter, context.Context, string, api.DeleteOptions) (api.Deletion, error)) *cobra.Command {
	var o api.DeleteOptions
	c.Aliases = []string{"rm"}
	c.Long += "\n\nIf jobs use it, nothing is deleted, and the error names them. Use --cascade to delete them too, or\n--force to keep them.\nWith --json: api.Deletion."
	c.ValidArgsFunction = a.complete(list)
	check := c.Args
	c.Args = func(c *cobra.Command, args []string) error {
		if o.Cascade && o.Force {
			return usage(c, "use either --cascade or --force, not both")
		}
		return check(c, args)
	}
	c.RunE = a.online(naming(func(c *call) error {
		d, err := remove(c.mesh, c.ctx, c.args[0], o)
		if err != nil {
			return err
		}
		return c.printDeletion(d)
	}, k.toDelete()))
	c.Flags().BoolVar(&o.Cascade, "cascade", false, "also delete the jobs that "+uses)
	c.Flags().BoolVar(&o.DryRun, "dry-run", false, "delete nothing, and show the jobs that use it and the space that would be freed")
	c.Flags().BoolVar(&o.Force, "force", false, "delete it although jobs use it; they keep their results, but cannot be resumed")
	return c
}

func (c *call) printDeletion(d api.Deletion) error {
	if c.json {
		return c.printJSON(d)
	}
	what := string(d.Kind) + " " + clip(d.ID)
	if d.Kind == api.DeletionCheckpoints {
		what = "checkpoints of job " + clip(d.ID)
	}
	if n := len(d.Jobs); n > 0 {
		what += " and " + human.Plural(n, "job")
	}
	if d.DryRun {
		fmt.Fprintf(c.out, "Would delete %s: %s, %s freed.\n", what, human.Plural(int(d.Files), "file"), human.Bytes(d.Bytes))
		for _, j := range d.Dependents {
			fmt.Fprintf(c.out, "  used by job %s  %s  %s\n", j.JobID, j.State, format.Clean(j.Name))
		}
		return nil
	}
	if d.Pending {
		fmt.Fprintf(c.out, "Deleted %s. The files are still being removed.\n", what)
		return nil
	}
	fmt.Fprintf(c.out, "Deleted %s: %s, %s freed.\n", what, human.Plural(int(d.Files), "file"), human.Bytes(d.Bytes))
	return nil
}

func (a *app) jobDelete() *cobra.Command {
	return a.deleteCommand(&cobra.Command{
		Use:   "delete JOB",
		Short: "Delete a job with its models, checkpoints and events",
		Long: `Delete a job that has ended, with everything it made: adapter, merged model, GGUF files,
checkpoints, metrics and events. Its dataset and base model stay. Jobs that continued to train its
adapter use it.`,
		Example: `  tunemesh job delete job_01JDCK3V5W8M2N4P6Q7R8S9T0V`,
		Args:    exactArgs("JOB"),
	}, jobKind, "continue to train its adapter", jobIDsIn(api.JobSucceeded, api.JobFailed, api.JobCancelled), Deleter.DeleteJob)
}

func (a *app) datasetDelete() *cobra.Command {
	return a.deleteCommand(&cobra.Command{
		Use:   "delete DATASET",
		Short: "Delete a dataset",
		Long:  "Delete an uploaded file. Jobs also keep a cleaned copy of its rows, which is deleted with the job.",
		Example: `  tunemesh dataset delete ds_3f2a9c41d07b8e65
  tunemesh dataset delete ds_3f2a9c41d07b8e65 --cascade`,
		Args: exactArgs("DATASET"),
	}, datasetKind, "were submitted with it", datasetIDs, Deleter.DeleteDataset)
}

func (a *app) modelDelete() *cobra.Command {
	return a.deleteCommand(&cobra.Command{
		Use:     "delete NAME",
		Short:   "Delete a base model",
		Long:    "Delete a base model. This requires the role admin. Files that it shares with other models stay.",
		Example: `  tunemesh model delete smollm2`,
		Args:    exactArgs("NAME"),
	}, modelKind, "fine-tune it", modelNames, Deleter.DeleteModel)
}
