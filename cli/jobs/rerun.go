package jobs

import (
	"cmp"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/ai"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/jobconfig"
)

func jobRerun(a *app.App) *cobra.Command {
	var s jobconfig.Flags
	apply := 0
	c := &cobra.Command{
		Use:   "rerun JOB [--set KEY=VALUE]...",
		Short: "Submit a job again, with other settings",
		Long: `Submit a job again: a new job with the same data, base model, pipeline and settings,
except for those that you change. --apply N takes the settings of advice N in job
show. --set KEY=null returns a setting to its default. The flags are those of job
submit. "tunemesh job diff" then compares the two jobs. With --json: as job submit.`,
		Example: `  tunemesh job rerun job_01JDCK3V5W8M2N4P6Q7R8S9T0V --set training.epochs=5 --watch
  tunemesh job rerun nightly --apply 1
  tunemesh job rerun nightly --dataset new-tickets.csv
  tunemesh job rerun nightly --set training.rank=32 --dry-run`,
		ValidArgsFunction: a.Complete(app.Jobs),
		RunE: a.Online(func(c *app.Call) error {
			job, err := c.Mesh.Job(c.Ctx, c.Args[0])
			if err != nil {
				return err
			}
			if c.Cmd.Flags().Changed("apply") {
				if job, err = ai.Applied(c, job, apply); err != nil {
					return err
				}
			}
			return submit(c, repeat(job.Job, s))
		}, app.Jobs),
	}
	s.Define(a, c)
	app.NaturalVar(c, &apply, "apply", 0, "number of the advice in job show to apply")
	return c
}

// repeat returns the submission that repeats a job with the settings in s changed.
func repeat(job api.Job, s jobconfig.Flags) jobconfig.Flags {
	own := s.Job
	s.Base, s.Job = &job, job.JobSpec
	s.Job.ID = ""
	s.Job.Workspace = cmp.Or(job.Workspace, api.DefaultWorkspace) // also if TUNEMESH_WORKSPACE is another
	s.Job.DatasetID = cmp.Or(own.DatasetID, job.DatasetID)
	s.Job.Name = cmp.Or(own.Name, job.Name)
	s.Job.Priority = cmp.Or(own.Priority, job.Priority)
	return s
}
