package datasets

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/cli/jobconfig"
	"github.com/tunemesh/tunemesh/cli/table"
	"github.com/tunemesh/tunemesh/internal/human"
)

func datasetCheck(a *app.App) *cobra.Command {
	var s jobconfig.Flags
	limit := 20
	c := &cobra.Command{
		Use:   "check DATASET",
		Short: "List the rows that a job would leave out, and why",
		Long: `Check what a job would find in an uploaded dataset: why it would fail, which rows it would leave out
or change, and which need a look. The exit code is 2 if a job would fail.
With --json: api.DatasetCheck.`,
		Example: `  tunemesh dataset check tickets.csv
  tunemesh dataset check ds_3f2a9c41d07b8e65 --json | jq .findings`,
		Args: app.ExactArgs("DATASET"), ValidArgsFunction: a.Complete(app.DatasetIDs),
		RunE: a.Online(app.Naming(func(c *app.Call) error {
			config, err := jobconfig.Config(c, s)
			if err != nil {
				return err
			}
			check, err := c.Mesh.CheckDataset(c.Ctx, c.Args[0], api.DatasetCheckRequest{Config: config, Limit: limit})
			if err != nil {
				return err
			}
			if c.JSON {
				err = c.PrintJSON(check)
			} else {
				err = printCheck(c, check)
			}
			if err == nil && !check.OK {
				err = &app.Error{Code: app.ExitUsage, Title: "a job would fail on this dataset"}
			}
			return err
		}, app.Datasets)),
	}
	f := c.Flags()
	f.StringVar(&s.ConfigFile, "config", "", "`FILE` with the job's config as a JSON object")
	f.StringArrayVar(&s.Sets, "set", nil, "config setting as `KEY=VALUE`; can be repeated")
	app.NaturalVar(c, &limit, "limit", limit, "maximum number of rows to list, at most 1,000")
	return c
}

func printCheck(c *app.Call, check api.DatasetCheck) error {
	f := app.Facts{C: c}
	f.Add("Dataset", check.DatasetID)
	f.Add("Task", strings.TrimSpace(check.Task+"  "+check.TaskReason))
	f.Add("Rows", fmt.Sprintf("%s, of which a job uses %s", human.Count(check.Rows), human.Count(check.Samples)))
	f.Print()
	for _, fault := range check.Faults {
		fmt.Fprintln(c.Out, c.Screen.Style.Bad(format.Indent("Error: ", format.Clean(fault.Message), c.Screen.Width)))
		if fault.Hint != "" {
			fmt.Fprintln(c.Out, format.Indent("  ", format.Clean(fault.Hint), c.Screen.Width))
		}
	}
	for _, w := range check.Warnings {
		fmt.Fprintln(c.Out, format.Indent("Warning: ", format.Clean(w), c.Screen.Width))
	}
	if len(check.Items) == 0 {
		return nil
	}
	fmt.Fprintln(c.Out)
	t := table.Table{Columns: []table.Column{{Title: "ROW", Right: true}, {Title: "USED"}, {Title: "THE ROW", Shrink: 24, Keep: true}, {Title: "TEXT", Shrink: 16}}}
	for _, r := range check.Items {
		used := "yes"
		if r.LeftOut {
			used = "no"
		}
		var about []string
		for _, found := range r.Findings {
			about = append(about, found.Message)
		}
		t.Row(fmt.Sprint(r.Row), used, strings.Join(about, "; "), r.Input)
	}
	if err := c.Table(&t); err != nil {
		return err
	}
	if check.Next != "" {
		fmt.Fprintln(c.Out, "There are more rows with findings: see --limit.")
	}
	return nil
}
