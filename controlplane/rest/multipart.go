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
	"github.com/tunemesh/tunemesh/controlplane/quota"
)

func (s *Server) multipartRoutes() {
	const attempts, models = "/agent/v1/attempts/{fence}/", "/api/v1/models/{name}/"
	add(s, api.RoleNode, op("POST", attempts+string(api.MultipartBegin), tagAgents, "begin-multipart", "Start or continue the multipart upload of an attempt's file", lenient), step(s.attemptFile, s.beginParts))
	add(s, api.RoleNode, op("POST", attempts+string(api.MultipartLinks), tagAgents, "link-parts", "Get presigned URLs to upload parts of an attempt's file", lenient), step(s.attemptFile, s.linkParts))
	add(s, api.RoleNode, op("POST", attempts+string(api.MultipartComplete), tagAgents, "complete-multipart", "Complete the multipart upload of an attempt's file", lenient), step(s.attemptFile, s.completeParts))
	add(s, api.RoleNode, op("POST", attempts+string(api.MultipartAbort), tagAgents, "abort-multipart", "Abort the multipart upload of an attempt's file", lenient), step(s.attemptFile, s.abortParts))
	add(s, api.RoleUser, op("POST", models+string(api.MultipartBegin), tagModels, "begin-model-multipart", "Start or continue the multipart upload of a base model's file", lenient), step(s.modelFile, s.withRoom(s.joinParts)))
	add(s, api.RoleUser, op("POST", models+string(api.MultipartLinks), tagModels, "link-model-parts", "Get presigned URLs to upload parts of a base model's file", lenient), step(s.modelFile, s.withRoom(s.linkParts)))
	add(s, api.RoleUser, op("POST", models+string(api.MultipartComplete), tagModels, "complete-model-multipart", "Complete the multipart upload of a base model's file", lenient), step(s.modelFile, s.completeParts))
	add(s, api.RoleUser, op("POST", models+string(api.MultipartAbort), tagModels, "abort-model-multipart", "Abort the multipart upload of a base model's file", lenient), step(s.modelFile, s.abortParts))
}

// multipartFile is a file that is uploaded in parts, with the upload and the parts that a
// request names.
type multipartFile struct {
	file     api.Artifact
	uploadID string
	parts    []api.UploadPart
	// Only for the file of a base model:
	workspace string
	paid      quota.Charge
}

type partsStep func(context.Context, multipartFile) (api.Multipart, error)

// step returns the handler of one step of a multipart upload. locate checks the request and
// finds the file's key.
func step[In any](locate func(context.Context, *In) (multipartFile, error), do partsStep) func(context.Context, *In) (*one[api.Multipart], error) {
	return func(ctx context.Context, in *In) (*one[api.Multipart], error) {
		f, err := locate(ctx, in)
		if err != nil {
			return nil, err
		}
		if len(f.uploadID) > maxUploadID {
			return nil, problem.Field("upload_id", "is %d bytes long, at most %d are allowed", len(f.uploadID), maxUploadID)
		}
		m, err := do(ctx, f)
		if err != nil {
			return nil, err
		}
		m.File = f.file
		return &one[api.Multipart]{m}, nil
	}
}

// maxUploadID limits the length of upload ids in bytes. Those of all known stores are shorter.
const maxUploadID = 1024

type multipartIn struct {
	Fence uint64 `path:"fence" doc:"of the attempt"`
	Body  api.MultipartRequest
}

func (s *Server) attemptFile(ctx context.Context, in *multipartIn) (multipartFile, error) {
	f := multipartFile{uploadID: in.Body.UploadID, parts: in.Body.Parts}
	a, err := s.savingAttempt(ctx, in.Fence, in.Body.Checkpoint)
	if err != nil {
		return f, err
	}
	if in.Body.Checkpoint != "" {
		if err := artifacts.CheckSegment(in.Body.Checkpoint); err != nil {
			return f, problem.Field("checkpoint", "%v", err)
		}
	}
	f.file, err = s.destination(in.Body.Checkpoint, a, in.Body.File, "file", api.MaxObject)
	return f, err
}

type modelMultipartIn struct {
	Name string `path:"name" maxLength:"256"`
	Body api.ModelMultipart
}

func (s *Server) modelFile(ctx context.Context, in *modelMultipartIn) (multipartFile, error) {
	f := multipartFile{uploadID: in.Body.UploadID, parts: in.Body.Parts}
	model, faults := checkModel(s.view(ctx), in.Name, in.Body.Files, s.baseFiles(in.Name))
	if len(faults) > 0 {
		return f, problem.Invalid(faults...)
	}
	i := slices.IndexFunc(model.Files, func(a api.Artifact) bool { return a.Name == in.Body.File })
	if i < 0 {
		return f, problem.Field("file", "%q is not a file of the model", in.Body.File)
	}
	f.file, f.workspace = model.Files[i], model.Workspace
	return f, nil
}

// withRoom returns a step that first reserves room for a model's file and its parts.
func (s *Server) withRoom(do partsStep) partsStep {
	return func(ctx context.Context, f multipartFile) (m api.Multipart, err error) {
		if err := checkParts(f.parts); err != nil {
			return m, err
		}
		if f.paid, err = s.reserveModel(ctx, f.workspace, []api.Artifact{f.file}, f.parts); err != nil {
			return m, err
		}
		return do(ctx, f)
	}
}

func checkParts(parts []api.UploadPart) error {
	if len(parts) > api.MaxPartLinks {
		return problem.Field("parts", "has %d items, want 1 to %d", len(parts), api.MaxPartLinks)
	}
	for i, p := range parts {
		field := fmt.Sprintf("parts[%d]", i)
		switch {
		case p.Number < 1 || p.Number > api.MaxParts:
			return problem.Field(field+".number", "is %d, want 1 to %d", p.Number, api.MaxParts)
		case p.Size < 0 || p.Size > api.MaxPut:
			return problem.Field(field+".size", "is %d bytes, want 0 to %d", p.Size, int64(api.MaxPut))
		case !sha256Hex.MatchString(p.SHA256):
			return problem.Field(field+".sha256", "is not a SHA-256 in hex")
		}
	}
	return nil
}

func (s *Server) beginParts(ctx context.Context, f multipartFile) (api.Multipart, error) {
	m, err := s.Objects.BeginMultipart(ctx, f.file.Bucket, f.file.Key, f.uploadID, f.file.Size, f.file.SHA256)
	return m, s.cannotBegin(err)
}

// joinParts is beginParts for a file that several clients may upload at once.
func (s *Server) joinParts(ctx context.Context, f multipartFile) (api.Multipart, error) {
	// A file that is already stored is never written again.
	stored, err := s.Objects.Present(ctx, []api.Artifact{f.file})
	if err != nil || stored[0] {
		return api.Multipart{UploadID: f.uploadID, Done: true}, s.cannotBegin(err)
	}
	m, err := s.Objects.JoinMultipart(ctx, f.file.Bucket, f.file.Key, f.uploadID, f.file.Size, f.file.SHA256)
	return m, s.cannotBegin(err)
}

func (s *Server) cannotBegin(err error) error {
	if err != nil {
		return s.storeFailed("cannot start the upload", err)
	}
	return nil
}

func (s *Server) linkParts(ctx context.Context, f multipartFile) (api.Multipart, error) {
	m := api.Multipart{UploadID: f.uploadID}
	if f.uploadID == "" {
		return m, problem.Field("upload_id", "is required")
	}
	if len(f.parts) == 0 {
		return m, problem.Field("parts", "has 0 items, want 1 to %d", api.MaxPartLinks)
	}
	if err := checkParts(f.parts); err != nil {
		return m, err
	}
	for _, p := range f.parts {
		var err error
		p.URL, err = s.Objects.PresignPart(f.paid.Links(ctx, p.Size), f.file.Bucket, f.file.Key, f.uploadID, p)
		if errors.Is(err, artifacts.ErrNoUpload) {
			return m, problem.Field("upload_id", "is not the ID of an upload")
		}
		if err != nil {
			return m, err
		}
		m.Parts = append(m.Parts, p)
	}
	return m, nil
}

func (s *Server) completeParts(ctx context.Context, f multipartFile) (api.Multipart, error) {
	m := api.Multipart{UploadID: f.uploadID, Done: true}
	if f.uploadID == "" {
		return m, problem.Field("upload_id", "is required")
	}
	err := s.Objects.CompleteMultipart(ctx, f.file.Bucket, f.file.Key, f.uploadID, f.file.Size, f.file.SHA256)
	var incomplete *artifacts.IncompleteError
	switch {
	case errors.As(err, &incomplete), errors.Is(err, artifacts.ErrNoUpload):
		return m, notStored("%v", err)
	case err != nil:
		return m, s.storeFailed("cannot complete the upload", err)
	}
	return m, nil
}

func (s *Server) abortParts(ctx context.Context, f multipartFile) (api.Multipart, error) {
	if f.uploadID == "" {
		return api.Multipart{}, problem.Field("upload_id", "is required")
	}
	if err := s.Objects.AbortMultipart(ctx, f.file.Bucket, f.file.Key, f.uploadID); err != nil {
		return api.Multipart{}, s.storeFailed("cannot abort the upload", err)
	}
	return api.Multipart{}, nil
}

// notStored returns the error for files that must be uploaded again.
func notStored(format string, args ...any) *problem.Error {
	p := problem.New(http.StatusUnprocessableEntity, api.ProblemNotStored, format, args...)
	p.Hint = "upload it again"
	return p
}

// storeFailed logs an error of the object store and returns a 503.
// reserveModel reserves room for files of a base model.
func (s *Server) reserveModel(ctx context.Context, workspace string, files []api.Artifact, parts []api.UploadPart) (quota.Charge, error) {
	paid, err := s.quotas.ReserveModel(ctx, s.view(ctx), workspace, files, parts)
	if errors.Is(err, quota.ErrStore) {
		err = s.storeFailed("cannot check earlier uploads", err)
	}
	return paid, err
}

func (s *Server) storeFailed(what string, err error) error {
	s.Log.Warn("object store: "+what, "err", err)
	return problem.New(http.StatusServiceUnavailable, api.ProblemOverloaded, "the object store does not answer: %s; try again", what)
}
