package models

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/format"
)

// uploadTries is how often a model is uploaded if the object store lacks some of its
// files afterwards.
const uploadTries = 3

// uploadModel uploads the files that the mesh lacks and registers the model.
func uploadModel(c *app.Call, f importFlags, folder string, found app.Imported) (api.Model, error) {
	have, err := c.Mesh.Model(c.Ctx, f.name)
	switch {
	case err == nil && have.SHA256 != api.ModelSHA256(found.Files) && !f.replace:
		return have, app.Refused("choose another --name, or replace the model with --replace",
			"a different model named %s already exists", f.name)
	case err != nil && !client.IsNotFound(err):
		return have, err
	}
	for try := 1; ; try++ {
		sent, err := sendModel(c, f.name, folder, found)
		if err != nil {
			return have, err
		}
		manifest := api.ModelManifest{
			Architecture: found.Architecture, Parameters: found.Parameters, License: found.License,
			Source: published(found.Source), Files: found.Files, Replace: f.replace,
		}
		open := func(file string) (io.ReadCloser, error) {
			return os.Open(filepath.Join(folder, filepath.FromSlash(file)))
		}
		if err := c.Mesh.ProveModel(c.Ctx, f.name, &manifest, open); err != nil {
			return have, err
		}
		made, err := c.Mesh.CreateModel(c.Ctx, f.name, manifest)
		// A new leader does not know the challenge.
		p, ok := errors.AsType[*api.Problem](err)
		if ok && (p.Type == api.ProblemNotStored || p.Type == api.ProblemChallenge) && try < uploadTries {
			continue
		}
		if err == nil && sent == 0 {
			fmt.Fprintln(c.Err, alreadyStored(c, made))
		}
		return made, err
	}
}

// published returns a source that others can access, and "" for a local path.
func published(source string) string {
	if strings.HasPrefix(source, "hf:") || strings.HasPrefix(source, "ollama:") {
		return source
	}
	return ""
}

// alreadyStored returns a note that the mesh already has the model, with its other name
// if there is one.
func alreadyStored(c *app.Call, made api.Model) string {
	list, _ := c.Mesh.Models(c.Ctx)
	for _, m := range list {
		if m.SHA256 == made.SHA256 && m.Name != made.Name {
			return fmt.Sprintf("The mesh already has this model under the name %s: nothing was uploaded.", format.Clean(m.Name))
		}
	}
	return "The mesh already has this model: nothing was uploaded."
}

// sendModel uploads the files that the mesh lacks and returns their number.
func sendModel(c *app.Call, name, folder string, found app.Imported) (int, error) {
	missing, err := c.Mesh.RequestModelUploads(c.Ctx, name, found.Files)
	if err != nil || len(missing) == 0 {
		return 0, err
	}
	bar := c.Progress("upload "+name, app.TotalSize(missing))
	defer bar.End()
	for _, p := range missing {
		if err := sendModelFile(c, bar, name, found.Files, p, filepath.Join(folder, filepath.FromSlash(p.Name))); err != nil {
			return 0, err
		}
	}
	return len(missing), nil
}

func sendModelFile(c *app.Call, bar *app.Progress, model string, files []api.ModelFile, to api.Artifact, path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	return c.Mesh.SendModelFile(c.Ctx, model, files, to, file, bar.Add)
}
