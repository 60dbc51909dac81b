package models

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/disk"
	"github.com/tunemesh/tunemesh/cli/format"
)

// fetchObjects downloads the files under models/base/NAME/ in the mesh's bucket to dir. It
// returns the path to import: the folder, or the GGUF file if there is one.
func fetchObjects(c *app.Call, name, dir string) (string, error) {
	if !validModelName.MatchString(name) {
		return "", app.Invalid("put the files under models/base/NAME/ in the mesh's bucket and use s3:NAME", "invalid model name %q", app.Clip(name))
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
				return "", app.Invalid("keep only one of them in the bucket", "%s has several GGUF files: %s and %s", format.Clean(name), filepath.Base(only), format.Clean(f.Name))
			}
			only = path
		}
	}
	if _, err := os.Stat(filepath.Join(dir, "config.json")); err != nil && only != "" {
		return only, nil
	}
	return dir, nil
}
