package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/internal/atomicfile"
)

// destination is where backups are stored.
type destination interface {
	name() string
	// check returns an error if this server cannot store backups there.
	check(ctx context.Context) error
	put(ctx context.Context, file, from string) error
	list(ctx context.Context) ([]stored, error)
	open(ctx context.Context, file string) (io.ReadCloser, error)
	remove(ctx context.Context, file string) error
}

// Bucket is the object store. *artifacts.Store implements it.
type Bucket interface {
	MakeBucket(ctx context.Context, bucket string) error
	PutFile(ctx context.Context, bucket, key, file string) (api.Artifact, error)
	ListBucket(ctx context.Context, bucket string) ([]api.Artifact, error)
	Get(ctx context.Context, bucket, key string) (io.ReadCloser, error)
	Remove(ctx context.Context, bucket, key string) error
}

type inBucket struct{ Bucket }

func (inBucket) name() string { return api.BackupInBucket }

func (b inBucket) check(ctx context.Context) error { return b.MakeBucket(ctx, api.BucketBackups) }

func (b inBucket) put(ctx context.Context, file, from string) error {
	err := b.MakeBucket(ctx, api.BucketBackups)
	if err == nil {
		_, err = b.PutFile(ctx, api.BucketBackups, file, from)
	}
	return err
}

func (b inBucket) list(ctx context.Context) ([]stored, error) {
	objects, err := b.ListBucket(ctx, api.BucketBackups)
	var out []stored
	for _, o := range objects {
		if s, ok := parse(o.Key, o.Size); ok {
			out = append(out, s)
		}
	}
	return out, err
}

func (b inBucket) open(ctx context.Context, file string) (io.ReadCloser, error) {
	return b.Get(ctx, api.BucketBackups, file)
}

func (b inBucket) remove(ctx context.Context, file string) error {
	return b.Remove(ctx, api.BucketBackups, file)
}

// inFolder is a folder that must exist: if a network drive is not mounted, its backups must not
// end up on the server's own disk.
type inFolder string

func (inFolder) name() string { return api.BackupInFolder }

// within runs f, but returns when ctx ends. A network drive that is gone can block forever, and must
// not block the leader.
func within[T any](ctx context.Context, f func() (T, error)) (T, error) {
	type result struct {
		value T
		err   error
	}
	done := make(chan result, 1)
	go func() { v, err := f(); done <- result{v, err} }()
	select {
	case r := <-done:
		return r.value, r.err
	case <-ctx.Done():
		var none T
		return none, fmt.Errorf("the folder does not respond: %w", ctx.Err())
	}
}

func (f inFolder) check(ctx context.Context) error {
	_, err := within(ctx, func() (any, error) {
		probe, err := os.CreateTemp(string(f), ".tunemesh-*")
		if err != nil {
			return nil, err
		}
		return nil, errors.Join(probe.Close(), os.Remove(probe.Name()))
	})
	return err
}

func (f inFolder) put(ctx context.Context, file, from string) error {
	_, err := within(ctx, func() (any, error) { return nil, copyFile(from, filepath.Join(string(f), file)) })
	return err
}

func copyFile(from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := atomicfile.Create(to, 0o600)
	if err != nil {
		return err
	}
	defer out.Abort()
	if _, err := io.Copy(out, in); err != nil {
		return err
	}
	return out.Commit()
}

func (f inFolder) list(ctx context.Context) ([]stored, error) {
	return within(ctx, func() ([]stored, error) {
		entries, err := os.ReadDir(string(f))
		var out []stored
		for _, e := range entries {
			info, err := e.Info()
			if err != nil {
				continue // removed meanwhile
			}
			if s, ok := parse(e.Name(), info.Size()); ok {
				out = append(out, s)
			}
		}
		return out, err
	})
}

func (f inFolder) open(ctx context.Context, file string) (io.ReadCloser, error) {
	return within(ctx, func() (io.ReadCloser, error) { return os.Open(filepath.Join(string(f), file)) })
}

func (f inFolder) remove(ctx context.Context, file string) error {
	_, err := within(ctx, func() (any, error) {
		err := os.Remove(filepath.Join(string(f), file))
		if errors.Is(err, fs.ErrNotExist) {
			err = nil
		}
		return nil, err
	})
	return err
}
