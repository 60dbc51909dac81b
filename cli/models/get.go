package models

import (
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/disk"
	"github.com/tunemesh/tunemesh/internal/human"
)

func modelGet(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:   "get NAME [FOLDER]",
		Short: "Download a base model",
		Long: `Download a base model in Hugging Face format. FOLDER is created; by default it is NAME in the
current folder. Sizes and SHA-256 checksums are verified. Run the same command again to continue an
interrupted download. For the tuned model of a job, see "tunemesh artifact get --help".
With --json: an array of api.Artifact, the files.`,
		Example: `  tunemesh model get smollm2
  tunemesh model get smollm2 ./models/smollm2`,
		Args: func(c *cobra.Command, args []string) error {
			if len(args) == 0 {
				return app.Usage(c, "missing NAME")
			}
			return app.Surplus(c, args, 2)
		},
		ValidArgsFunction: a.Complete(app.ModelNames),
		RunE: a.Online(app.Naming(func(c *app.Call) error {
			name := c.Args[0]
			files, err := c.Mesh.ModelFiles(c.Ctx, name)
			if err != nil {
				return err
			}
			dir := filepath.Base(name)
			if len(c.Args) > 1 {
				dir = c.Args[1]
			}
			if err := disk.FetchFolder(c, name, files, dir); err != nil {
				return err
			}
			if c.JSON {
				return app.PrintList(c, files)
			}
			fmt.Fprintf(c.Out, "%s  %s in %s\n", dir, human.Bytes(app.TotalSize(files)), human.Plural(len(files), "file"))
			return nil
		}, app.Models)),
	}
}
