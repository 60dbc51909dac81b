package jobs

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/oklog/ulid/v2"
	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/ai"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/datasets"
	"github.com/tunemesh/tunemesh/cli/disk"
	"github.com/tunemesh/tunemesh/cli/jobconfig"
	"github.com/tunemesh/tunemesh/internal/human"
)

func jobSubmit(a *app.App) *cobra.Command {
	var s jobconfig.Flags
	c := &cobra.Command{
		Use:   "submit --dataset FILE|DATASET",
		Short: "Submit a job",
		Long: `Submit a job that tunes a model on a dataset. If --dataset is a file, it is uploaded first.

The config is read from --config FILE. --task, --text-column, --label-column and --model override
it, and each --set KEY=VALUE overrides those. A VALUE is a number, true, false, null, text, JSON in
[...] or {...}, or a comma-separated list for a setting that takes a list. docs/config.md lists all
settings.

The command first reads the data as the job will, and submits nothing if the job would fail on them.

With --dry-run nothing is uploaded or submitted. The command checks the data and shows the automatic
settings with their reasons, the memory that the training needs, and which nodes can run it. If the
job does not fit on any node, it shows the closest settings that would.

With --json: api.JobDetail; with --dry-run, api.JobPlan; with --watch, the output of job watch.
With --watch, the exit code is that of job watch.`,
		Example: `  tunemesh job submit --dataset tickets.csv --watch
  tunemesh job submit --dataset ds_3f2a9c41d07b8e65 --text-column body --label-column queue
  tunemesh job submit --dataset tickets.csv --set training.rank=16 --set training.epochs=5
  tunemesh job submit --dataset tickets.csv --set training.target_modules=q_proj,v_proj
  tunemesh job submit --dry-run --set training.method=full
  tunemesh job submit --dataset more.csv --set training.init_adapter=job_01JDCK3V5W8M2N4P6Q7R8S9T0V
  tunemesh job submit --dataset tickets.csv --config job.json --pipeline dag.json --name nightly`,
		RunE: a.Offline(func(c *app.Call) error { return submit(c, s) }),
	}
	s.Define(a, c)
	c.Flags().StringVar(&s.Job.ID, "id", "", "`ULID` for the job; submitting the same job again with the same id has no effect")
	c.Flags().StringVar(&s.PipelineFile, "pipeline", "", "`FILE` with a custom pipeline as JSON, or - for standard input")
	_ = c.MarkFlagFilename("pipeline", "json")
	return c
}

func submit(c *app.Call, s jobconfig.Flags) error {
	spec, err := jobconfig.Spec(c, s)
	if err != nil {
		return err
	}
	if s.Suggested {
		if err := ai.TakeSuggestion(c, &spec); err != nil {
			return err
		}
	}
	if s.DryRun {
		return dryRun(c, spec)
	}
	var src *disk.Source // nil for a dataset in the mesh
	if disk.Exists(spec.DatasetID) {
		if src, err = datasets.Open(c, spec.DatasetID, ""); err != nil {
			return err
		}
	}
	if err := c.Dial(); err != nil {
		return err
	}
	if err := jobconfig.ResolveNames(c, &spec, src == nil); err != nil {
		return err
	}
	if err := jobconfig.ApplyPolicy(c, &spec); err != nil {
		return err
	}
	size, err := datasets.CheckJob(c, spec, src)
	if err != nil {
		return err
	}
	if !s.Suggested && !c.JSON && len(s.Sets) == 0 && s.ConfigFile == "" && s.Base == nil {
		if src == nil {
			ai.ShortAdvice(c, api.ConfigRequest{Config: spec.Config, DatasetID: spec.DatasetID})
		} else if size != nil {
			ai.ShortAdvice(c, api.ConfigRequest{Config: spec.Config, Data: size})
		}
	}
	if src != nil {
		d, err := datasets.Upload(c, src)
		if err != nil {
			return err
		}
		c.Note(fmt.Sprintf("Uploaded %s as %s (%s)", d.Name, d.ID, human.Bytes(d.Size)))
		spec.DatasetID = d.ID
	}
	if spec.ID == "" {
		spec.ID = api.JobPrefix + ulid.Make().String()
	}
	job, err := c.Mesh.SubmitJob(c.Ctx, spec)
	if err != nil {
		return unsure(err, spec)
	}
	return started(c, job, s.Watch, "")
}

// started ends a command that has started a job. more is printed after the job's state.
func started(c *app.Call, job api.JobDetail, watch bool, more string) error {
	if watch {
		return watchJob(c, job.ID)
	}
	return c.Result(job, nil, func() {
		c.Printf("Job %s is %s%s.\n", job.ID, job.State, more)
		c.Note("Watch it: tunemesh job watch " + job.ID)
	})
}

// unsure adds a hint on how to safely repeat a submission that may have succeeded.
func unsure(err error, spec api.JobSpec) error {
	if p, ok := errors.AsType[*api.Problem](err); ok && p.Outcome != "unknown" {
		return err
	}
	f := *app.Explain(err)
	f.Cause = err
	f.Hint = fmt.Sprintf("the job may or may not have been submitted; repeat the command with --dataset %s --id %s to submit it only once", spec.DatasetID, spec.ID)
	return &f
}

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
