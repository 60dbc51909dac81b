package jobs

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/table"
	"github.com/tunemesh/tunemesh/internal/human"
)

// Command returns `tunemesh job`.
func Command(a *app.App) *cobra.Command {
	group := &cobra.Command{
		Use: "job", Aliases: []string{"jobs"}, SuggestFor: []string{"train", "tune", "finetune", "fine-tune", "run"},
		Short: "Submit, watch, compare, cancel, resume and delete jobs",
		Long: `A job is one execution of a pipeline on a dataset with a config.

Wherever a command takes a JOB, a DATASET, a MODEL or a NODE, you can write its id, its name, or the
start of either if only one matches. Commands that delete need the whole name.`,
		Example: `  tunemesh job submit --dataset tickets.csv --watch
  tunemesh job list
  tunemesh job watch job_01JDCK3V5W8M2N4P6Q7R8S9T0V`,
	}
	group.AddCommand(jobSubmit(a), jobList(a), jobShow(a), jobWatch(a), jobLogs(a), jobCancel(a), jobResume(a),
		jobRerun(a), jobDiff(a), jobMetrics(a), jobEdit(a), jobDelete(a), jobDeadLetters(a), jobFailures(a))
	return group
}

func jobList(a *app.App) *cobra.Command {
	var states []string
	var limit int
	c := &cobra.Command{
		Use: "list", Aliases: []string{"ls"},
		Short: "List the jobs, newest first",
		Long:  "List the jobs, newest first.\nWith --json: an array of api.JobSummary.",
		Example: `  tunemesh job list
  tunemesh job list --state running,pending
  tunemesh job list --json --limit 1 | jq -r '.[0].id'`,
		RunE: a.Online(func(c *app.Call) error {
			for _, s := range states {
				if err := app.OneOf(c, "state", s, jobStates); err != nil {
					return err
				}
			}
			list, err := c.Mesh.Jobs(c.Ctx)
			if err != nil {
				return err
			}
			empty := "No jobs yet. Submit one: tunemesh job submit --dataset FILE --watch"
			if len(states) > 0 {
				empty = "No jobs in that state."
				list = slices.DeleteFunc(list, func(j api.JobSummary) bool { return !slices.Contains(states, string(j.State)) })
			}
			hidden := 0
			if limit > 0 && len(list) > limit {
				hidden = len(list) - limit
				list = list[:limit]
			}
			err = app.Listing[api.JobSummary]{
				Empty: empty,
				Columns: []table.Column{{Title: "ID"}, {Title: "NAME", Shrink: 7}, {Title: "STATE", Paint: c.Screen.Style.State},
					{Title: "DATASET", Shrink: 8, Keep: true}, {Title: "MODEL", Shrink: 6, Keep: true},
					{Title: "TIME", Right: true}, {Title: "AGE", Right: true}},
				Row: func(j api.JobSummary) []string {
					return []string{j.ID, j.Name, string(j.State), cmp.Or(j.DatasetName, j.DatasetID),
						j.Model, human.Span(j.StartedAt, j.FinishedAt, c.Now()), c.Age(j.CreatedAt)}
				},
				Home: func(j api.JobSummary) string { return j.Workspace },
			}.Print(c, list, err)
			if err == nil && hidden > 0 && !c.JSON {
				fmt.Fprintf(c.Err, "%s not shown; use --limit 0 to show all.\n", human.Plural(hidden, "older job"))
			}
			return err
		}),
	}
	c.Flags().StringSliceVar(&states, "state", nil, "only jobs in these `states`: pending, running, succeeded, failed, cancelled")
	app.NaturalVar(c, &limit, "limit", 50, "maximum number of jobs; 0 for all")
	app.Choices(c, "state", jobStates...)
	return c
}

var jobStates = []string{string(api.JobPending), string(api.JobRunning),
	string(api.JobSucceeded), string(api.JobFailed), string(api.JobCancelled)}

func jobResume(a *app.App) *cobra.Command {
	var watch bool
	c := &cobra.Command{
		Use:   "resume JOB",
		Short: "Resume a failed or cancelled job",
		Long:  "Resume a failed or cancelled job. Stages that succeeded do not run again.\nWith --json: api.JobDetail, or with --watch what job watch prints.",
		Example: `  tunemesh job resume job_01JDCK3V5W8M2N4P6Q7R8S9T0V
  tunemesh job resume job_01JDCK3V5W8M2N4P6Q7R8S9T0V --watch`,
		ValidArgsFunction: a.Complete(app.JobsIn(api.JobFailed, api.JobCancelled)),
		RunE: a.Online(func(c *app.Call) error {
			job, err := c.Mesh.Job(c.Ctx, c.Args[0])
			if err != nil {
				return err
			}
			if !stopped(job) {
				return started(c, job, watch, " already, so there is nothing to resume")
			}
			if job, err = c.Mesh.ResumeJob(c.Ctx, job.ID); err != nil {
				return err
			}
			return started(c, job, watch, " again")
		}, app.Jobs),
	}
	c.Flags().BoolVar(&watch, "watch", false, "watch the job until it ends")
	return c
}

// stopped reports whether a job has ended, or a stage of it has failed while others still run.
func stopped(job api.JobDetail) bool {
	return job.State.Terminal() || slices.ContainsFunc(job.Stages, func(s api.Stage) bool { return s.State == api.StageFailed })
}

func jobDelete(a *app.App) *cobra.Command {
	return a.DeleteCommand(&cobra.Command{
		Use:   "delete JOB",
		Short: "Delete a job with its models, checkpoints and events",
		Long: `Delete a job that has ended, with everything it made: adapter, merged model, GGUF files,
checkpoints, metrics and events. Its dataset and base model stay. Jobs that continued to train its
adapter use it.`,
		Example: `  tunemesh job delete job_01JDCK3V5W8M2N4P6Q7R8S9T0V`,
	}, app.Jobs, app.JobsIn(api.JobSucceeded, api.JobFailed, api.JobCancelled), "continue to train its adapter", (*client.Client).DeleteJob)
}

func jobEdit(a *app.App) *cobra.Command {
	return a.EditCommand(&cobra.Command{
		Use: "edit JOB", Aliases: []string{"rename"},
		Short: "Change a job's name, labels and notes",
		Example: `  tunemesh job edit job_01JDCK3V5W8M2N4P6Q7R8S9T0V --name baseline
  tunemesh job edit baseline --label paper=figure-3 --notes "best job so far"`,
	}, app.Jobs, "api.JobDetail", func(c *app.Call, e api.Edit) (any, error) { return c.Mesh.EditJob(c.Ctx, c.Args[0], e) })
}
