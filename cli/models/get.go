package models

import (
	"cmp"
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
		ValidArgsFunction: a.Complete(app.Models),
		RunE: a.Online(func(c *app.Call) error {
			name := c.Args[0]
			files, err := c.Mesh.ModelFiles(c.Ctx, name)
			if err != nil {
				return err
			}
			dir := cmp.Or(c.Arg(1), filepath.Base(name))
			err = disk.FetchFolder(c, name, files, dir)
			return c.Say(files, err, "%s  %s in %s", dir, human.Bytes(app.TotalSize(files)), human.Plural(len(files), "file"))
		}, app.Models),
	}
}
