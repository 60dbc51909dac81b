package rest

import (
	"context"
	"io"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/artifacts"
	"github.com/tunemesh/tunemesh/controlplane/uploads"
)

// Objects is the object store. *artifacts.Store implements it.
type Objects interface {
	uploads.Objects

	// PutDataset stores a dataset of size bytes, or -1 if the size is unknown. The same file in two
	// workspaces is two datasets; the default workspace has the name "".
	PutDataset(ctx context.Context, workspace, name string, r io.Reader, size int64) (api.Dataset, error)
	// Open is like Get, for reading parts.
	Open(ctx context.Context, bucket, key string) (io.ReadSeekCloser, error)
	// List returns up to limit objects directly under a prefix.
	List(ctx context.Context, bucket, prefix string, limit int) ([]api.Artifact, error)
	// JobSize returns the number and size of all files of a job.
	JobSize(ctx context.Context, job string) (artifacts.Size, error)
	// Probe returns URLs with which a client can test its connection to the store.
	Probe(ctx context.Context, id string, now time.Time, size int64) (api.StoreProbe, error)
	Ping(ctx context.Context) error
}

// storeFailed logs an error of the object store and returns a 503.
func (s *Server) storeFailed(what string, err error) error { return s.models.Failed(what, err) }
