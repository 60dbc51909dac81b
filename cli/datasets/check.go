package datasets

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/disk"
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
		ValidArgsFunction: a.Complete(app.Datasets),
		RunE: a.Online(func(c *app.Call) error {
			config, err := jobconfig.Config(c, s)
			if err != nil {
				return err
			}
			id, err := c.Find(app.Datasets, c.Args[0])
			if client.IsNotFound(err) && disk.Exists(c.Args[0]) {
				hint := "check it with `tunemesh dataset preview FILE`, or upload it first with `tunemesh dataset upload FILE`"
				return app.Refused(hint, "%s is a file, not a dataset in the mesh", app.Clip(c.Args[0]))
			}
			if err != nil {
				return err
			}
			check, err := c.Mesh.CheckDataset(c.Ctx, id, api.DatasetCheckRequest{Config: config, Limit: limit})
			err = c.Result(check, err, func() { printCheck(c, check) })
			if err == nil && !check.OK {
				err = &app.Error{Code: app.ExitUsage, Title: "a job would fail on this dataset"}
			}
			return err
		}),
	}
	s.Define(a, c, "config", "set")
	app.NaturalVar(c, &limit, "limit", limit, "maximum number of rows to list, at most 1,000")
	return c
}

func printCheck(c *app.Call, check api.DatasetCheck) {
	f := c.Facts()
	f.Add("Dataset", check.DatasetID)
	f.Add("Task", strings.TrimSpace(check.Task+"  "+check.TaskReason))
	f.Add("Rows", fmt.Sprintf("%s, of which a job uses %s", human.Count(check.Rows), human.Count(check.Samples)))
	f.Print()
	for _, fault := range check.Faults {
		c.Println(c.Screen.Style.Bad(format.Indent("Error: ", format.Clean(fault.Message), c.Screen.Width)))
		if fault.Hint != "" {
			c.Paragraph("  ", fault.Hint)
		}
	}
	for _, w := range check.Warnings {
		c.Paragraph("Warning: ", w)
	}
	if len(check.Items) == 0 {
		return
	}
	c.Println()
	t := table.Table{Columns: []table.Column{{Title: "ROW", Right: true}, {Title: "USED"},
		{Title: "THE ROW", Shrink: 24, Keep: true}, {Title: "TEXT", Shrink: 16}}}
	for _, r := range check.Items {
		used := app.If(r.LeftOut, "no", "yes")
		var about []string
		for _, found := range r.Findings {
			about = append(about, found.Message)
		}
		t.Row(fmt.Sprint(r.Row), used, strings.Join(about, "; "), r.Input)
	}
	c.Table(&t)
	if check.Next != "" {
		c.Println("There are more rows with findings: see --limit.")
	}
}
