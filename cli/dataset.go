package cli

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/cli/table"
	"github.com/tunemesh/tunemesh/internal/human"
)

func (a *app) datasetCommand() *cobra.Command {
	group := &cobra.Command{
		Use: "dataset", Aliases: []string{"datasets"},
		Short: "Upload, inspect and delete datasets",
		Long:  "A dataset is an uploaded file: CSV, TSV, JSON, JSONL, Parquet or plain text, also compressed with\ngzip or zstd. It never changes. Uploading the same file again returns the same dataset.",
		Example: `  tunemesh dataset upload tickets.csv
  tunemesh dataset list`,
	}
	group.AddCommand(a.datasetUpload(), a.datasetList(), a.datasetShow(), a.datasetCheck(), a.datasetEdit(), a.datasetDelete())
	if a.Preview != nil {
		group.Example = "  tunemesh dataset preview tickets.csv\n" + group.Example
		group.AddCommand(a.datasetPreview(), a.datasetClean())
	}
	if a.Names != nil {
		group.AddCommand(a.datasetRedact())
	}
	return group
}

func (a *app) datasetUpload() *cobra.Command {
	var name string
	c := &cobra.Command{
		Use:   "upload FILE|-",
		Short: "Upload a file or standard input",
		Long: `Upload a data file: CSV, TSV, JSON, JSONL, Parquet or plain text, also compressed with gzip or zstd.
The command first reads the file and warns of problems that a job with default settings would have.
With --json: the dataset (api.Dataset).`,
		Example: `  tunemesh dataset upload tickets.csv
  tunemesh dataset upload tickets.jsonl.gz
  id=$(tunemesh dataset upload tickets.csv --json | jq -r .id)`,
		Args: exactArgs("FILE"),
		RunE: a.offline(func(c *call) error {
			src, err := openSource(c.args[0], name, c.cmd.InOrStdin())
			if err != nil {
				return err
			}
			defer func() { src.close() }()
			if err := c.dial(); err != nil {
				return err
			}
			usable := true
			if c.Preview != nil {
				dir, err := os.MkdirTemp("", "tunemesh-upload-")
				if err != nil {
					return err
				}
				defer os.RemoveAll(dir)
				if err := src.save(dir); err != nil {
					return err
				}
				if usable, err = c.checkUpload(src); err != nil {
					return err
				}
			}
			d, err := c.upload(src)
			if err != nil {
				return err
			}
			if c.json {
				return c.printJSON(d)
			}
			fmt.Fprintf(c.out, "%s  %s  %s\n", d.ID, human.Bytes(d.Size), format.Clean(d.Name))
			if usable {
				fmt.Fprintf(c.err, "Next: tunemesh job submit --dataset %s --watch\n", d.ID)
			} else {
				fmt.Fprintf(c.err, "The file was uploaded all the same. Delete it: tunemesh dataset delete %s\n", d.ID)
			}
			return nil
		}),
	}
	c.Flags().StringVar(&name, "name", "", "`name` of the dataset, with an extension that matches the format (default: the file's name)")
	return c
}

func (a *app) datasetList() *cobra.Command {
	return &cobra.Command{
		Use: "list", Aliases: []string{"ls"},
		Short: "List the datasets, newest first",
		Long:  "List the datasets, newest first.\nWith --json: an array of api.Dataset.",
		Example: `  tunemesh dataset list
  tunemesh dataset list --json | jq -r '.[].id'`,
		Args: noArgs,
		RunE: a.online(func(c *call) error {
			list, err := c.mesh.Datasets(c.ctx)
			return listing[api.Dataset]{
				empty:   "No datasets yet. Upload one: tunemesh dataset upload FILE",
				columns: []table.Column{{Title: "ID"}, {Title: "NAME", Shrink: 12}, {Title: "FORMAT"}, {Title: "SIZE", Right: true}, {Title: "BY", Shrink: 8}, {Title: "AGE", Right: true}},
				row: func(d api.Dataset) []string {
					return []string{d.ID, d.Name, d.Format, human.Bytes(d.Size), d.Owner.Name, human.Age(d.CreatedAt, c.Now())}
				},
				home: func(d api.Dataset) string { return d.Workspace },
			}.print(c, list, err)
		}),
	}
}

func (a *app) datasetShow() *cobra.Command {
	return &cobra.Command{
		Use: "show DATASET", Aliases: []string{"get"},
		Short:             "Show a dataset",
		Long:              "Show a dataset.\nWith --json: api.Dataset.",
		Example:           "  tunemesh dataset show ds_3f2a9c41d07b8e65",
		Args:              exactArgs("DATASET"),
		ValidArgsFunction: a.complete(datasetIDs),
		RunE: a.online(naming(func(c *call) error {
			d, err := c.mesh.Dataset(c.ctx, c.args[0])
			if err != nil {
				return err
			}
			if c.json {
				return c.printJSON(d)
			}
			f := facts{c: c}
			f.add("Dataset", d.ID)
			f.add("Name", d.Name)
			f.add("Workspace", d.Workspace)
			f.add("Format", d.Format)
			f.add("Size", fmt.Sprintf("%s (%s bytes)", human.Bytes(d.Size), human.Count(d.Size)))
			f.add("SHA-256", d.SHA256)
			f.add("Stored at", api.BucketDatasets+"/"+d.Key)
			f.add("Uploaded", c.when(d.CreatedAt)+by(d.Owner.Name))
			f.print()
			return nil
		}, datasetKind)),
	}
}

// upload uploads a file and shows a progress bar on a terminal.
func (c *call) upload(src *source) (api.Dataset, error) {
	bar := c.progress("upload "+filepath.Base(src.name), src.size)
	d, err := c.mesh.UploadDataset(c.ctx, src.name, bar.reader(src.body), src.size)
	bar.end()
	if err != nil {
		return d, fmt.Errorf("upload %s: %w", src.name, err)
	}
	if d.Name != src.name { // the messages of jobs will use that name
		c.note(fmt.Sprintf("The mesh already has the file %s, under the name %s.", src.name, d.Name))
	}
	return d, nil
}

func by(user string) string {
	if user == "" {
		return ""
	}
	return " by " + user
}

// when formats a time with its age.
func (c *call) when(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return t.In(c.location()).Format("2006-01-02 15:04:05 MST") + " (" + human.Age(t, c.Now()) + " ago)"
}

func datasetIDs(ctx context.Context, m Mesh, _ []string) ([]string, error) {
	list, err := m.Datasets(ctx)
	var out []string
	for _, d := range list {
		out = append(out, d.ID+"\t"+format.Clean(d.Name))
	}
	return out, err
}
