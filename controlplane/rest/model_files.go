package rest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/artifacts"
	"github.com/tunemesh/tunemesh/controlplane/problem"
)

// baseFiles holds files of registered base models by SHA-256.
type baseFiles map[string]api.Artifact

// baseFiles returns the files that a model can share with others: shared models have them in common,
// and so have the private models of one workspace.
func (s *Server) baseFiles(model string) baseFiles {
	out, workspace := baseFiles{}, api.ModelWorkspace(model)
	for _, f := range s.whole.BaseFiles() {
		if f.Key == artifacts.PrivateBlobKey(workspace, f.SHA256) {
			out[f.SHA256] = f
		}
	}
	return out
}

// changesModel reports whether the caller may replace, describe and delete a base model: an editor
// those of the workspace, and an admin of the mesh those that all workspaces share.
func (s *Server) changesModel(ctx context.Context, name string) bool {
	workspace := api.ModelWorkspace(name)
	if workspace == "" {
		return s.viewAs(ctx, api.RoleAdmin).Whole()
	}
	return s.viewAs(ctx, api.RoleUser).Sees(workspace)
}

func sharedModel(name string) error {
	return problem.Forbidden("model %s is shared by all workspaces: changing it requires the role admin", name)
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

// verifyModel returns an error unless the store holds every file of a model with the announced
// bytes. Files that another model has were checked when that model was registered.
func (s *Server) verifyModel(ctx context.Context, model api.Model) error {
	known := s.baseFiles(model.Name)
	var fresh []api.Artifact
	for _, f := range model.Files {
		if _, ok := known[f.SHA256]; !ok {
			fresh = append(fresh, f)
			known[f.SHA256] = f // a file with several names is read once
		}
	}
	if err := s.verifyStored(ctx, "files", model.Files); err != nil {
		return err // uploads in progress may continue
	}
	for _, f := range fresh { // so that no file changes after it was read
		if err := s.Objects.AbortMultipart(ctx, f.Bucket, f.Key, ""); err != nil {
			return s.storeFailed("cannot end the uploads of the model's files", err)
		}
	}
	err := s.Objects.VerifyContent(ctx, fresh)
	var other *artifacts.ContentError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &other):
		// Remove the wrong bytes: while they are stored, clients skip the upload. But if a
		// model has this file by now, somebody has already uploaded the right bytes.
		if _, ok := s.baseFiles(model.Name)[other.Artifact.SHA256]; ok {
			return notStored("%v", err)
		}
		if err := s.Objects.Remove(ctx, other.Artifact.Bucket, other.Artifact.Key); err != nil {
			return s.storeFailed("cannot remove a file with the wrong content", err)
		}
		i := slices.IndexFunc(model.Files, func(a api.Artifact) bool { return a.Key == other.Artifact.Key })
		p := notStored("%v", err)
		p.Errors = []api.FieldError{{Field: fmt.Sprintf("files[%d].sha256", i), Message: other.Error()}}
		return p
	}
	s.Log.Error("cannot read the files of a model", "err", err)
	return problem.New(http.StatusServiceUnavailable, api.ProblemOverloaded, "the object store does not answer: try again")
}
