package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/cli/table"
	"github.com/tunemesh/tunemesh/cli/view"
	"github.com/tunemesh/tunemesh/internal/human"
)

func (a *app) jobCommand() *cobra.Command {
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
	group.AddCommand(a.jobSubmit(), a.jobList(), a.jobShow(), a.jobWatch(), a.jobLogs(), a.jobCancel(), a.jobResume(), a.jobRerun(), a.jobDiff(), a.jobMetrics(), a.jobEdit(), a.jobDelete(), a.jobDeadLetters(), a.jobFailures())
	return group
}

func (a *app) jobList() *cobra.Command {
	var states []string
	var limit int
	c := &cobra.Command{
		Use: "list", Aliases: []string{"ls"},
		Short: "List the jobs, newest first",
		Long:  "List the jobs, newest first.\nWith --json: an array of api.JobSummary.",
		Example: `  tunemesh job list
  tunemesh job list --state running,pending
  tunemesh job list --json --limit 1 | jq -r '.[0].id'`,
		Args: noArgs,
		RunE: a.online(func(c *call) error {
			if err := checkStates(c.cmd, states); err != nil {
				return err
			}
			list, err := c.mesh.Jobs(c.ctx)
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
			err = listing[api.JobSummary]{
				empty:   empty,
				columns: []table.Column{{Title: "ID"}, {Title: "NAME", Shrink: 7}, {Title: "STATE", Paint: c.scr.Style.State}, {Title: "DATASET", Shrink: 8, Keep: true}, {Title: "MODEL", Shrink: 6, Keep: true}, {Title: "TIME", Right: true}, {Title: "AGE", Right: true}},
				row: func(j api.JobSummary) []string {
					return []string{j.ID, j.Name, string(j.State), cmp.Or(j.DatasetName, j.DatasetID), j.Model, human.Span(j.StartedAt, j.FinishedAt, c.Now()), human.Age(j.CreatedAt, c.Now())}
				},
				home: func(j api.JobSummary) string { return j.Workspace },
			}.print(c, list, err)
			if err == nil && hidden > 0 && !c.json {
				fmt.Fprintf(c.err, "%s not shown; use --limit 0 to show all.\n", human.Plural(hidden, "older job"))
			}
			return err
		}),
	}
	c.Flags().StringSliceVar(&states, "state", nil, "only jobs in these `states`: pending, running, succeeded, failed, cancelled")
	naturalVar(c, &limit, "limit", 50, "maximum number of jobs; 0 for all")
	_ = c.RegisterFlagCompletionFunc("state", fixed(jobStates...))
	return c
}

var jobStates = []string{string(api.JobPending), string(api.JobRunning), string(api.JobSucceeded), string(api.JobFailed), string(api.JobCancelled)}

func checkStates(c *cobra.Command, states []string) error {
	for _, s := range states {
		if !slices.Contains(jobStates, s) {
			return usage(c, "unknown --state %q: choose from %s", clip(s), strings.Join(jobStates, ", "))
		}
	}
	return nil
}

func (a *app) jobResume() *cobra.Command {
	var watch bool
	c := &cobra.Command{
		Use:   "resume JOB",
		Short: "Resume a failed or cancelled job",
		Long:  "Resume a failed or cancelled job. Stages that succeeded do not run again.\nWith --json: api.JobDetail, or with --watch what job watch prints.",
		Example: `  tunemesh job resume job_01JDCK3V5W8M2N4P6Q7R8S9T0V
  tunemesh job resume job_01JDCK3V5W8M2N4P6Q7R8S9T0V --watch`,
		Args:              exactArgs("JOB"),
		ValidArgsFunction: a.complete(jobIDsIn(api.JobFailed, api.JobCancelled)),
		RunE: a.online(naming(func(c *call) error {
			job, err := c.mesh.Job(c.ctx, c.args[0])
			if err != nil {
				return err
			}
			again := " again"
			if stopped(job) {
				job, err = c.mesh.ResumeJob(c.ctx, c.args[0])
			} else {
				again = " already, so there is nothing to resume"
			}
			if err != nil {
				return err
			}
			if watch {
				return c.watch(job.ID)
			}
			if c.json {
				return c.printJSON(job)
			}
			fmt.Fprintf(c.out, "Job %s is %s%s.\n", job.ID, job.State, again)
			fmt.Fprintf(c.err, "Watch it: tunemesh job watch %s\n", job.ID)
			return nil
		}, jobKind)),
	}
	c.Flags().BoolVar(&watch, "watch", false, "watch the job until it ends")
	return c
}

// stopped reports whether a job has ended, or a stage of it has failed while others still run.
func stopped(job api.JobDetail) bool {
	return job.State.Terminal() || slices.ContainsFunc(job.Stages, func(s api.Stage) bool { return s.State == api.StageFailed })
}

func (a *app) jobDeadLetters() *cobra.Command {
	var events int
	c := &cobra.Command{
		Use: "dead-letters [JOB]", Aliases: []string{"dead-letter"},
		Short: "Show stages that failed permanently, and why",
		Long:  "Show the stages that failed permanently, with their errors and last events, for one job or all jobs.\nWith --json: an array of api.DeadLetter.",
		Example: `  tunemesh job dead-letters
  tunemesh job dead-letters job_01JDCK3V5W8M2N4P6Q7R8S9T0V --events 50`,
		Args:              atMost(1),
		ValidArgsFunction: a.complete(jobIDsIn(api.JobFailed)),
		RunE: a.online(naming(func(c *call) error {
			id := ""
			if len(c.args) > 0 {
				id = c.args[0]
			}
			list, err := c.mesh.DeadLetters(c.ctx, id)
			if err != nil {
				return err
			}
			if c.json {
				return printList(c, list)
			}
			if len(list) == 0 {
				fmt.Fprintln(c.out, "No dead letters.")
			}
			names := c.nodeNames()
			for i, d := range list {
				d.NodeID = cmp.Or(names[d.NodeID], d.NodeID)
				if i > 0 {
					fmt.Fprintln(c.out)
				}
				c.printDeadLetter(d, events)
			}
			return nil
		}, jobKind)),
	}
	naturalVar(c, &events, "events", 5, "how many of the last events to show")
	return c
}

// maxEventLines limits the lines of one event of a dead letter: a program may print its data.
const maxEventLines = 10

func (c *call) printDeadLetter(d api.DeadLetter, events int) {
	f := facts{c: c}
	f.add("Job", d.JobID)
	f.add("Stage", d.Stage)
	f.add("Failed", fmt.Sprintf("%s after %s, on node %s", c.when(d.CreatedAt), human.Plural(d.Tries, "attempt"), d.NodeID))
	f.add("Class", d.Error.Class)
	f.print()
	c.lines(view.ErrorLines(d.Error, c.scr.Width, c.scr.Style))
	for _, a := range d.Artifacts {
		fmt.Fprintf(c.out, "Saved %s: tunemesh artifact get %s %s\n", a.Name, d.JobID, a.Name)
	}
	if n := len(d.Events) - events; n > 0 {
		d.Events = d.Events[n:]
	}
	for _, e := range d.Events {
		lines := view.LogLines(e, c.scr.Style, c.location(), c.scr.Width-2, true)
		if cut := len(lines) - maxEventLines; cut > 0 {
			more := fmt.Sprintf("… %s more: tunemesh job logs %s", human.Plural(cut, "line"), d.JobID)
			lines = slices.Concat(lines[:maxEventLines/2], []string{c.scr.Style.Faint(more)}, lines[len(lines)-maxEventLines/2:])
		}
		for _, line := range lines {
			fmt.Fprintln(c.out, "  "+line)
		}
	}
	c.lines(nextSteps(d.Error, d.JobID))
}

// nextSteps says what to do after an error.
func nextSteps(e api.StageError, job string) []string {
	switch {
	case e.Retryable:
		return []string{"Try again: tunemesh job resume " + job}
	case e.Class == "bad_input":
		return []string{"Resuming the job would fail again: correct the dataset and submit a new job."}
	case e.Class == "config":
		return []string{"Resuming the job would fail again: correct the config and submit a new job."}
	}
	return nil
}

func (c *call) lines(lines []string) {
	for _, line := range lines {
		fmt.Fprintln(c.out, line)
	}
}

func jobIDs(ctx context.Context, m Mesh, args []string) ([]string, error) {
	return jobIDsIn()(ctx, m, args)
}

// jobIDsIn completes the ids of jobs in the given states, or of all jobs without
// states.
func jobIDsIn(states ...api.JobState) completer {
	return func(ctx context.Context, m Mesh, _ []string) ([]string, error) {
		list, err := m.Jobs(ctx)
		var out []string
		for _, j := range list {
			if len(states) == 0 || slices.Contains(states, j.State) {
				out = append(out, j.ID+"\t"+strings.TrimSpace(string(j.State)+" "+format.Clean(j.Name)))
			}
		}
		return out, err
	}
}

func isNotFound(err error) bool {
	var p *api.Problem
	return errors.As(err, &p) && p.Status == http.StatusNotFound
}
