package artifacts

import (
	"context"
	"fmt"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/tunemesh/tunemesh/api"
)

// ModelPrefix returns the prefix under which users may upload a base model's files to import
// them.
func ModelPrefix(model string) string { return "base/" + model + "/" }

// List returns the objects directly under a prefix, without subfolders and without hashes. It
// fails if there are more than most.
func (s *Store) List(ctx context.Context, bucket, prefix string, most int) ([]api.Artifact, error) {
	ctx, cancel := context.WithCancel(ctx) // ends the listing early
	defer cancel()
	var out []api.Artifact
	for o := range s.s3.ListObjects(ctx, bucket, minio.ListObjectsOptions{Prefix: prefix}) {
		if o.Err != nil {
			return nil, fmt.Errorf("artifacts: list %s/%s: %w", bucket, prefix, o.Err)
		}
		name := strings.TrimPrefix(o.Key, prefix)
		if name == "" || strings.Contains(name, "/") {
			continue
		}
		if len(out) == most {
			return nil, fmt.Errorf("artifacts: more than %d objects under %s/%s", most, bucket, prefix)
		}
		out = append(out, api.Artifact{Name: name, Size: o.Size, Bucket: bucket, Key: o.Key})
	}
	return out, ctx.Err()
}

// ListBucket returns all objects of a bucket, without hashes. A missing bucket is empty.
func (s *Store) ListBucket(ctx context.Context, bucket string) ([]api.Artifact, error) {
	var out []api.Artifact
	err := s.walk(ctx, bucket, "", func(o minio.ObjectInfo) error {
		out = append(out, api.Artifact{Name: o.Key, Size: o.Size, Bucket: bucket, Key: o.Key})
		return nil
	})
	if err != nil && !notFound(err) {
		return nil, fmt.Errorf("artifacts: list %s: %w", bucket, err)
	}
	return out, nil
}

// Count lists a bucket and returns the number of its objects and their total size.
func (s *Store) Count(ctx context.Context, bucket string) (objects, bytes int64, err error) {
	err = s.walk(ctx, bucket, "", func(o minio.ObjectInfo) error { objects, bytes = objects+1, bytes+o.Size; return nil })
	if err != nil {
		return 0, 0, fmt.Errorf("artifacts: count bucket %s: %w", bucket, err)
	}
	return objects, bytes, nil
}

// walk calls visit for each object under a prefix.
func (s *Store) walk(ctx context.Context, bucket, prefix string, visit func(minio.ObjectInfo) error) error {
	ctx, cancel := context.WithCancel(ctx) // ends the listing early
	defer cancel()
	for o := range s.s3.ListObjects(ctx, bucket, minio.ListObjectsOptions{Prefix: prefix, Recursive: true}) {
		err := o.Err
		if err == nil {
			err = visit(o)
		}
		if err != nil {
			return err
		}
	}
	return ctx.Err()
}
