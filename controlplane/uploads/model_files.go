package uploads

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/artifacts"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// MaxModelFiles limits the number of files of a base model.
const MaxModelFiles = 1000

// requiredFiles are the files that every base model must have.
var requiredFiles = []string{"config.json", "model.safetensors", "tokenizer.json"}

// check returns a base model with the keys of its files, and every error in its name and its files.
func (s Models) check(view state.View, name string, files []api.ModelFile) (model api.Model, found faults) {
	workspace := api.ModelWorkspace(name)
	if err := artifacts.CheckModel(name); err != nil {
		found.add("name", "%v", err)
	} else if _, err := view.Workspace(workspace); workspace != "" && err != nil {
		found.add("name", "is %q, but you cannot add models to a workspace %s", name, workspace)
	}
	if len(files) > MaxModelFiles {
		found.add("files", "has %d items, at most %d are allowed", len(files), MaxModelFiles)
		return model, found
	}
	model = api.Model{Name: name, Workspace: workspace, SHA256: api.ModelSHA256(files)}
	known := s.knownFiles(name)
	var names []string
	for i, f := range files {
		field := fmt.Sprintf("files[%d]", i)
		if err := artifacts.CheckName(f.Name); err != nil {
			found.add(field+".name", "%v", err)
		}
		if slices.Contains(names, f.Name) {
			found.add(field+".name", "%q appears twice", f.Name)
		}
		names = append(names, f.Name)
		found = append(found, CheckContent(field, f.Size, api.MaxObject, f.SHA256)...)
		if have, ok := known[f.SHA256]; ok && have.Size != f.Size {
			found.add(field+".size", "is %d bytes, but the file with that SHA-256 has %d", f.Size, have.Size)
		}
		key := artifacts.PrivateBlobKey(workspace, f.SHA256)
		model.Files = append(model.Files, api.Artifact{Name: f.Name, Size: f.Size, SHA256: f.SHA256, Bucket: api.BucketModels, Key: key})
	}
	for _, need := range requiredFiles {
		if !slices.Contains(names, need) {
			found.add("files", "%s is missing, and no job can use a model without it", need)
		}
	}
	if dir, name := artifacts.Nested(names); dir != "" {
		found.add("files", "%q cannot be both a file and the folder of %q", dir, name)
	}
	return model, found
}

// knownFiles returns the files that a model can share with others, by SHA-256: shared models have them
// in common, and so have the private models of one workspace.
func (s Models) knownFiles(model string) map[string]api.Artifact {
	out, workspace := map[string]api.Artifact{}, api.ModelWorkspace(model)
	for _, f := range s.State.BaseFiles() {
		if f.Key == artifacts.PrivateBlobKey(workspace, f.SHA256) {
			out[f.SHA256] = f
		}
	}
	return out
}

// inOrderOf returns files in the order in which want lists their names.
func inOrderOf(want, files []api.Artifact) []api.Artifact {
	out := slices.Clone(want)
	for i, w := range want {
		if at := slices.IndexFunc(files, func(f api.Artifact) bool { return f.Name == w.Name }); at >= 0 {
			out[i] = files[at]
		}
	}
	return out
}

// verifyContent returns an error unless the store holds every file of a model with the announced
// bytes. Files that another model has were checked when that model was registered.
func (s Models) verifyContent(ctx context.Context, model api.Model) error {
	known := s.knownFiles(model.Name)
	var fresh []api.Artifact
	for _, f := range model.Files {
		if _, ok := known[f.SHA256]; !ok {
			fresh = append(fresh, f)
			known[f.SHA256] = f // a file with several names is read once
		}
	}
	if err := s.Verify(ctx, "files", model.Files); err != nil {
		return err // uploads in progress may continue
	}
	for _, f := range fresh { // so that no file changes after it was read
		if err := s.Objects.AbortMultipart(ctx, f.Bucket, f.Key, ""); err != nil {
			return s.Failed("cannot end the uploads of the model's files", err)
		}
	}
	err := s.Objects.VerifyContent(ctx, fresh)
	wrong, ok := errors.AsType[*artifacts.ContentError](err)
	if !ok {
		return s.Failed("cannot read the model's files", err)
	}
	// Remove the wrong bytes: while they are stored, clients skip the upload. But if a
	// model has this file by now, somebody has already uploaded the right bytes.
	p := notStored("%v", err)
	if _, ok := s.knownFiles(model.Name)[wrong.Artifact.SHA256]; ok {
		return p
	}
	if err := s.Objects.Remove(ctx, wrong.Artifact.Bucket, wrong.Artifact.Key); err != nil {
		return s.Failed("cannot remove a file with the wrong content", err)
	}
	i := slices.IndexFunc(model.Files, func(a api.Artifact) bool { return a.Key == wrong.Artifact.Key })
	p.Errors = []api.FieldError{{Field: fmt.Sprintf("files[%d].sha256", i), Message: wrong.Error()}}
	return p
}
