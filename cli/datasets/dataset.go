package datasets

import (
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/disk"
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/cli/table"
	"github.com/tunemesh/tunemesh/internal/human"
)

// Command returns `tunemesh dataset`.
func Command(a *app.App) *cobra.Command {
	group := &cobra.Command{
		Use: "dataset", Aliases: []string{"datasets"},
		Short: "Upload, inspect and delete datasets",
		Long:  "A dataset is an uploaded file: CSV, TSV, JSON, JSONL, Parquet or plain text, also compressed with\ngzip or zstd. It never changes. Uploading the same file again returns the same dataset.",
		Example: `  tunemesh dataset preview tickets.csv
  tunemesh dataset upload tickets.csv
  tunemesh dataset list`,
	}
	group.AddCommand(datasetUpload(a), datasetList(a), datasetShow(a), datasetCheck(a), datasetEdit(a), datasetDelete(a))
	group.AddCommand(datasetPreview(a), datasetClean(a), datasetRedact(a))
	return group
}

func datasetUpload(a *app.App) *cobra.Command {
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
		RunE: a.Offline(func(c *app.Call) error {
			src, err := Open(c, c.Args[0], name)
			if err == nil {
				err = c.Dial()
			}
			usable := true
			if err == nil && c.Preview != nil {
				usable, err = checkUpload(c, src)
			}
			if err != nil {
				return err
			}
			d, err := Upload(c, src)
			return c.Result(d, err, func() {
				c.Printf("%s  %s  %s\n", d.ID, human.Bytes(d.Size), format.Clean(d.Name))
				if usable {
					fmt.Fprintf(c.Err, "Next: tunemesh job submit --dataset %s --watch\n", d.ID)
				} else {
					fmt.Fprintf(c.Err, "The file was uploaded all the same. Delete it: tunemesh dataset delete %s\n", d.ID)
				}
			})
		}),
	}
	c.Flags().StringVar(&name, "name", "", "`name` of the dataset, with an extension that matches the format (default: the file's name)")
	return c
}

func datasetList(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "list", Aliases: []string{"ls"},
		Short: "List the datasets, newest first",
		Long:  "List the datasets, newest first.\nWith --json: an array of api.Dataset.",
		Example: `  tunemesh dataset list
  tunemesh dataset list --json | jq -r '.[].id'`,
		RunE: a.Online(func(c *app.Call) error {
			list, err := c.Mesh.Datasets(c.Ctx)
			return app.Listing[api.Dataset]{
				Empty: "No datasets yet. Upload one: tunemesh dataset upload FILE",
				Columns: []table.Column{{Title: "ID"}, {Title: "NAME", Shrink: 12}, {Title: "FORMAT"},
					{Title: "SIZE", Right: true}, {Title: "BY", Shrink: 8}, {Title: "AGE", Right: true}},
				Row: func(d api.Dataset) []string {
					return []string{d.ID, d.Name, d.Format, human.Bytes(d.Size), d.Owner.Name, c.Age(d.CreatedAt)}
				},
				Home: func(d api.Dataset) string { return d.Workspace },
			}.Print(c, list, err)
		}),
	}
}

func datasetShow(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "show DATASET", Aliases: []string{"get"},
		Short:             "Show a dataset",
		Long:              "Show a dataset.\nWith --json: api.Dataset.",
		Example:           "  tunemesh dataset show ds_3f2a9c41d07b8e65",
		ValidArgsFunction: a.Complete(app.Datasets),
		RunE: a.Online(func(c *app.Call) error {
			d, err := c.Mesh.Dataset(c.Ctx, c.Args[0])
			return c.Result(d, err, func() {
				f := c.Facts()
				f.Add("Dataset", d.ID)
				f.Add("Name", d.Name)
				f.Add("Workspace", d.Workspace)
				f.Add("Format", d.Format)
				f.Add("Size", fmt.Sprintf("%s (%s bytes)", human.Bytes(d.Size), human.Count(d.Size)))
				f.Add("SHA-256", d.SHA256)
				f.Add("Stored at", api.BucketDatasets+"/"+d.Key)
				f.Add("Uploaded", c.When(d.CreatedAt)+app.By(d.Owner.Name))
				f.Print()
			})
		}, app.Datasets),
	}
}

// Open opens data to upload. If the data will be checked first, a stream is saved to a file.
func Open(c *app.Call, path, name string) (*disk.Source, error) {
	if c.Preview == nil {
		return disk.Open(c, path, name)
	}
	return disk.OpenSaved(c, path, name)
}

// Upload uploads a file and shows a progress bar on a terminal.
func Upload(c *app.Call, src *disk.Source) (api.Dataset, error) {
	bar := c.Progress("upload "+filepath.Base(src.Name), src.Size)
	d, err := c.Mesh.UploadDataset(c.Ctx, src.Name, bar.Reader(src.Body), src.Size)
	bar.End()
	if err != nil {
		return d, fmt.Errorf("upload %s: %w", src.Name, err)
	}
	if d.Name != src.Name { // the messages of jobs will use that name
		c.Note(fmt.Sprintf("The mesh already has the file %s, under the name %s.", src.Name, d.Name))
	}
	return d, nil
}

func datasetDelete(a *app.App) *cobra.Command {
	return a.DeleteCommand(&cobra.Command{
		Use:   "delete DATASET",
		Short: "Delete a dataset",
		Long:  "Delete an uploaded file. Jobs also keep a cleaned copy of its rows, which is deleted with the job.",
		Example: `  tunemesh dataset delete ds_3f2a9c41d07b8e65
  tunemesh dataset delete ds_3f2a9c41d07b8e65 --cascade`,
	}, app.Datasets, app.Datasets, "were submitted with it", (*client.Client).DeleteDataset)
}

func datasetEdit(a *app.App) *cobra.Command {
	return a.EditCommand(&cobra.Command{
		Use: "edit DATASET", Aliases: []string{"rename"},
		Short:   "Change a dataset's name and notes",
		Example: `  tunemesh dataset edit ds_3f2a9c41d07b8e65 --name tickets-2026.csv`,
	}, app.Datasets, "api.Dataset", func(c *app.Call, e api.Edit) (any, error) { return c.Mesh.EditDataset(c.Ctx, c.Args[0], e) })
}
