package uploads

import (
	"context"
	"errors"
	"fmt"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/artifacts"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/quota"
)

// maxUploadID limits the length of upload ids in bytes. Those of all known stores are shorter.
const maxUploadID = 1024

// Multipart is one step of the upload of a file in parts.
type Multipart struct {
	Step     api.MultipartStep
	File     api.Artifact
	UploadID string
	Parts    []api.UploadPart

	// reserve is set for the file of a base model, which counts for a quota and which several clients
	// may send at once.
	reserve func() (quota.Charge, error)
}

// Multipart performs one step of a multipart upload, for a file that the caller may write. It returns a 422 for
// an invalid request or an incomplete upload, and a 503 if the store does not respond.
func (s Files) Multipart(ctx context.Context, m Multipart) (api.Multipart, error) {
	paid, err := m.admit()
	if err != nil {
		return api.Multipart{}, err
	}
	var out api.Multipart
	switch f := m.File; m.Step {
	case api.MultipartBegin:
		out, err = s.begin(ctx, m)
		err = s.Failed("cannot start the upload", err)
	case api.MultipartLinks:
		out, err = s.link(ctx, m, paid)
	case api.MultipartComplete:
		out, err = api.Multipart{UploadID: m.UploadID, Done: true}, s.complete(ctx, m)
	case api.MultipartAbort:
		err = s.Failed("cannot abort the upload", s.Objects.AbortMultipart(ctx, f.Bucket, f.Key, m.UploadID))
	}
	out.File = m.File
	return out, err
}

// admit checks the request, and reserves room if the step lets the caller store more.
func (m Multipart) admit() (quota.Charge, error) {
	links, reserves := m.Step == api.MultipartLinks, m.reserve != nil && (m.Step == api.MultipartBegin || m.Step == api.MultipartLinks)
	switch {
	case len(m.UploadID) > maxUploadID:
		return quota.Charge{}, problem.Field("upload_id", "is %d bytes long, at most %d are allowed", len(m.UploadID), maxUploadID)
	case m.UploadID == "" && m.Step != api.MultipartBegin: // to the store, no id means all uploads of the file
		return quota.Charge{}, problem.Field("upload_id", "is required")
	case !links && !reserves:
		return quota.Charge{}, nil
	case len(m.Parts) > api.MaxPartLinks, links && len(m.Parts) == 0:
		return quota.Charge{}, problem.Field("parts", "has %d items, want 1 to %d", len(m.Parts), api.MaxPartLinks)
	}
	for i, p := range m.Parts {
		field := fmt.Sprintf("parts[%d]", i)
		if p.Number < 1 || p.Number > api.MaxParts {
			return quota.Charge{}, problem.Field(field+".number", "is %d, want 1 to %d", p.Number, api.MaxParts)
		}
		if faults := CheckContent(field, p.Size, api.MaxPut, p.SHA256); faults != nil {
			return quota.Charge{}, problem.Invalid(faults[0])
		}
	}
	if !reserves {
		return quota.Charge{}, nil
	}
	return m.reserve()
}

func (s Files) begin(ctx context.Context, m Multipart) (api.Multipart, error) {
	f := m.File
	if m.reserve == nil {
		return s.Objects.BeginMultipart(ctx, f.Bucket, f.Key, m.UploadID, f.Size, f.SHA256)
	}
	// A file of a model that is already stored is never written again.
	if stored, err := s.Objects.Present(ctx, []api.Artifact{f}); err != nil || stored[0] {
		return api.Multipart{UploadID: m.UploadID, Done: true}, err
	}
	return s.Objects.JoinMultipart(ctx, f.Bucket, f.Key, m.UploadID, f.Size, f.SHA256)
}

func (s Files) link(ctx context.Context, m Multipart, paid quota.Charge) (out api.Multipart, err error) {
	out.UploadID = m.UploadID
	for _, p := range m.Parts {
		p.URL, err = s.Objects.PresignPart(ctx, m.File.Bucket, m.File.Key, m.UploadID, p, paid.LinkSize(p.Size))
		if errors.Is(err, artifacts.ErrNoUpload) {
			return out, problem.Field("upload_id", "is not the ID of an upload")
		}
		if err != nil {
			return out, err
		}
		out.Parts = append(out.Parts, p)
	}
	return out, nil
}

func (s Files) complete(ctx context.Context, m Multipart) error {
	err := s.Objects.CompleteMultipart(ctx, m.File.Bucket, m.File.Key, m.UploadID, m.File.Size, m.File.SHA256)
	if _, incomplete := errors.AsType[*artifacts.IncompleteError](err); incomplete || errors.Is(err, artifacts.ErrNoUpload) {
		return notStored("%v", err)
	}
	return s.Failed("cannot complete the upload", err)
}
