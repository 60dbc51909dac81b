package models

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/disk"
	"github.com/tunemesh/tunemesh/cli/format"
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

// fetchObjects downloads the files under models/base/NAME/ in the mesh's bucket to dir. It
// returns the path to import: the folder, or the GGUF file if there is one.
func fetchObjects(c *app.Call, name, dir string) (string, error) {
	if !validModelName.MatchString(name) {
		return "", app.Invalid("put the files under models/base/NAME/ in the mesh's bucket and use s3:NAME", "invalid model name %q",
			app.Clip(name))
	}
	files, err := c.Mesh.ModelObjects(c.Ctx, name)
	if err != nil {
		return "", err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	bar := c.Progress("download "+name, app.TotalSize(files))
	defer bar.End()
	only := ""
	for _, f := range files {
		path := filepath.Join(dir, filepath.Base(f.Name))
		if err := disk.FetchObject(c, bar, f, path); err != nil {
			return "", err
		}
		if strings.HasSuffix(f.Name, ".gguf") {
			if only != "" {
				return "", app.Invalid("keep only one of them in the bucket", "%s has several GGUF files: %s and %s",
					format.Clean(name), filepath.Base(only), format.Clean(f.Name))
			}
			only = path
		}
	}
	if _, err := os.Stat(filepath.Join(dir, "config.json")); err != nil && only != "" {
		return only, nil
	}
	return dir, nil
}
