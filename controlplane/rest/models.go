package rest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/artifacts"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// requiredModelFiles are the files that every base model must have.
var requiredModelFiles = []string{"config.json", "model.safetensors", "tokenizer.json"}

// modelSource matches a public source of a model.
var modelSource = regexp.MustCompile(`^(hf|ollama):[!-~]{1,300}$`)

const (
	maxModelFiles   = 1000
	maxModelLicense = 200
)

type modelUploadsIn struct {
	Name string `path:"name" maxLength:"256"`
	Body api.ModelUploads
}

// requestModelUploads returns where to upload a model's files, and which are already stored.
func (s *Server) requestModelUploads(ctx context.Context, in *modelUploadsIn) (*one[api.UploadReply], error) {
	model, faults := checkModel(s.view(ctx), in.Name, in.Body.Files, s.baseFiles(in.Name))
	if len(faults) > 0 {
		return nil, problem.Invalid(faults...)
	}
	paid, err := s.reserveModel(ctx, model.Workspace, model.Files, nil)
	if err != nil {
		return nil, err
	}
	stored, err := s.Objects.Present(ctx, model.Files)
	if err != nil {
		return nil, s.storeFailed("cannot start the upload", err)
	}
	reply := api.UploadReply{Files: model.Files, Prove: s.toProve(model)}
	if len(reply.Prove) > 0 {
		reply.Challenge = s.challenges.create(proverOf(ctx), s.Clock())
	}
	for i, f := range model.Files {
		if stored[i] {
			reply.Have = append(reply.Have, f.Name)
		}
		if f.Size > api.MaxPut {
			continue // uploaded in parts
		}
		if reply.Files[i].URL, err = s.putLink(paid.Links(ctx, f.Size), f); err != nil {
			return nil, err
		}
	}
	return &one[api.UploadReply]{reply}, nil
}

type createModelIn struct {
	Name string `path:"name" maxLength:"256"`
	Body api.ModelManifest
}

type createModelOut struct {
	Status int
	Body   api.Model
}

// createModel registers a base model whose files have been uploaded.
func (s *Server) createModel(ctx context.Context, in *createModelIn) (*createModelOut, error) {
	m := in.Body
	model, faults := checkModel(s.view(ctx), in.Name, m.Files, s.baseFiles(in.Name))
	for _, f := range []struct {
		field, value string
		max          int
	}{{"architecture", m.Architecture, maxFileName}, {"license", m.License, maxModelLicense}} {
		if len(f.value) > f.max {
			faults = append(faults, api.FieldError{Field: f.field, Message: fmt.Sprintf("is %d bytes long, at most %d are allowed", len(f.value), f.max)})
		}
	}
	if m.Architecture == "" {
		faults = append(faults, api.FieldError{Field: "architecture", Message: "is required"})
	}
	if m.Source != "" && !modelSource.MatchString(m.Source) {
		faults = append(faults, api.FieldError{Field: "source", Message: fmt.Sprintf("is %.100q, want hf:ORG/NAME@COMMIT or ollama:NAME", m.Source)})
	}
	if m.Parameters < 0 {
		faults = append(faults, api.FieldError{Field: "parameters", Message: "is negative"})
	}
	if len(faults) > 0 {
		return nil, problem.Invalid(faults...)
	}
	have, err := s.view(ctx).Model(model.Name)
	switch {
	case err == nil && have.SHA256 == model.SHA256:
		return &createModelOut{http.StatusOK, have}, s.verifyStored(ctx, "files", inOrderOf(model.Files, have.Files))
	case err == nil && !m.Replace:
		p := problem.Conflict("model %q already exists with other files", model.Name)
		p.Hint = "choose another name, or replace the model"
		return nil, p
	case err == nil && !s.changesModel(ctx, model.Name):
		return nil, problem.Forbidden("replacing model %q requires the role admin", model.Name)
	case err != nil && !errors.Is(err, state.ErrNotFound):
		return nil, err
	}
	paid, err := s.reserveModel(ctx, model.Workspace, model.Files, nil)
	if err != nil {
		return nil, err
	}
	if model.Workspace == "" {
		model.ChargedTo = paid.Workspace
	}
	if err := s.verifyModel(ctx, model); err != nil {
		return nil, err
	}
	if err := s.verifyProofs(ctx, model, m); err != nil {
		return nil, err
	}
	model.Architecture, model.Parameters, model.License, model.CreatedAt = m.Architecture, m.Parameters, m.License, s.Clock().UTC()
	model.Source = m.Source
	result, err := s.Raft.Apply(ctx, state.CreateModel{Model: model, Replace: m.Replace})
	if err != nil {
		return nil, err
	}
	s.quotas.Arrived(model.Files)
	// Files shared with another model may have been deleted together with that model.
	if err := s.verifyStored(ctx, "files", model.Files); err != nil {
		return nil, err
	}
	if err := s.Objects.PutManifest(ctx, model); err != nil { // the periodic sweep tries again
		s.Log.Warn("cannot write the manifest of a model", "model", model.Name, "err", err)
	}
	out := &createModelOut{Status: http.StatusOK}
	if result.Created {
		out.Status = http.StatusCreated
	}
	out.Body, err = s.view(ctx).Model(model.Name)
	return out, err
}

// checkModel returns a base model with the keys of its files, and every error in the list of
// files. A file that another model has keeps its key.
func checkModel(view state.View, name string, files []api.ModelFile, known baseFiles) (api.Model, []api.FieldError) {
	var faults []api.FieldError
	fail := func(field, format string, args ...any) {
		faults = append(faults, api.FieldError{Field: field, Message: fmt.Sprintf(format, args...)})
	}
	workspace := api.ModelWorkspace(name)
	if err := artifacts.CheckModel(name); err != nil {
		fail("name", "%v", err)
	} else if _, err := view.Workspace(workspace); workspace != "" && err != nil {
		fail("name", "is %q, but you cannot add models to a workspace %s", name, workspace)
	}
	if len(files) > maxModelFiles {
		fail("files", "has %d items, at most %d are allowed", len(files), maxModelFiles)
		return api.Model{}, faults
	}
	model := api.Model{Name: name, Workspace: workspace, SHA256: api.ModelSHA256(files)}
	seen := map[string]bool{}
	var names []string
	for i, f := range files {
		field := fmt.Sprintf("files[%d]", i)
		if err := artifacts.CheckName(f.Name); err != nil {
			fail(field+".name", "%v", err)
		}
		if seen[f.Name] {
			fail(field+".name", "%q appears twice", f.Name)
		}
		seen[f.Name] = true
		names = append(names, f.Name)
		if f.Size < 0 || f.Size > api.MaxObject {
			fail(field+".size", "is %d bytes, want 0 to %d", f.Size, int64(api.MaxObject))
		}
		if !sha256Hex.MatchString(f.SHA256) {
			fail(field+".sha256", "is not a SHA-256 in hex")
		}
		place := api.Artifact{Name: f.Name, Size: f.Size, SHA256: f.SHA256, Bucket: api.BucketModels, Key: artifacts.PrivateBlobKey(workspace, f.SHA256)}
		if have, ok := known[f.SHA256]; ok && have.Size != f.Size {
			fail(field+".size", "is %d bytes, but the file with that SHA-256 has %d", f.Size, have.Size)
		}
		model.Files = append(model.Files, place)
	}
	for _, need := range requiredModelFiles {
		if !slices.Contains(names, need) {
			fail("files", "%s is missing, and no job can use a model without it", need)
		}
	}
	if dir, name := artifacts.Nested(names); dir != "" {
		fail("files", "%q cannot be both a file and the folder of %q", dir, name)
	}
	return model, faults
}
