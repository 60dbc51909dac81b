package jobs

import (
	"errors"
	"fmt"
	"os"

	"github.com/oklog/ulid/v2"
	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/ai"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/datasets"
	"github.com/tunemesh/tunemesh/cli/disk"
	"github.com/tunemesh/tunemesh/cli/format"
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
		Args: app.NoArgs,
		RunE: a.Offline(func(c *app.Call) error { return submit(c, s) }),
	}
	s.Define(c)
	c.Flags().StringVar(&s.Job.ID, "id", "", "`ULID` for the job; submitting the same job again with the same id has no effect")
	c.Flags().StringVar(&s.PipelineFile, "pipeline", "", "`FILE` with a custom pipeline as JSON, or - for standard input")
	jobconfig.CompleteSubmit(a, c)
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
	src, err := datasetFile(c, spec.DatasetID)
	if err != nil {
		return err
	}
	if src != nil {
		defer func() { src.Close() }()
	}
	if src != nil && c.Preview != nil {
		dir, err := os.MkdirTemp("", "tunemesh-submit-")
		if err != nil {
			return err
		}
		defer os.RemoveAll(dir)
		if err := src.Save(dir); err != nil {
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
	if err := datasets.CheckJob(c, spec, src); err != nil {
		return err
	}
	if !s.Suggested && !c.JSON && len(s.Sets) == 0 && s.ConfigFile == "" && s.Base == nil {
		ai.ShortAdvice(c, spec, src)
	}
	if src != nil {
		d, err := datasets.Upload(c, src)
		if err != nil {
			return err
		}
		if !c.JSON {
			fmt.Fprintf(c.Err, "Uploaded %s as %s (%s)\n", format.Clean(d.Name), d.ID, human.Bytes(d.Size))
		}
		spec.DatasetID = d.ID
	}
	if spec.ID == "" {
		spec.ID = api.JobPrefix + ulid.Make().String()
	}
	job, err := c.Mesh.SubmitJob(c.Ctx, spec)
	if err != nil {
		return unsure(err, spec)
	}
	switch {
	case s.Watch:
		return watchJob(c, job.ID)
	case c.JSON:
		return c.PrintJSON(job)
	}
	fmt.Fprintf(c.Out, "Job %s is %s.\n", job.ID, job.State)
	fmt.Fprintf(c.Err, "Watch it: tunemesh job watch %s\n", job.ID)
	return nil
}

// unsure adds a hint on how to safely repeat a submission that may have succeeded.
func unsure(err error, spec api.JobSpec) error {
	var p *api.Problem
	if errors.As(err, &p) && p.Outcome != "unknown" {
		return err
	}
	f := *app.Explain(err)
	f.Cause = err
	f.Hint = fmt.Sprintf("the job may or may not have been submitted; repeat the command with --dataset %s --id %s to submit it only once", spec.DatasetID, spec.ID)
	return &f
}

// datasetFile opens the file given by --dataset. It returns nil if there is no such file; then it
// may be a dataset in the mesh.
func datasetFile(c *app.Call, dataset string) (*disk.Source, error) {
	if dataset != "-" {
		if _, err := os.Stat(dataset); os.IsNotExist(err) {
			return nil, nil
		}
	}
	return disk.Open(dataset, "", c.Cmd.InOrStdin())
}
