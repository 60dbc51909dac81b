package uploads

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/quota"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// Models adds base models to the mesh. All fields are required.
type Models struct {
	Files
	// State covers all workspaces. Hashes of files are compared only within one.
	State      *state.Store
	Apply      func(context.Context, state.Command) (state.Result, error)
	Quotas     *quota.Keeper
	Challenges *auth.Challenges
	Clock      func() time.Time
}

// Sender is whoever adds a model.
type Sender struct {
	TokenID string
	// View contains the workspaces to which the sender may add models.
	View state.View
	// MayReplace is true if the sender may replace a model of this name.
	MayReplace bool
}

// Request returns where to upload a model's files, which are already stored, and which need a proof.
func (s Models) Request(ctx context.Context, by Sender, name string, files []api.ModelFile) (reply api.UploadReply, err error) {
	model, faults := s.check(by.View, name, files)
	if len(faults) > 0 {
		return reply, problem.Invalid(faults...)
	}
	paid, err := s.reserve(ctx, by, model.Workspace, model.Files, nil)
	if err != nil {
		return reply, err
	}
	stored, err := s.Objects.Present(ctx, model.Files)
	if err != nil {
		return reply, s.Failed("cannot start the upload", err)
	}
	reply.Files = model.Files
	known := s.knownFiles(name)
	for i, f := range model.Files {
		if _, ok := known[f.SHA256]; ok {
			reply.Prove = append(reply.Prove, f.Name)
		}
		if stored[i] {
			reply.Have = append(reply.Have, f.Name)
		}
		if f.Size > api.MaxPut {
			continue // uploaded in parts
		}
		if reply.Files[i].URL, err = s.Objects.PresignSealedPut(ctx, f.Bucket, f.Key, f.SHA256, paid.LinkSize(f.Size)); err != nil {
			return reply, err
		}
	}
	if len(reply.Prove) > 0 {
		reply.Challenge = s.Challenges.Create(by.TokenID, s.Clock())
	}
	return reply, nil
}

// Part takes a step of the upload of a model's file in parts.
func (s Models) Part(ctx context.Context, by Sender, name string, step api.MultipartStep, r api.ModelMultipart) (api.Multipart, error) {
	model, faults := s.check(by.View, name, r.Files)
	if len(faults) > 0 {
		return api.Multipart{}, problem.Invalid(faults...)
	}
	i := slices.IndexFunc(model.Files, func(a api.Artifact) bool { return a.Name == r.File })
	if i < 0 {
		return api.Multipart{}, problem.Field("file", "%q is not a file of the model", r.File)
	}
	reserve := func() (quota.Charge, error) {
		return s.reserve(ctx, by, model.Workspace, []api.Artifact{model.Files[i]}, r.Parts)
	}
	return s.Multipart(ctx, Multipart{step, model.Files[i], r.UploadID, r.Parts, reserve})
}

func (s Models) reserve(ctx context.Context, by Sender, home string, files []api.Artifact, parts []api.UploadPart) (quota.Charge, error) {
	paid, err := s.Quotas.ReserveModel(ctx, by.View, home, files, parts)
	if errors.Is(err, quota.ErrStore) {
		err = s.Failed("cannot check earlier uploads", err)
	}
	return paid, err
}

// Create registers a model whose files have been uploaded, after reading them. It changes nothing if
// the model exists with the same files.
func (s Models) Create(ctx context.Context, by Sender, name string, m api.ModelManifest) (_ api.Model, created bool, _ error) {
	model, faults := s.check(by.View, name, m.Files)
	if faults = append(faults, checkManifest(m)...); len(faults) > 0 {
		return model, false, problem.Invalid(faults...)
	}
	switch have, err := by.View.Model(name); {
	case errors.Is(err, state.ErrNotFound):
	case err != nil:
		return model, false, err
	case have.SHA256 == model.SHA256:
		return have, false, s.Verify(ctx, "files", inOrderOf(model.Files, have.Files))
	case !m.Replace:
		return model, false, problem.Conflict("model %q already exists with other files", name).
			WithHint("choose another name, or replace the model")
	case !by.MayReplace:
		return model, false, problem.Forbidden("replacing model %q requires the role admin", name)
	}
	paid, err := s.reserve(ctx, by, model.Workspace, model.Files, nil)
	if err == nil {
		err = s.verifyContent(ctx, model)
	}
	if err == nil {
		err = s.verifyProofs(ctx, by, model, m)
	}
	if err != nil {
		return model, false, err
	}
	if model.Workspace == "" {
		model.ChargedTo = paid.Workspace
	}
	model.Architecture, model.Parameters, model.License, model.Source = m.Architecture, m.Parameters, m.License, m.Source
	model.CreatedAt = s.Clock().UTC()
	result, err := s.Apply(ctx, state.CreateModel{Model: model, Replace: m.Replace})
	if err != nil {
		return model, false, err
	}
	s.Quotas.Arrived(model.Files)
	// Files shared with another model may have been deleted together with that model.
	if err := s.Verify(ctx, "files", model.Files); err != nil {
		return model, false, err
	}
	if err := s.Objects.PutManifest(ctx, model); err != nil { // the periodic sweep tries again
		s.Log.Warn("cannot write the manifest of a model", "model", name, "error", err)
	}
	model, err = s.State.Model(name)
	return model, result.Created, err
}

// modelSource matches a public source of a model.
var modelSource = regexp.MustCompile(`^(hf|ollama):[!-~]{1,300}$`)

// faults collects the invalid fields of a request.
type faults []api.FieldError

func (f *faults) add(field, format string, args ...any) {
	*f = append(*f, api.FieldError{Field: field, Message: fmt.Sprintf(format, args...)})
}

// checkManifest checks what a sender says about a model besides its files.
func checkManifest(m api.ModelManifest) (found faults) {
	const maxArchitecture, maxLicense = 255, 200
	if len(m.Architecture) > maxArchitecture {
		found.add("architecture", "is %d bytes long, at most %d are allowed", len(m.Architecture), maxArchitecture)
	}
	if len(m.License) > maxLicense {
		found.add("license", "is %d bytes long, at most %d are allowed", len(m.License), maxLicense)
	}
	if m.Architecture == "" {
		found.add("architecture", "is required")
	}
	if m.Source != "" && !modelSource.MatchString(m.Source) {
		found.add("source", "is %.100q, want hf:ORG/NAME@COMMIT or ollama:NAME", m.Source)
	}
	if m.Parameters < 0 {
		found.add("parameters", "is negative")
	}
	return found
}
