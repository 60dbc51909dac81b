// Package uploads has the rules for files that go straight to the object store by presigned URLs: the
// files of attempts and of base models, whole or in parts. It trusts no sender: a URL accepts one
// content only, and a file counts only once the store has it. It knows neither routes nor who may do
// what.
package uploads

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"regexp"
	"slices"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/artifacts"
	"github.com/tunemesh/tunemesh/controlplane/problem"
)

// Objects is the object store. *artifacts.Store implements it, and documents the methods.
type Objects interface {
	PresignGet(ctx context.Context, bucket, key string) (string, error)
	PresignSealedPut(ctx context.Context, bucket, key, sum string, size int64) (string, error)
	Present(ctx context.Context, list []api.Artifact) ([]bool, error)
	Verify(ctx context.Context, list []api.Artifact) error

	BeginMultipart(ctx context.Context, bucket, key, id string, size int64, sum string) (api.Multipart, error)
	JoinMultipart(ctx context.Context, bucket, key, id string, size int64, sum string) (api.Multipart, error)
	PresignPart(ctx context.Context, bucket, key, id string, part api.UploadPart, size int64) (string, error)
	CompleteMultipart(ctx context.Context, bucket, key, id string, size int64, sum string) error
	AbortMultipart(ctx context.Context, bucket, key, id string) error

	// Only base models need these.
	Get(ctx context.Context, bucket, key string) (io.ReadCloser, error)
	VerifyContent(ctx context.Context, list []api.Artifact) error
	Remove(ctx context.Context, bucket, key string) error
	PutManifest(ctx context.Context, m api.Model) error
}

// Files checks uploads against the object store.
type Files struct {
	Objects Objects
	Log     *slog.Logger
}

// Verify checks that the store has each file as described. If not, it returns a 422 that names the file under
// field. It returns a 503 if the store does not respond.
func (s Files) Verify(ctx context.Context, field string, list []api.Artifact) error {
	err := s.Objects.Verify(ctx, list)
	missing, ok := errors.AsType[*artifacts.MissingError](err)
	if !ok {
		return s.Failed("cannot check the reported files", err)
	}
	isMissing := func(a api.Artifact) bool { return a.Bucket == missing.Artifact.Bucket && a.Key == missing.Artifact.Key }
	if i := slices.IndexFunc(list, isMissing); i >= 0 {
		field = fmt.Sprintf("%s[%d]", field, i)
	}
	p := notStored("%v: upload it before reporting it", err)
	p.Errors = []api.FieldError{{Field: field, Message: missing.Error()}}
	return p
}

// Failed logs an error of the object store and returns a 503 in its place. It returns nil for nil.
func (s Files) Failed(what string, err error) error {
	if err == nil {
		return nil
	}
	s.Log.Warn("object store: "+what, "error", err)
	return problem.Unavailable("the object store does not respond: %s; try again", what)
}

// notStored returns the error for files that must be uploaded again.
func notStored(format string, args ...any) *problem.Error {
	return problem.New(http.StatusUnprocessableEntity, api.ProblemNotStored, format, args...).WithHint("upload it again")
}

var sha256Hex = regexp.MustCompile(`^[0-9a-f]{64}$`)

// CheckContent returns what is wrong with the size and the SHA-256 that a sender announces, as errors under field.
// Sizes are in bytes.
func CheckContent(field string, size, maxSize int64, sum string) (faults []api.FieldError) {
	if size < 0 || size > maxSize {
		faults = append(faults, api.FieldError{Field: field + ".size", Message: fmt.Sprintf("is %d bytes, want 0 to %d", size, maxSize)})
	}
	if !sha256Hex.MatchString(sum) {
		faults = append(faults, api.FieldError{Field: field + ".sha256", Message: "is not a SHA-256 in hex"})
	}
	return faults
}
