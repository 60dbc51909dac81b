package nodes

import (
	"cmp"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/table"
	"github.com/tunemesh/tunemesh/cli/view"
	"github.com/tunemesh/tunemesh/internal/human"
)

func nodeAttempts(a *app.App) *cobra.Command {
	limit := 50
	c := &cobra.Command{
		Use:               "attempts NODE",
		Short:             "List what a node ran, newest first",
		Long:              "List the attempts that a node ran or runs, newest first.\nWith --json: an array of api.NodeAttempt.",
		Example:           `  tunemesh node attempts ws-anna`,
		ValidArgsFunction: a.Complete(app.Nodes),
		RunE: a.Online(func(c *app.Call) error {
			list, err := c.Mesh.NodeAttempts(c.Ctx, c.Args[0], limit)
			return app.Listing[api.NodeAttempt]{
				Empty: "The node has not run anything yet.",
				Columns: []table.Column{{Title: "JOB", Shrink: 12}, {Title: "STAGE", Shrink: 8}, {Title: "STATE", Paint: c.Screen.Style.State},
					{Title: "STARTED", Right: true}, {Title: "TIME", Right: true}, {Title: "ERROR", Shrink: 12}},
				Row: func(a api.NodeAttempt) []string {
					took, fault := app.If(a.StartedAt != nil, human.Span(a.StartedAt, a.FinishedAt, c.Now()), ""), ""
					if a.Error != nil {
						fault = a.Error.Message
					}
					return []string{cmp.Or(a.JobName, a.JobID), a.Stage, string(a.State), c.Age(a.PlacedAt), took, fault}
				},
			}.Print(c, list, err)
		}, app.Nodes),
	}
	c.Flags().IntVar(&limit, "limit", limit, "maximum `number` of attempts, at most 1,000")
	return c
}

func nodeLoad(a *app.App) *cobra.Command {
	minutes := 60
	c := &cobra.Command{
		Use:   "load NODE",
		Short: "Show the load of a node over time",
		Long: `Show the load of a node in the last hour, or in up to a day. The leader keeps it in memory, so it
begins again when another server takes over.
With --json: an array of api.LoadSample, one per minute.`,
		Example:           `  tunemesh node load ws-anna --minutes 240`,
		ValidArgsFunction: a.Complete(app.Nodes),
		RunE: a.Online(func(c *app.Call) error {
			list, err := c.Mesh.NodeLoad(c.Ctx, c.Args[0], minutes)
			return c.Result(list, err, func() { printLoad(c, list) })
		}, app.Nodes),
	}
	c.Flags().IntVar(&minutes, "minutes", minutes, "how many `minutes` to show, at most 1,440")
	return c
}

func printLoad(c *app.Call, list []api.LoadSample) {
	if len(list) == 0 {
		c.Println("No heartbeats in this time.")
		return
	}
	var cpu, gpu, memory []float64
	for _, s := range list {
		cpu, memory = append(cpu, s.CPUPercent), append(memory, float64(s.MemoryFreeBytes))
		if s.GPUPercent != nil {
			gpu = append(gpu, *s.GPUPercent)
		}
	}
	width := max(min(c.Screen.Width-32, 60), 1)
	f := c.Facts()
	last := list[len(list)-1]
	f.Add("CPU", fmt.Sprintf("%s  %.0f %%", view.SparklineFrom(cpu, width, 0, 100), last.CPUPercent))
	if len(gpu) > 0 {
		f.Add("GPU", fmt.Sprintf("%s  %.0f %%", view.SparklineFrom(gpu, width, 0, 100), gpu[len(gpu)-1]))
	}
	f.Add("Memory free", fmt.Sprintf("%s  %s", view.Sparkline(memory, width), human.Memory(last.MemoryFreeBytes)))
	f.Add("From", c.When(list[0].At))
	f.Print()
}
