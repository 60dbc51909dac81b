package jobs

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/table"
	"github.com/tunemesh/tunemesh/internal/human"
)

// CheckpointCommand returns `tunemesh checkpoint`.
func CheckpointCommand(a *app.App) *cobra.Command {
	group := &cobra.Command{
		Use: "checkpoint", Aliases: []string{"checkpoints"},
		Short: "List and delete the checkpoints of a job",
		Long:  "A checkpoint is a saved state of a training run. A failed or cancelled job continues from its newest\none. Once a job has succeeded, its checkpoints are no longer needed.",
		Example: `  tunemesh checkpoint list job_01JDCK3V5W8M2N4P6Q7R8S9T0V
  tunemesh checkpoint delete job_01JDCK3V5W8M2N4P6Q7R8S9T0V`,
	}
	group.AddCommand(checkpointList(a), checkpointDelete(a))
	return group
}

// jobCheckpoint is a checkpoint with its stage.
type jobCheckpoint struct {
	Stage string `json:"stage"`
	api.Checkpoint
}

// listCheckpoints lists the checkpoints of the job in the first argument.
func listCheckpoints(c *app.Call) (out []jobCheckpoint, err error) {
	job, err := c.Mesh.Job(c.Ctx, c.Args[0])
	for _, s := range job.Stages {
		for _, k := range s.Checkpoints {
			out = append(out, jobCheckpoint{s.Name, k})
		}
	}
	return out, err
}

var checkpointNames = app.KindIn("checkpoint", nil, listCheckpoints, func(_ *app.Call, k jobCheckpoint) app.Named {
	return app.Named{ID: k.Name, Label: k.Stage}
})

func checkpointList(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "list JOB", Aliases: []string{"ls"},
		Short:             "List the checkpoints of a job, oldest first",
		Long:              "List the newest 16 checkpoints of each stage of a job, oldest first.\nWith --json: an array of api.Checkpoint with the stage.",
		Example:           "  tunemesh checkpoint list job_01JDCK3V5W8M2N4P6Q7R8S9T0V",
		ValidArgsFunction: a.Complete(app.Jobs),
		RunE: a.Online(func(c *app.Call) error {
			list, err := listCheckpoints(c)
			return app.Listing[jobCheckpoint]{
				Empty:   "This job has no checkpoints.",
				Columns: []table.Column{{Title: "NAME", Shrink: 12}, {Title: "STAGE"}, {Title: "SIZE", Right: true}, {Title: "AGE", Right: true}},
				Row: func(k jobCheckpoint) []string {
					return []string{k.Name, k.Stage, human.Bytes(app.TotalSize(k.Files)), c.Age(k.CreatedAt)}
				},
			}.Print(c, list, err)
		}, app.Jobs),
	}
}

func checkpointDelete(a *app.App) *cobra.Command {
	var force bool
	c := &cobra.Command{
		Use: "delete JOB [NAME,...]", Aliases: []string{"rm"},
		Short: "Delete checkpoints of a job that has ended",
		Long: `Delete the checkpoints with these names, or all of them. If the job failed or was cancelled, the
newest one is needed to resume it: without --force, nothing is deleted then.
With --json: api.Deletion.`,
		Example: `  tunemesh checkpoint delete job_01JDCK3V5W8M2N4P6Q7R8S9T0V
  tunemesh checkpoint delete job_01JDCK3V5W8M2N4P6Q7R8S9T0V epoch_1,epoch_2`,
		ValidArgsFunction: a.Complete(app.Jobs, checkpointNames),
		RunE: a.Online(func(c *app.Call) error {
			var names []string
			if len(c.Args) > 1 {
				names = strings.Split(c.Args[1], ",")
			}
			d, err := c.Mesh.DeleteCheckpoints(c.Ctx, c.Args[0], names, force)
			return c.PrintDeletion(d, err)
		}, app.Jobs.ToDelete()),
	}
	c.Flags().BoolVar(&force, "force", false, "also delete the checkpoint from which the job would continue")
	return c
}
