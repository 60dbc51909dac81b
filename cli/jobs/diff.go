package jobs

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/cli/table"
)

func jobDiff(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "diff JOB JOB...", Aliases: []string{"compare"},
		Short: "Compare jobs: settings, data, losses and scores",
		Long: `Compare two or more jobs: the settings and data that differ, the loss curves on the same scale,
and the scores of the tuned models. Changes are relative to the first job. A change is marked with *
if its 95 % confidence interval excludes 0.
With --json: an api.Comparison. For the curves, see "tunemesh job metrics".`,
		Example: `  tunemesh job diff job_01JDCK3V5W8M2N4P6Q7R8S9T0V job_01JDCK8Z3T5B7C9D1E2F3G4H5J
  tunemesh job diff nightly experiment --json | jq .scores`,
		ValidArgsFunction: a.Complete(app.Jobs),
		RunE: a.Online(func(c *app.Call) error {
			if err := c.Resolve(slices.Repeat([]app.Kind{app.Jobs}, len(c.Args))...); err != nil {
				return err
			}
			r, err := c.Mesh.Compare(c.Ctx, c.Args)
			if err != nil {
				return err
			}
			if c.JSON {
				return c.PrintJSON(r)
			}
			curves, err := c.Mesh.Metrics(c.Ctx, c.Args, nil, 500)
			if err != nil {
				return err
			}
			printDiff(c, r, curves)
			return nil
		}),
	}
}

func printDiff(c *app.Call, r api.Comparison, curves []api.Curve) {
	f := c.Facts()
	for i, j := range r.Jobs {
		f.Add(letter(i), strings.TrimSpace(fmt.Sprintf("%s  %s  %s", j.JobID, j.State, j.Name)))
	}
	f.Print()
	if len(r.Settings)+len(r.Data) == 0 {
		c.Println("\nSettings and data are the same.")
	}
	for _, part := range []struct {
		title string
		rows  []api.Difference
	}{{"SETTING", r.Settings}, {"DATA", r.Data}} {
		if len(part.rows) == 0 {
			continue
		}
		t := table.Table{Columns: []table.Column{{Title: part.title, Shrink: 12, Keep: true}}}
		for i := range r.Jobs {
			t.Columns = append(t.Columns, table.Column{Title: letter(i), Shrink: 12})
		}
		for _, d := range part.rows {
			t.Row(append([]string{d.Name}, d.Values...)...)
		}
		c.Println()
		c.Table(&t)
	}
	if len(curves) > 0 {
		c.Println()
		printCurves(c, c.Args, curves)
	}
	if len(r.Scores) == 0 {
		c.Println("\nNone of the jobs has scores yet.")
		return
	}
	c.Println()
	c.Table(scoreTable(r))
	if r.SameTest != nil && !*r.SameTest {
		c.Println()
		c.Println(format.Indent("", "The test samples differ, so a small change may be due to them.", c.Screen.Width))
	}
}

// scoreTable has a column for each job, and one for each change to the first job.
func scoreTable(r api.Comparison) *table.Table {
	t := &table.Table{Columns: []table.Column{{Title: "SCORE", Shrink: 8}, {Title: "A", Right: true}}}
	for i := range r.Jobs[1:] {
		change := "CHANGE"
		if len(r.Jobs) > 2 {
			change = letter(i+1) + " - A"
		}
		t.Columns = append(t.Columns, table.Column{Title: letter(i + 1), Right: true}, table.Column{Title: change, Right: true})
	}
	for _, m := range r.Scores {
		row := []string{m.Title}
		for i, j := range r.Jobs {
			value, change := "", ""
			for _, s := range m.Values {
				if s.JobID == j.JobID {
					value, change = s.Text, s.Change
					if s.Significant != nil && *s.Significant {
						change += " *"
					}
				}
			}
			if row = append(row, value); i > 0 {
				row = append(row, change)
			}
		}
		t.Row(row...)
	}
	return t
}
