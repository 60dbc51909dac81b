package datasets

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/disk"
)

// bundledModel is the model that is part of this program.
const bundledModel = "tunemesh-mini"

// previewSource finds the file to read. Since the file is read more than once, data from a
// pipe is first saved in dir. uploaded reports whether r.File is the id of a dataset.
func previewSource(c *app.Call, r *app.PreviewRequest, name, dir string) (uploaded bool, err error) {
	if _, err := os.Stat(r.File); err != nil && r.File != "-" {
		if !errors.Is(err, fs.ErrNotExist) {
			return false, disk.FileFault(r.File, err)
		}
		return true, nil
	}
	src, err := disk.Open(r.File, name, c.Cmd.InOrStdin())
	if err != nil {
		return false, err
	}
	defer src.Close()
	if r.Name = src.Name; src.Size >= 0 {
		return false, nil
	}
	r.File = filepath.Join(dir, "data")
	kept, err := os.Create(r.File)
	if err != nil {
		return false, err
	}
	_, err = io.Copy(kept, src.Body)
	return false, errors.Join(err, kept.Close())
}

// previewDataset downloads a dataset's file.
func previewDataset(c *app.Call, r *app.PreviewRequest, name, dir string) error {
	id, err := c.Find(app.Datasets, r.File)
	if app.IsNotFound(err) {
		return app.NoData(r.File)
	}
	if err != nil {
		return err
	}
	d, err := c.Mesh.Dataset(c.Ctx, id)
	if err != nil {
		return err
	}
	file, err := c.Mesh.DatasetFile(c.Ctx, d.ID)
	if err != nil {
		return err
	}
	bar := c.Progress("download "+d.ID, file.Size)
	defer bar.End()
	r.Name, r.File = cmp.Or(name, filepath.Base(d.Name)), filepath.Join(dir, "data")
	return disk.FetchObject(c, bar, file, r.File)
}

// previewModel downloads a model's config and tokenizer files.
func previewModel(c *app.Call, name, dir string) (string, error) {
	if id, err := c.Find(app.Models, name); err == nil {
		name = id
	}
	files, err := c.Mesh.ModelFiles(c.Ctx, name)
	var p *api.Problem
	if errors.As(err, &p) && p.Status == 404 {
		return "", app.Invalid("choose a folder, or a model from `tunemesh model list`", "unknown model %q", app.Clip(name))
	}
	if err != nil {
		return "", err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	bar := c.Progress("download "+name, -1)
	defer bar.End()
	for _, f := range files {
		if slices.Contains(contract.PreviewModelFiles, f.Name) {
			if err := disk.FetchObject(c, bar, f, filepath.Join(dir, f.Name)); err != nil {
				return "", err
			}
		}
	}
	return dir, nil
}
