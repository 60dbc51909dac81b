package datasets

import (
	"cmp"
	"path/filepath"
	"slices"

	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/disk"
)

// bundledModel is the model that is part of this program.
const bundledModel = "tunemesh-mini"

// locate returns a request to read the data that a word names: a file, standard input, or a dataset in the
// mesh, which it downloads. name replaces the name of the data, unless it is empty.
func locate(c *app.Call, word, name string) (r app.PreviewRequest, err error) {
	if disk.Exists(word) {
		src, err := disk.OpenSaved(c, word, name)
		if err != nil {
			return r, err
		}
		return app.PreviewRequest{File: src.Path, Name: src.Name}, nil
	}
	if err := c.Dial(); err != nil {
		if !app.DatasetID.MatchString(word) {
			return r, app.NoData(word) // probably a mistyped path
		}
		return r, err
	}
	id, err := c.FindDataset(word)
	if err != nil {
		return r, err
	}
	d, err := c.Mesh.Dataset(c.Ctx, id)
	if err != nil {
		return r, err
	}
	file, err := c.Mesh.DatasetFile(c.Ctx, id)
	if err != nil {
		return r, err
	}
	dir, err := c.TempDir()
	if err != nil {
		return r, err
	}
	bar := c.Progress("download "+id, file.Size)
	defer bar.End()
	r.Name, r.File = cmp.Or(name, filepath.Base(d.Name)), filepath.Join(dir, "data")
	return r, disk.FetchObject(c, bar, file, r.File)
}

// previewModel downloads a model's config and tokenizer files, and returns their folder. That is "" for the
// bundled model.
func previewModel(c *app.Call, name string) (string, error) {
	if name == "" || name == bundledModel {
		return "", nil
	}
	if err := c.Dial(); err != nil {
		return "", err
	}
	if id, err := c.Find(app.Models, name); err == nil {
		name = id
	}
	files, err := c.Mesh.ModelFiles(c.Ctx, name)
	if client.IsNotFound(err) {
		return "", app.Invalid("choose a folder, or a model from `tunemesh model list`", "unknown model %q", app.Clip(name))
	}
	if err != nil {
		return "", err
	}
	dir, err := c.TempDir()
	if err != nil {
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
