package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/cli/table"
	"github.com/tunemesh/tunemesh/internal/human"
)

func (a *app) datasetCheck() *cobra.Command {
	var s submission
	limit := 20
	c := &cobra.Command{
		Use:   "check DATASET",
		Short: "List the rows that a job would leave out, and why",
		Long: `Check what a job would find in an uploaded dataset: why it would fail, which rows it would leave out
or change, and which need a look. The exit code is 2 if a job would fail.
With --json: api.DatasetCheck.`,
		Example: `  tunemesh dataset check tickets.csv
  tunemesh dataset check ds_3f2a9c41d07b8e65 --json | jq .findings`,
		Args: exactArgs("DATASET"), ValidArgsFunction: a.complete(datasetIDs),
		RunE: a.online(naming(func(c *call) error {
			config, err := c.config(s)
			if err != nil {
				return err
			}
			check, err := c.mesh.CheckDataset(c.ctx, c.args[0], api.DatasetCheckRequest{Config: config, Limit: limit})
			if err != nil {
				return err
			}
			if c.json {
				err = c.printJSON(check)
			} else {
				err = c.printCheck(check)
			}
			if err == nil && !check.OK {
				err = &failure{code: ExitUsage, title: "a job would fail on this dataset"}
			}
			return err
		}, datasetKind)),
	}
	f := c.Flags()
	f.StringVar(&s.configFile, "config", "", "`FILE` with the job's config as a JSON object")
	f.StringArrayVar(&s.sets, "set", nil, "config setting as `KEY=VALUE`; can be repeated")
	naturalVar(c, &limit, "limit", limit, "maximum number of rows to list, at most 1,000")
	return c
}

func (c *call) printCheck(check api.DatasetCheck) error {
	f := facts{c: c}
	f.add("Dataset", check.DatasetID)
	f.add("Task", strings.TrimSpace(check.Task+"  "+check.TaskReason))
	f.add("Rows", fmt.Sprintf("%s, of which a job uses %s", human.Count(check.Rows), human.Count(check.Samples)))
	f.print()
	for _, fault := range check.Faults {
		fmt.Fprintln(c.out, c.scr.Style.Bad(format.Indent("Error: ", format.Clean(fault.Message), c.scr.Width)))
		if fault.Hint != "" {
			fmt.Fprintln(c.out, format.Indent("  ", format.Clean(fault.Hint), c.scr.Width))
		}
	}
	for _, w := range check.Warnings {
		fmt.Fprintln(c.out, format.Indent("Warning: ", format.Clean(w), c.scr.Width))
	}
	if len(check.Items) == 0 {
		return nil
	}
	fmt.Fprintln(c.out)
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
	if err := c.table(&t); err != nil {
		return err
	}
	if check.Next != "" {
		fmt.Fprintln(c.out, "There are more rows with findings: see --limit.")
	}
	return nil
}
