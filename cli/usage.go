package cli

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/table"
	"github.com/tunemesh/tunemesh/cli/view"
	"github.com/tunemesh/tunemesh/internal/human"
)

// Usage is the part of the API that shows how the mesh is used.
type Usage interface {
	Storage(ctx context.Context) ([]api.StorageUse, error)
	NodeAttempts(ctx context.Context, node string, limit int) ([]api.NodeAttempt, error)
	NodeLoad(ctx context.Context, node string, minutes int) ([]api.LoadSample, error)
	Failures(ctx context.Context) ([]api.FailureGroup, error)
}

func (a *app) storageCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "storage",
		Short: "Show the used space by kind of file",
		Long: `Show the space that datasets, models, checkpoints and other files take in the object store. To free
space, see "tunemesh gc --dry-run".
With --json: an array of api.StorageUse.`,
		Example: `  tunemesh storage`,
		Args:    noArgs,
		RunE: a.online(func(c *call) error {
			list, err := c.mesh.Storage(c.ctx)
			if err != nil {
				return err
			}
			if c.json {
				return printList(c, list)
			}
			t := table.Table{Columns: []table.Column{{Title: "KIND"}, {Title: "FILES", Right: true}, {Title: "SIZE", Right: true}}}
			total := api.StorageUse{Kind: "total"}
			for _, u := range list {
				t.Row(strings.ReplaceAll(u.Kind, "_", " "), human.Count(u.Files), human.Bytes(u.Bytes))
				total.Files, total.Bytes = total.Files+u.Files, total.Bytes+u.Bytes
			}
			t.Row(total.Kind, human.Count(total.Files), human.Bytes(total.Bytes))
			return c.table(&t)
		}),
	}
}

func (a *app) nodeAttempts() *cobra.Command {
	limit := 50
	c := &cobra.Command{
		Use:     "attempts NODE",
		Short:   "List what a node ran, newest first",
		Long:    "List the attempts that a node ran or runs, newest first.\nWith --json: an array of api.NodeAttempt.",
		Example: `  tunemesh node attempts ws-anna`,
		Args:    exactArgs("NODE"), ValidArgsFunction: a.complete(nodeIDs),
		RunE: a.online(naming(func(c *call) error {
			list, err := c.mesh.NodeAttempts(c.ctx, c.args[0], limit)
			return listing[api.NodeAttempt]{
				empty:   "The node has not run anything yet.",
				columns: []table.Column{{Title: "JOB", Shrink: 12}, {Title: "STAGE", Shrink: 8}, {Title: "STATE", Paint: c.scr.Style.State}, {Title: "STARTED", Right: true}, {Title: "TIME", Right: true}, {Title: "ERROR", Shrink: 12}},
				row: func(a api.NodeAttempt) []string {
					took, fault := "", ""
					if a.StartedAt != nil {
						end := c.Now()
						if a.FinishedAt != nil {
							end = *a.FinishedAt
						}
						took = human.Duration(end.Sub(*a.StartedAt))
					}
					if a.Error != nil {
						fault = a.Error.Message
					}
					return []string{cmp.Or(a.JobName, a.JobID), a.Stage, string(a.State), human.Age(a.PlacedAt, c.Now()), took, fault}
				},
			}.print(c, list, err)
		}, nodeKind)),
	}
	c.Flags().IntVar(&limit, "limit", limit, "maximum `number` of attempts, at most 1,000")
	return c
}

func (a *app) nodeLoad() *cobra.Command {
	minutes := 60
	c := &cobra.Command{
		Use:   "load NODE",
		Short: "Show the load of a node over time",
		Long: `Show the load of a node in the last hour, or in up to a day. The leader keeps it in memory, so it
begins again when another server takes over.
With --json: an array of api.LoadSample, one per minute.`,
		Example: `  tunemesh node load ws-anna --minutes 240`,
		Args:    exactArgs("NODE"), ValidArgsFunction: a.complete(nodeIDs),
		RunE: a.online(naming(func(c *call) error {
			list, err := c.mesh.NodeLoad(c.ctx, c.args[0], minutes)
			if err != nil {
				return err
			}
			if c.json {
				return printList(c, list)
			}
			c.printLoad(list)
			return nil
		}, nodeKind)),
	}
	c.Flags().IntVar(&minutes, "minutes", minutes, "how many `minutes` to show, at most 1,440")
	return c
}

func (c *call) printLoad(list []api.LoadSample) {
	if len(list) == 0 {
		fmt.Fprintln(c.out, "No heartbeats in this time.")
		return
	}
	var cpu, gpu, memory []float64
	for _, s := range list {
		cpu, memory = append(cpu, s.CPUPercent), append(memory, float64(s.MemoryFreeBytes))
		if s.GPUPercent != nil {
			gpu = append(gpu, *s.GPUPercent)
		}
	}
	width := max(min(c.scr.Width-32, 60), 1)
	f := facts{c: c}
	last := list[len(list)-1]
	f.add("CPU", fmt.Sprintf("%s  %.0f %%", view.SparklineFrom(cpu, width, 0, 100), last.CPUPercent))
	if len(gpu) > 0 {
		f.add("GPU", fmt.Sprintf("%s  %.0f %%", view.SparklineFrom(gpu, width, 0, 100), gpu[len(gpu)-1]))
	}
	f.add("Memory free", fmt.Sprintf("%s  %s", view.Sparkline(memory, width), human.Memory(last.MemoryFreeBytes)))
	f.add("From", c.when(list[0].At))
	f.print()
}

func (a *app) jobFailures() *cobra.Command {
	return &cobra.Command{
		Use:   "failures",
		Short: "Show why jobs failed, grouped by cause",
		Long: `Show the stages that failed permanently, grouped by cause, the most frequent first. After you have
mended a cause, continue the jobs with "tunemesh job resume".
With --json: an array of api.FailureGroup.`,
		Example: `  tunemesh job failures`,
		Args:    noArgs,
		RunE: a.online(func(c *call) error {
			list, err := c.mesh.Failures(c.ctx)
			if err != nil {
				return err
			}
			if c.json {
				return printList(c, list)
			}
			if len(list) == 0 {
				fmt.Fprintln(c.out, "No stage has failed permanently.")
			}
			for i, g := range list {
				if i > 0 {
					fmt.Fprintln(c.out)
				}
				f := facts{c: c}
				f.add("Cause", fmt.Sprintf("%s in %s, last %s", g.Code, cmp.Or(g.Kind, "a stage"), c.when(g.LastAt)))
				f.add("Error", g.Message)
				f.add("Hint", g.Hint)
				var jobs []string
				for _, item := range g.Items[:min(len(g.Items), 10)] {
					jobs = append(jobs, cmp.Or(item.JobName, item.JobID))
				}
				text := strings.Join(jobs, ", ")
				if more := g.Count - len(jobs); more > 0 {
					text += fmt.Sprintf(" and %d more", more)
				}
				f.add("Jobs", text)
				f.print()
			}
			return nil
		}),
	}
}
