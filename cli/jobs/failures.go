package jobs

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/view"
	"github.com/tunemesh/tunemesh/internal/human"
)

func jobDeadLetters(a *app.App) *cobra.Command {
	var events int
	c := &cobra.Command{
		Use: "dead-letters [JOB]", Aliases: []string{"dead-letter"},
		Short: "Show stages that failed permanently, and why",
		Long:  "Show the stages that failed permanently, with their errors and last events, for one job or all jobs.\nWith --json: an array of api.DeadLetter.",
		Example: `  tunemesh job dead-letters
  tunemesh job dead-letters job_01JDCK3V5W8M2N4P6Q7R8S9T0V --events 50`,
		ValidArgsFunction: a.Complete(app.JobsIn(api.JobFailed)),
		RunE: a.Online(func(c *app.Call) error {
			list, err := c.Mesh.DeadLetters(c.Ctx, c.Arg(0))
			return c.Result(list, err, func() {
				if len(list) == 0 {
					c.Println("No dead letters.")
				}
				names := nodeNames(c)
				for i, d := range list {
					d.NodeID = cmp.Or(names[d.NodeID], d.NodeID)
					if i > 0 {
						c.Println()
					}
					printDeadLetter(c, d, events)
				}
			})
		}, app.Jobs),
	}
	app.NaturalVar(c, &events, "events", 5, "how many of the last events to show")
	return c
}

// maxEventLines limits the lines of one event of a dead letter: a program may print its data.
const maxEventLines = 10

func printDeadLetter(c *app.Call, d api.DeadLetter, events int) {
	f := c.Facts()
	f.Add("Job", d.JobID)
	f.Add("Stage", d.Stage)
	f.Add("Failed", fmt.Sprintf("%s after %s, on node %s", c.When(d.CreatedAt), human.Plural(d.Tries, "attempt"), d.NodeID))
	f.Add("Class", d.Error.Class)
	f.Print()
	c.Lines(view.ErrorLines(d.Error, c.Screen.Width, c.Screen.Style))
	for _, a := range d.Artifacts {
		c.Printf("Saved %s: tunemesh artifact get %s %s\n", a.Name, d.JobID, a.Name)
	}
	if n := len(d.Events) - events; n > 0 {
		d.Events = d.Events[n:]
	}
	for _, e := range d.Events {
		lines := view.LogLines(e, c.Screen.Style, c.Location(), c.Screen.Width-2, true)
		if cut := len(lines) - maxEventLines; cut > 0 {
			more := fmt.Sprintf("… %s more: tunemesh job logs %s", human.Plural(cut, "line"), d.JobID)
			lines = slices.Concat(lines[:maxEventLines/2], []string{c.Screen.Style.Faint(more)}, lines[len(lines)-maxEventLines/2:])
		}
		for _, line := range lines {
			c.Println("  " + line)
		}
	}
	c.Lines(nextSteps(d.Error, d.JobID))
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

func jobFailures(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:   "failures",
		Short: "Show why jobs failed, grouped by cause",
		Long: `Show the stages that failed permanently, grouped by cause, the most frequent first. After you have
fixed a cause, continue the jobs with "tunemesh job resume".
With --json: an array of api.FailureGroup.`,
		Example: `  tunemesh job failures`,
		RunE: a.Online(func(c *app.Call) error {
			list, err := c.Mesh.Failures(c.Ctx)
			return c.Result(list, err, func() {
				if len(list) == 0 {
					c.Println("No stage has failed permanently.")
				}
				for i, g := range list {
					if i > 0 {
						c.Println()
					}
					f := c.Facts()
					f.Add("Cause", fmt.Sprintf("%s in %s, last %s", g.Code, cmp.Or(g.Kind, "a stage"), c.When(g.LastAt)))
					f.Add("Error", g.Message)
					f.Add("Hint", g.Hint)
					var jobs []string
					for _, item := range g.Items[:min(len(g.Items), 10)] {
						jobs = append(jobs, cmp.Or(item.JobName, item.JobID))
					}
					text := strings.Join(jobs, ", ")
					if more := g.Count - len(jobs); more > 0 {
						text += fmt.Sprintf(" and %d more", more)
					}
					f.Add("Jobs", text)
					f.Print()
				}
			})
		}),
	}
}
