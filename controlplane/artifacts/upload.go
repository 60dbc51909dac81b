package artifacts

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/tunemesh/tunemesh/api"
)

// incoming is the temporary folder for datasets that are being uploaded.
const incoming = "incoming/"

// ErrEmpty is returned for an empty dataset.
var ErrEmpty = errors.New("the file is empty")

// SizeError is returned when a body does not have the declared length.
type SizeError struct{ Declared, Got int64 }

func (e *SizeError) Error() string {
	return fmt.Sprintf("the body has %d bytes, but %d were declared", e.Got, e.Declared)
}

// Format returns a dataset's format and the extension of its key, based on the extension of its
// name.
func Format(name string) (format, extension string) {
	switch strings.ToLower(path.Ext(name)) {
	case ".csv":
		return "csv", "csv"
	case ".tsv", ".tab":
		return "tsv", "tsv"
	case ".jsonl", ".ndjson":
		return "jsonl", "jsonl"
	case ".json":
		return "json", "json"
	case ".parquet":
		return "parquet", "parquet"
	}
	return "auto", "data"
}

// PutDataset streams a dataset of size bytes (-1 if unknown) into the store and returns it with
// ID, format, size, hash and key. It hashes the content while uploading it to a temporary key,
// and then copies it within the store to a key that contains the hash. Nothing is left after an
// error. It uses 16 MiB of memory: one part.
func (s *Store) PutDataset(ctx context.Context, workspace, name string, r io.Reader, size int64) (api.Dataset, error) {
	d := api.Dataset{Workspace: workspace, Name: name}
	format, extension := Format(name)
	d.Format = format
	tmp := incoming + strings.ToLower(rand.Text())
	// Always remove the temporary object, even if the request was cancelled.
	defer func() {
		clean, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTime)
		defer cancel()
		_ = s.s3.RemoveObject(clean, api.BucketDatasets, tmp, minio.RemoveObjectOptions{})
	}()
	stored, err := s.put(ctx, api.BucketDatasets, tmp, r, size, "")
	if err != nil {
		return d, err
	}
	if stored.Size == 0 {
		return d, ErrEmpty
	}
	d.Size, d.SHA256 = stored.Size, stored.SHA256
	d.ID = "ds_" + within(workspace, d.SHA256)[:16]
	d.Key = DatasetKey(d.ID, extension)
	// An ID is 64 bits of the hash. If two files ever share one, the first one stays.
	return d, s.copyObject(ctx, api.BucketDatasets, tmp, api.BucketDatasets, d.Key, d.Size, d.SHA256, false)
}

// Sweep removes temporary objects and unfinished uploads of datasets that started longer than
// age ago. Servers that were killed during an upload leave them behind.
func (s *Store) Sweep(ctx context.Context, age time.Duration) error {
	before := time.Now().Add(-age)
	var faults []error
	for o := range s.s3.ListObjects(ctx, api.BucketDatasets, minio.ListObjectsOptions{Prefix: incoming, Recursive: true}) {
		if o.Err != nil {
			faults = append(faults, o.Err)
		} else if o.LastModified.Before(before) {
			faults = append(faults, s.s3.RemoveObject(ctx, api.BucketDatasets, o.Key, minio.RemoveObjectOptions{}))
		}
	}
	for u := range s.s3.ListIncompleteUploads(ctx, api.BucketDatasets, incoming, true) {
		if u.Err != nil {
			faults = append(faults, u.Err)
		} else if u.Initiated.Before(before) {
			faults = append(faults, s.s3.RemoveIncompleteUpload(ctx, api.BucketDatasets, u.Key))
		}
	}
	if err := errors.Join(faults...); err != nil {
		return fmt.Errorf("artifacts: sweep: %w", err)
	}
	return nil
}
