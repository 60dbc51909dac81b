package jobs

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/cli/ai"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/cli/summary"
	"github.com/tunemesh/tunemesh/cli/table"
	"github.com/tunemesh/tunemesh/cli/view"
	"github.com/tunemesh/tunemesh/internal/human"
)

func jobShow(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "show JOB", Aliases: []string{"get"},
		Short: "Show a job and its stages",
		Long: `Show a job: the state of its stages, why a stage is waiting, errors and metrics, and
what the assistant makes of them. For a finished job, compare the base model with
the tuned one. With --json: api.JobDetail.`,
		Example: `  tunemesh job show job_01JDCK3V5W8M2N4P6Q7R8S9T0V
  tunemesh job show job_01JDCK3V5W8M2N4P6Q7R8S9T0V --json | jq '.stages[] | {name, state}'`,
		ValidArgsFunction: a.Complete(app.Jobs),
		RunE: a.Online(func(c *app.Call) error {
			job, err := c.Mesh.Job(c.Ctx, c.Args[0])
			if err != nil {
				return err
			}
			if c.JSON {
				return c.PrintJSON(job)
			}
			names := nodeNames(c)
			for i, s := range job.Stages {
				job.Stages[i].NodeID = cmp.Or(names[s.NodeID], s.NodeID)
			}
			printJob(c, job)
			printStages(c, job)
			printWaits(c, job)
			printErrors(c, job)
			printMetrics(c, job)
			ai.PrintAdviceOn(c, job)
			if job.State == api.JobSucceeded {
				c.Println()
				return printSummary(c, job)
			}
			return nil
		}, app.Jobs),
	}
}

// nodeNames returns the names of the nodes by id. It is empty if the mesh does not tell, because an id
// will do.
func nodeNames(c *app.Call) map[string]string {
	names := map[string]string{}
	list, _ := c.Mesh.Nodes(c.Ctx)
	for _, n := range list {
		names[n.ID] = n.Name
	}
	return names
}

func printJob(c *app.Call, job api.JobDetail) {
	f := c.Facts()
	f.Add("Job", job.ID)
	f.Add("Name", job.Name)
	f.Add("Workspace", job.Workspace)
	f.Add("State", string(job.State))
	f.Add("Reason", job.Reason)
	if job.State != api.JobSucceeded { // otherwise the summary has it
		f.Add("Result", summary.Verdict(job).Text)
	}
	f.Add("Dataset", job.DatasetID)
	f.Add("Model", job.Model)
	f.AddIf(job.Priority != 0, "Priority", fmt.Sprint(job.Priority))
	f.Add("Labels", app.Labels(job.Labels))
	f.Add("Config", string(job.Config))
	f.Add("Submitted", c.When(job.CreatedAt)+app.By(job.Owner.Name))
	if job.StartedAt != nil {
		f.Add("Time", human.Span(job.StartedAt, job.FinishedAt, c.Now()))
	}
	f.Print()
	c.Println()
}

func printStages(c *app.Call, job api.JobDetail) {
	t := table.Table{Columns: []table.Column{{Title: "STAGE", Shrink: 10}, {Title: "STATE", Paint: c.Screen.Style.State},
		{Title: "ATTEMPT", Right: true}, {Title: "NODE", Shrink: 10}, {Title: "TIME", Right: true},
		{Title: "ARTIFACTS", Right: true}, {Title: "CHECKPOINTS", Shrink: 11}}}
	for _, s := range job.Stages {
		attempt, artifacts := app.If(s.Attempt > 0, fmt.Sprint(s.Attempt), ""), app.If(len(s.Artifacts) > 0, fmt.Sprint(len(s.Artifacts)), "")
		checkpoints := ""
		if n := len(s.Checkpoints); n > 0 {
			checkpoints = fmt.Sprintf("%d, last %s", n, s.Checkpoints[n-1].Name)
		}
		t.Row(s.Name, string(s.State), attempt, s.NodeID, human.Span(s.StartedAt, s.FinishedAt, c.Now()), artifacts, checkpoints)
	}
	c.Table(&t)
}

func printWaits(c *app.Call, job api.JobDetail) {
	first := true
	for _, s := range job.Stages {
		why := view.Waiting(job, s, c.Now())
		if why == "" || job.State.Terminal() {
			continue
		}
		if first {
			c.Heading("Waiting")
			first = false
		}
		c.Paragraph("  "+s.Name+": ", why)
	}
}

// printErrors shows the errors of failed stages and of stages that are retried.
func printErrors(c *app.Call, job api.JobDetail) {
	for _, s := range job.Stages {
		if s.Error == nil || s.State.Done() {
			continue
		}
		what := app.If(s.State != api.StageFailed, "failed earlier", "failed")
		c.Heading(fmt.Sprintf("Stage %s %s (%s, %s)", s.Name, what, human.Plural(max(s.Tries, 1), "attempt"), s.Error.Class))
		for _, line := range view.ErrorLines(*s.Error, c.Screen.Width-2, c.Screen.Style) {
			c.Println("  " + line)
		}
	}
	if job.State == api.JobFailed {
		c.Printf("\nDetails: tunemesh job dead-letters %s\n", job.ID)
	}
}

func printMetrics(c *app.Call, job api.JobDetail) {
	first := true
	for _, s := range job.Stages {
		if len(s.Metrics) == 0 {
			continue
		}
		if first {
			c.Heading("Metrics")
			first = false
		}
		var parts []string
		for _, name := range slices.Sorted(maps.Keys(s.Metrics)) {
			parts = append(parts, format.Clean(metricText(name, s.Metrics[name])))
		}
		c.Println(format.Indent("  "+s.Name+": ", strings.Join(parts, ", "), c.Screen.Width))
	}
}

// ggufPrefix matches the type of the file that a metric of the export is about.
var ggufPrefix = regexp.MustCompile(`^(b?f\d+|q\d(?:_[0-9a-z])*)_`)

// metricTitles has names of metrics that would not be clear with spaces alone.
var metricTitles = map[string]string{
	"max_delta_logit": "largest logit difference",
	"max_kl":          "largest KL divergence",
	"mean_kl":         "mean KL divergence",
	"same_top":        "same top token",
}

// metricText formats a stage's metric for people: Q4_K_M same top token 99.8 %.
func metricText(name string, value float64) string {
	if name == "bytes" {
		return "size " + human.Bytes(int64(value))
	}
	about := ""
	if file := ggufPrefix.FindString(name); file != "" {
		about, name = strings.ToUpper(strings.TrimSuffix(file, "_"))+" ", strings.TrimPrefix(name, file)
	}
	for _, model := range []string{"base", "tuned"} {
		if rest, ok := strings.CutPrefix(name, model+"_"); ok {
			about, name = model+" ", rest
		}
	}
	metric := contract.MetricOf(name)
	title := metric.Title
	if t := metricTitles[name]; t != "" {
		title = t
	}
	if what, _, rate := strings.Cut(name, "_per_sec"); rate {
		title = strings.NewReplacer("_", " ", "mb", "MB").Replace(what) + "/s"
	}
	if metric.Percent || name == "same_top" {
		return about + title + " " + human.Percent(value)
	}
	return about + title + " " + human.Number(value)
}
