package cli

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/cli/summary"
	"github.com/tunemesh/tunemesh/cli/table"
	"github.com/tunemesh/tunemesh/cli/view"
	"github.com/tunemesh/tunemesh/internal/human"
)

func (a *app) jobShow() *cobra.Command {
	return &cobra.Command{
		Use: "show JOB", Aliases: []string{"get"},
		Short: "Show a job and its stages",
		Long: `Show a job: the state of its stages, why a stage is waiting, errors and metrics, and
what the assistant makes of them. For a finished job, compare the base model with
the tuned one. With --json: api.JobDetail.`,
		Example: `  tunemesh job show job_01JDCK3V5W8M2N4P6Q7R8S9T0V
  tunemesh job show job_01JDCK3V5W8M2N4P6Q7R8S9T0V --json | jq '.stages[] | {name, state}'`,
		Args:              exactArgs("JOB"),
		ValidArgsFunction: a.complete(jobIDs),
		RunE: a.online(naming(func(c *call) error {
			job, err := c.mesh.Job(c.ctx, c.args[0])
			if err != nil {
				return err
			}
			if c.json {
				return c.printJSON(job)
			}
			names := c.nodeNames()
			job.Stages = slices.Clone(job.Stages)
			for i, s := range job.Stages {
				job.Stages[i].NodeID = cmp.Or(names[s.NodeID], s.NodeID)
			}
			c.printJob(job)
			if err := c.printStages(job); err != nil {
				return err
			}
			c.printWaits(job)
			c.printErrors(job)
			c.printMetrics(job)
			c.printAdviceOn(job)
			if job.State == api.JobSucceeded {
				fmt.Fprintln(c.out)
				return c.summary(job)
			}
			return nil
		}, jobKind)),
	}
}

// nodeNames returns the names of the nodes by id. It is empty if the mesh does not tell, because an id
// will do.
func (c *call) nodeNames() map[string]string {
	names := map[string]string{}
	list, err := c.mesh.Nodes(c.ctx)
	if err != nil {
		return names
	}
	for _, n := range list {
		names[n.ID] = n.Name
	}
	return names
}

func (c *call) printJob(job api.JobDetail) {
	f := facts{c: c}
	f.add("Job", job.ID)
	f.add("Name", job.Name)
	f.add("Workspace", job.Workspace)
	f.add("State", string(job.State))
	f.add("Reason", job.Reason)
	if job.State != api.JobSucceeded { // otherwise the summary has it
		f.add("Result", summary.Verdict(job).Text)
	}
	f.add("Dataset", job.DatasetID)
	f.add("Model", job.Model)
	if job.Priority != 0 {
		f.add("Priority", fmt.Sprint(job.Priority))
	}
	f.add("Labels", labels(job.Labels))
	f.add("Config", string(job.Config))
	f.add("Submitted", c.when(job.CreatedAt)+by(job.Owner.Name))
	if job.StartedAt != nil {
		f.add("Time", human.Span(job.StartedAt, job.FinishedAt, c.Now()))
	}
	f.print()
	fmt.Fprintln(c.out)
}

func (c *call) printStages(job api.JobDetail) error {
	t := table.Table{Columns: []table.Column{{Title: "STAGE", Shrink: 10}, {Title: "STATE", Paint: c.scr.Style.State}, {Title: "ATTEMPT", Right: true}, {Title: "NODE", Shrink: 10}, {Title: "TIME", Right: true}, {Title: "ARTIFACTS", Right: true}, {Title: "CHECKPOINTS", Shrink: 11}}}
	for _, s := range job.Stages {
		attempt, artifacts, checkpoints := "", "", ""
		if s.Attempt > 0 {
			attempt = fmt.Sprint(s.Attempt)
		}
		if len(s.Artifacts) > 0 {
			artifacts = fmt.Sprint(len(s.Artifacts))
		}
		if n := len(s.Checkpoints); n > 0 {
			checkpoints = fmt.Sprintf("%d, last %s", n, s.Checkpoints[n-1].Name)
		}
		t.Row(s.Name, string(s.State), attempt, s.NodeID, human.Span(s.StartedAt, s.FinishedAt, c.Now()), artifacts, checkpoints)
	}
	return c.table(&t)
}

func (c *call) printWaits(job api.JobDetail) {
	first := true
	for _, s := range job.Stages {
		why := view.Waiting(job, s, c.Now())
		if why == "" || job.State.Terminal() {
			continue
		}
		if first {
			fmt.Fprintf(c.out, "\n%s\n", c.scr.Style.Bold("Waiting"))
			first = false
		}
		fmt.Fprintln(c.out, format.Indent("  "+s.Name+": ", format.Clean(why), c.scr.Width))
	}
}

// printErrors shows the errors of failed stages and of stages that are retried.
func (c *call) printErrors(job api.JobDetail) {
	for _, s := range job.Stages {
		if s.Error == nil || s.State.Done() {
			continue
		}
		what := "failed"
		if s.State != api.StageFailed {
			what = "failed earlier"
		}
		fmt.Fprintf(c.out, "\n%s\n", c.scr.Style.Bold(fmt.Sprintf("Stage %s %s (%s, %s)", s.Name, what, human.Plural(max(s.Tries, 1), "attempt"), s.Error.Class)))
		for _, line := range view.ErrorLines(*s.Error, c.scr.Width-2, c.scr.Style) {
			fmt.Fprintln(c.out, "  "+line)
		}
	}
	if job.State == api.JobFailed {
		fmt.Fprintf(c.out, "\nDetails: tunemesh job dead-letters %s\n", job.ID)
	}
}

func (c *call) printMetrics(job api.JobDetail) {
	first := true
	for _, s := range job.Stages {
		if len(s.Metrics) == 0 {
			continue
		}
		if first {
			fmt.Fprintf(c.out, "\n%s\n", c.scr.Style.Bold("Metrics"))
			first = false
		}
		var parts []string
		for _, name := range slices.Sorted(maps.Keys(s.Metrics)) {
			parts = append(parts, format.Clean(metricText(name, s.Metrics[name])))
		}
		fmt.Fprintln(c.out, format.Indent("  "+s.Name+": ", strings.Join(parts, ", "), c.scr.Width))
	}
}
