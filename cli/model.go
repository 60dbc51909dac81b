package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/cli/table"
	"github.com/tunemesh/tunemesh/internal/human"
)

func (a *app) modelCommand() *cobra.Command {
	group := &cobra.Command{
		Use: "model", Aliases: []string{"models"},
		Short: "List, show, download and delete base models",
		Long:  "A base model is what jobs fine-tune: weights, a tokenizer and a chat template.",
		Example: `  tunemesh model list
  tunemesh model show tunemesh-mini
  tunemesh model get tunemesh-mini`,
	}
	group.AddCommand(a.modelList(), a.modelShow(), a.modelGet(), a.modelEdit(), a.modelDelete())
	if a.Import != nil {
		group.Short = "Import, list, show, download and delete base models"
		group.Example += "\n  tunemesh model pull hf:HuggingFaceTB/SmolLM2-135M-Instruct\n  tunemesh model import ./SmolLM2-135M-Instruct --name smollm2"
		group.AddCommand(a.modelPull(), a.modelImport())
	}
	return group
}

func (a *app) modelList() *cobra.Command {
	tuned := false
	c := &cobra.Command{
		Use: "list", Aliases: []string{"ls"},
		Short:   "List the base models, or the tuned ones",
		Long:    "List the base models, or with --tuned the models that jobs have tuned.\nWith --json: an array of api.Model.",
		Example: "  tunemesh model list\n  tunemesh model list --tuned",
		Args:    noArgs,
		RunE: a.online(func(c *call) error {
			if tuned {
				return c.tunedModels()
			}
			list, err := c.mesh.Models(c.ctx)
			return listing[api.Model]{
				empty:   "No base models yet.",
				columns: []table.Column{{Title: "NAME", Shrink: 16}, {Title: "ARCHITECTURE", Shrink: 12}, {Title: "PARAMETERS", Right: true}, {Title: "SIZE", Right: true}, {Title: "LICENSE", Shrink: 8}, {Title: "AGE", Right: true}},
				row: func(m api.Model) []string {
					return []string{m.Name, m.Architecture, parameters(m), human.Bytes(size(m.Files)), m.License, human.Age(m.CreatedAt, c.Now())}
				},
			}.print(c, list, err)
		}),
	}
	c.Flags().BoolVar(&tuned, "tuned", false, "list the models that jobs have tuned")
	return c
}

func (c *call) tunedModels() error {
	list, err := c.mesh.TunedModels(c.ctx)
	return listing[api.Model]{
		empty:   "No tuned models yet. Submit a job with: tunemesh job submit --dataset FILE",
		columns: []table.Column{{Title: "JOB"}, {Title: "NAME", Shrink: 8}, {Title: "BASE", Shrink: 8}, {Title: "FORMATS"}, {Title: "SIZE", Right: true}, {Title: "RESULT", Shrink: 8}, {Title: "AGE", Right: true}},
		row: func(m api.Model) []string {
			result := ""
			if r := m.Tuned.Result; r != nil && r.Text != "" {
				result = r.Title + " " + r.Text
			}
			return []string{m.Tuned.JobID, m.Tuned.JobName, m.Tuned.Base, strings.Join(m.Tuned.Formats, ", "), human.Bytes(m.Tuned.Size), result, human.Age(m.CreatedAt, c.Now())}
		},
	}.print(c, list, err)
}

func parameters(m api.Model) string {
	if m.Parameters <= 0 {
		return ""
	}
	return human.Short(m.Parameters)
}

func size(files []api.Artifact) int64 {
	var sum int64
	for _, f := range files {
		sum += f.Size
	}
	return sum
}

func (a *app) modelShow() *cobra.Command {
	return &cobra.Command{
		Use:               "show NAME",
		Short:             "Show a base model and its files",
		Long:              "Show a base model and its files.\nWith --json: api.Model.",
		Example:           "  tunemesh model show tunemesh-mini",
		Args:              exactArgs("NAME"),
		ValidArgsFunction: a.complete(modelNames),
		RunE: a.online(naming(func(c *call) error {
			m, err := c.mesh.Model(c.ctx, c.args[0])
			if err != nil {
				return err
			}
			if c.json {
				return c.printJSON(m)
			}
			f := facts{c: c}
			f.add("Model", m.Name)
			f.add("Architecture", m.Architecture)
			if m.Parameters > 0 {
				f.add("Parameters", human.Count(m.Parameters))
			}
			f.add("License", m.License)
			f.add("Source", m.Source)
			f.add("SHA-256", m.SHA256)
			f.add("Added", c.when(m.CreatedAt))
			f.print()
			fmt.Fprintln(c.out)
			t := table.Table{Columns: []table.Column{{Title: "FILE", Shrink: 16}, {Title: "SIZE", Right: true}, {Title: "STORED AT", Shrink: 20, Middle: true}}}
			for _, file := range m.Files {
				t.Row(file.Name, human.Bytes(file.Size), file.Bucket+"/"+file.Key)
			}
			return c.table(&t)
		}, modelKind)),
	}
}

func modelNames(ctx context.Context, m Mesh, _ []string) ([]string, error) {
	list, err := m.Models(ctx)
	var out []string
	for _, model := range list {
		out = append(out, model.Name+"\t"+format.Clean(model.Architecture))
	}
	return out, err
}
