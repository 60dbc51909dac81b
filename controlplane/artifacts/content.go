package artifacts

import (
	"context"
	"fmt"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/internal/filehash"
)

// ContentError is returned when the hash of an object's content differs from the announced one.
type ContentError struct {
	Artifact api.Artifact
	Got      string // SHA-256 found
}

func (e *ContentError) Error() string {
	return fmt.Sprintf("artifact %q has SHA-256 %s in the object store, want %s (%s/%s)",
		e.Artifact.Name, e.Got, e.Artifact.SHA256, e.Artifact.Bucket, e.Artifact.Key)
}

// VerifyContent does what Verify does and also hashes every byte. It is for artifacts that
// nobody else checks before use. It returns a *ContentError if the content differs.
func (s *Store) VerifyContent(ctx context.Context, list []api.Artifact) error {
	if err := s.Verify(ctx, list); err != nil {
		return err
	}
	for _, a := range list {
		r, err := s.Get(ctx, a.Bucket, a.Key)
		if err != nil {
			return err
		}
		got, _, err := filehash.Read(ctx, r)
		_ = r.Close() // all is read
		if err != nil {
			return fmt.Errorf("artifacts: read %s/%s: %w", a.Bucket, a.Key, err)
		}
		if got != a.SHA256 {
			return &ContentError{Artifact: a, Got: got}
		}
	}
	return nil
}
