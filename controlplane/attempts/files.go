package attempts

import (
	"context"
	"fmt"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/artifacts"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/uploads"
)

// maxFiles limits the number of files of an attempt.
const maxFiles = 10_000

// Uploads returns the files of an attempt with URLs that accept only the announced content.
func (s *Agents) Uploads(ctx context.Context, caller string, fence uint64, r api.UploadRequest) (api.UploadReply, error) {
	a, err := s.uploading(ctx, caller, fence, r.Checkpoint)
	if err != nil {
		return api.UploadReply{}, err
	}
	if len(r.Files) > maxFiles {
		return api.UploadReply{}, problem.Field("files", "has %d items, at most %d are allowed", len(r.Files), maxFiles)
	}
	names := map[string][]string{} // by place
	files := make([]api.Artifact, len(r.Files))
	for i, f := range r.Files {
		to, err := s.locate(a, r.Checkpoint, f, fmt.Sprintf("files[%d]", i), api.MaxPut)
		if err == nil {
			to.URL, err = s.c.Files.Objects.PresignSealedPut(ctx, to.Bucket, to.Key, to.SHA256, artifacts.AnySize)
		}
		if err != nil {
			return api.UploadReply{}, err
		}
		files[i], names[f.Place] = to, append(names[f.Place], f.Name)
	}
	for _, list := range names {
		if dir, name := artifacts.Nested(list); dir != "" {
			return api.UploadReply{}, problem.Field("files", "%q cannot be both a file and the folder of %q", dir, name)
		}
	}
	return api.UploadReply{Files: files}, nil
}

// Part takes a step of the upload of an attempt's file in parts.
func (s *Agents) Part(
	ctx context.Context, caller string, fence uint64, step api.MultipartStep, r api.MultipartRequest,
) (api.Multipart, error) {
	a, err := s.uploading(ctx, caller, fence, r.Checkpoint)
	if err != nil {
		return api.Multipart{}, err
	}
	file, err := s.locate(a, r.Checkpoint, r.File, "file", api.MaxObject)
	if err != nil {
		return api.Multipart{}, err
	}
	return s.c.Files.Multipart(ctx, uploads.Multipart{Step: step, File: file, UploadID: r.UploadID, Parts: r.Parts})
}

// uploading is like saving, and also checks the name of the checkpoint.
func (s *Agents) uploading(ctx context.Context, caller string, fence uint64, checkpoint string) (api.Attempt, error) {
	a, err := s.saving(ctx, caller, fence, checkpoint)
	if err == nil && checkpoint != "" {
		if err := artifacts.CheckSegment(checkpoint); err != nil {
			return a, problem.Field("checkpoint", "%v", err)
		}
	}
	return a, err
}

// locate returns where a file of an attempt is stored, and seals its content if it is an artifact.
func (s *Agents) locate(a api.Attempt, checkpoint string, f api.UploadFile, field string, maxSize int64) (out api.Artifact, err error) {
	out = api.Artifact{Name: f.Name, Size: f.Size, SHA256: f.SHA256}
	if err := artifacts.CheckName(f.Name); err != nil {
		return out, problem.Field(field+".name", "%v", err)
	}
	if faults := uploads.CheckContent(field, f.Size, maxSize, f.SHA256); faults != nil {
		return out, problem.Invalid(faults[0])
	}
	if checkpoint != "" {
		out.Bucket, out.Key = api.BucketCheckpoints, artifacts.CheckpointKey(a.JobID, checkpoint, a.Fence, f.Name)
		return out, nil
	}
	if out.Bucket, out.Key, err = artifacts.PlaceKey(f.Place, a.JobID, a.Fence, f.Name); err != nil {
		return out, problem.Field(field+".place", "%v", err)
	}
	if !s.seals.seal(a.Fence, out.Bucket+"/"+out.Key, out.SHA256, s.hasEnded) {
		return out, problem.Field(field+".sha256", "differs from that of an earlier request for %s: an artifact cannot change", f.Name)
	}
	return out, nil
}

func (s *Agents) hasEnded(fence uint64) bool {
	a, err := s.c.State.Attempt(fence)
	return err != nil || a.State.Terminal()
}
