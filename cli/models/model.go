package models

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/table"
	"github.com/tunemesh/tunemesh/internal/human"
)

// Command returns `tunemesh model`.
func Command(a *app.App) *cobra.Command {
	group := &cobra.Command{
		Use: "model", Aliases: []string{"models"},
		Short: "Import, list, show, download and delete base models",
		Long:  "A base model is what jobs fine-tune: weights, a tokenizer and a chat template.",
		Example: `  tunemesh model list
  tunemesh model show tunemesh-mini
  tunemesh model get tunemesh-mini
  tunemesh model pull hf:HuggingFaceTB/SmolLM2-135M-Instruct
  tunemesh model import ./SmolLM2-135M-Instruct --name smollm2`,
	}
	group.AddCommand(modelList(a), modelShow(a), modelGet(a), modelEdit(a), modelDelete(a), modelPull(a), modelImport(a))
	return group
}

func modelList(a *app.App) *cobra.Command {
	tuned := false
	c := &cobra.Command{
		Use: "list", Aliases: []string{"ls"},
		Short:   "List the base models, or the tuned ones",
		Long:    "List the base models, or with --tuned the models that jobs have tuned.\nWith --json: an array of api.Model.",
		Example: "  tunemesh model list\n  tunemesh model list --tuned",
		RunE: a.Online(func(c *app.Call) error {
			if tuned {
				return tunedModels(c)
			}
			list, err := c.Mesh.Models(c.Ctx)
			return app.Listing[api.Model]{
				Empty: "No base models yet.",
				Columns: []table.Column{{Title: "NAME", Shrink: 16}, {Title: "ARCHITECTURE", Shrink: 12}, {Title: "PARAMETERS", Right: true},
					{Title: "SIZE", Right: true}, {Title: "LICENSE", Shrink: 8}, {Title: "AGE", Right: true}},
				Row: func(m api.Model) []string {
					return []string{m.Name, m.Architecture, app.If(m.Parameters > 0, human.Short(m.Parameters), ""),
						human.Bytes(app.TotalSize(m.Files)), m.License, c.Age(m.CreatedAt)}
				},
			}.Print(c, list, err)
		}),
	}
	c.Flags().BoolVar(&tuned, "tuned", false, "list the models that jobs have tuned")
	return c
}

func tunedModels(c *app.Call) error {
	list, err := c.Mesh.TunedModels(c.Ctx)
	return app.Listing[api.Model]{
		Empty: "No tuned models yet. Submit a job with: tunemesh job submit --dataset FILE",
		Columns: []table.Column{{Title: "JOB"}, {Title: "NAME", Shrink: 8}, {Title: "BASE", Shrink: 8},
			{Title: "FORMATS"}, {Title: "SIZE", Right: true}, {Title: "RESULT", Shrink: 8}, {Title: "AGE", Right: true}},
		Row: func(m api.Model) []string {
			result := ""
			if r := m.Tuned.Result; r != nil && r.Text != "" {
				result = r.Title + " " + r.Text
			}
			return []string{m.Tuned.JobID, m.Tuned.JobName, m.Tuned.Base,
				strings.Join(m.Tuned.Formats, ", "), human.Bytes(m.Tuned.Size), result, c.Age(m.CreatedAt)}
		},
	}.Print(c, list, err)
}

func modelShow(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:               "show NAME",
		Short:             "Show a base model and its files",
		Long:              "Show a base model and its files.\nWith --json: api.Model.",
		Example:           "  tunemesh model show tunemesh-mini",
		ValidArgsFunction: a.Complete(app.Models),
		RunE: a.Online(func(c *app.Call) error {
			m, err := c.Mesh.Model(c.Ctx, c.Args[0])
			return c.Result(m, err, func() {
				f := c.Facts()
				f.Add("Model", m.Name)
				f.Add("Architecture", m.Architecture)
				f.AddIf(m.Parameters > 0, "Parameters", human.Count(m.Parameters))
				f.Add("License", m.License)
				f.Add("Source", m.Source)
				f.Add("SHA-256", m.SHA256)
				f.Add("Added", c.When(m.CreatedAt))
				f.Print()
				c.Println()
				t := table.Table{Columns: []table.Column{{Title: "FILE", Shrink: 16},
					{Title: "SIZE", Right: true}, {Title: "STORED AT", Shrink: 20, Middle: true}}}
				for _, file := range m.Files {
					t.Row(file.Name, human.Bytes(file.Size), file.Bucket+"/"+file.Key)
				}
				c.Table(&t)
			})
		}, app.Models),
	}
}

func modelDelete(a *app.App) *cobra.Command {
	return a.DeleteCommand(&cobra.Command{
		Use:     "delete NAME",
		Short:   "Delete a base model",
		Long:    "Delete a base model. This requires the role admin. Files that it shares with other models stay.",
		Example: `  tunemesh model delete smollm2`,
	}, app.Models, app.Models, "fine-tune it", (*client.Client).DeleteModel)
}

func modelEdit(a *app.App) *cobra.Command {
	return a.EditCommand(&cobra.Command{
		Use:     "edit MODEL",
		Short:   "Change the notes on a base model",
		Example: `  tunemesh model edit smollm2 --notes "our default for short texts"`,
	}, app.Models, "api.Model", func(c *app.Call, e api.Edit) (any, error) { return c.Mesh.EditModel(c.Ctx, c.Args[0], e) })
}
