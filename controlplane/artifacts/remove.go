package artifacts

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
	"golang.org/x/sync/errgroup"

	"github.com/tunemesh/tunemesh/api"
)

// removals is how many objects are removed at the same time.
const removals = 8

// Size is a number of objects and their total size in bytes.
type Size struct{ Files, Bytes int64 }

// Add adds other to s.
func (s *Size) Add(other Size) { s.Files, s.Bytes = s.Files+other.Files, s.Bytes+other.Bytes }

// jobPrefixes returns the bucket and prefix of every place where a job's files are stored.
func jobPrefixes(job string) [][2]string {
	return [][2]string{
		{api.BucketArtifacts, job + "/"}, {api.BucketCheckpoints, job + "/"}, {api.BucketDatasets, "processed/" + job + "/"},
		{api.BucketModels, "adapters/" + job + "/"}, {api.BucketModels, "merged/" + job + "/"}, {api.BucketModels, "gguf/" + job + "/"},
	}
}

// JobSize returns the number and size of all files of a job.
func (s *Store) JobSize(ctx context.Context, job string) (Size, error) {
	var size Size
	for _, at := range jobPrefixes(job) {
		if err := s.walk(ctx, at[0], at[1], func(o minio.ObjectInfo) error { size.Add(Size{1, o.Size}); return nil }); err != nil {
			return size, fmt.Errorf("artifacts: list files of job %s: %w", job, err)
		}
	}
	return size, nil
}

// RemoveJob removes all files of a job, including unfinished uploads. It returns what was
// removed, even if there is also an error.
func (s *Store) RemoveJob(ctx context.Context, job string) (Size, error) {
	var removed Size
	for _, at := range jobPrefixes(job) {
		for u := range s.s3.ListIncompleteUploads(ctx, at[0], at[1], true) {
			if u.Err != nil {
				return removed, fmt.Errorf("artifacts: list uploads of job %s: %w", job, u.Err)
			}
			if err := s.AbortMultipart(ctx, at[0], u.Key, u.UploadID); err != nil {
				return removed, err
			}
		}
		var list []api.Artifact
		err := s.walk(ctx, at[0], at[1], func(o minio.ObjectInfo) error {
			list = append(list, api.Artifact{Bucket: at[0], Key: o.Key, Size: o.Size})
			return nil
		})
		if err == nil {
			var size Size
			size, err = s.RemoveFiles(ctx, list)
			removed.Add(size)
		}
		if err != nil {
			return removed, fmt.Errorf("artifacts: remove job %s: %w", job, err)
		}
	}
	return removed, nil
}

// RemoveFiles removes these objects. It returns how many it removed and their size, as recorded in
// the list, even if there is also an error. Objects that do not exist count too.
func (s *Store) RemoveFiles(ctx context.Context, list []api.Artifact) (Size, error) {
	var files, bytes atomic.Int64
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(removals)
	for _, a := range list {
		g.Go(func() error {
			if err := s.Remove(ctx, a.Bucket, a.Key); err != nil {
				return err
			}
			files.Add(1)
			bytes.Add(a.Size)
			return nil
		})
	}
	err := g.Wait()
	return Size{files.Load(), bytes.Load()}, err
}

// RemoveManifests removes the manifests of a deleted base model. SweepModels would otherwise
// keep its files.
func (s *Store) RemoveManifests(ctx context.Context, model string) error {
	return s.walk(ctx, api.BucketModels, ModelPrefix(model), func(o minio.ObjectInfo) error {
		if m := manifestKey.FindStringSubmatch(o.Key); m != nil && m[1] == model { // not of the workspace with this name
			return s.Remove(ctx, api.BucketModels, o.Key)
		}
		return nil
	})
}

// JobFile is an object that belongs to a job.
type JobFile struct {
	api.Artifact
	Job string
	// Fence is that of the attempt that made the file; 0 for files of the job as a whole.
	Fence      uint64
	Checkpoint bool
	Modified   time.Time
}

// JobFiles calls visit for each object that belongs to a job.
func (s *Store) JobFiles(ctx context.Context, visit func(JobFile)) error {
	for _, at := range jobPrefixes("") {
		folder := strings.TrimSuffix(at[1], "/") // of all jobs
		if err := s.walk(ctx, at[0], folder, func(o minio.ObjectInfo) error {
			rest := strings.TrimPrefix(strings.TrimPrefix(o.Key, folder), "/")
			job, _, ok := strings.Cut(rest, "/")
			if !ok || at[0] == api.BucketArtifacts && (strings.HasPrefix(o.Key, ProbePrefix) || strings.HasPrefix(o.Key, AuditPrefix)) {
				return nil
			}
			fence, _ := fenceOf(at[0], o.Key)
			file := api.Artifact{Bucket: at[0], Key: o.Key, Size: o.Size}
			visit(JobFile{Artifact: file, Job: job, Fence: fence, Checkpoint: at[0] == api.BucketCheckpoints, Modified: o.LastModified})
			return nil
		}); err != nil {
			return fmt.Errorf("artifacts: list files of jobs: %w", err)
		}
	}
	return nil
}
