package artifacts

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/tunemesh/tunemesh/api"
)

// Manifest lists the files of a base model. It is for people who look into the bucket, and for
// a mesh that lost its state. Otherwise the replicated state is authoritative.
type Manifest struct {
	Name         string         `json:"name"`
	SHA256       string         `json:"sha256"`
	Architecture string         `json:"architecture"`
	Parameters   int64          `json:"parameters,omitempty"`
	License      string         `json:"license,omitempty"`
	Files        []api.Artifact `json:"files"`
}

// PutManifest writes a model's manifest unless it is up to date.
func (s *Store) PutManifest(ctx context.Context, m api.Model) error {
	data, err := json.MarshalIndent(Manifest{m.Name, m.SHA256, m.Architecture, m.Parameters, m.License, m.Files}, "", "  ")
	if err != nil {
		return fmt.Errorf("artifacts: manifest of %s: %w", m.Name, err)
	}
	data = append(data, '\n')
	key := ManifestKey(m.Name, m.SHA256)
	if there, err := s.stored(ctx, api.BucketModels, key, int64(len(data)), sumOfBytes(data)); err != nil || there {
		return err
	}
	_, err = s.PutBytes(ctx, api.BucketModels, key, data)
	return err
}

// maxManifest limits how many bytes of a manifest are read.
const maxManifest = 4 << 20

func (s *Store) readManifest(ctx context.Context, key string) (m Manifest, err error) {
	r, err := s.Get(ctx, api.BucketModels, key)
	if err != nil {
		return m, err
	}
	defer r.Close()
	if err := json.NewDecoder(io.LimitReader(r, maxManifest)).Decode(&m); err != nil {
		return m, fmt.Errorf("artifacts: read %s/%s: %w", api.BucketModels, key, err)
	}
	return m, nil
}

// Known tells UnneededModelFiles what the mesh currently uses.
type Known interface {
	// Current returns the SHA-256 of the model with that name, if there is one.
	Current(model string) (sum string, ok bool)
	// Needed returns the keys of all objects that belong to a model or to a job that may still
	// run.
	Needed() map[string]bool
}

// UnneededModelFiles returns objects of base models that are older than age and that nobody needs:
// leftovers of unfinished imports and files of replaced models. It leaves out the files of a
// manifest if the mesh does not know the model at all: a new cluster may be using the bucket and
// get its state from a backup later.
func (s *Store) UnneededModelFiles(ctx context.Context, age time.Duration, known Known) ([]api.Artifact, error) {
	before := time.Now().Add(-age)
	needed, kept := known.Needed(), map[string]bool{}
	var gone []api.Artifact
	drop := func(o minio.ObjectInfo) {
		gone = append(gone, api.Artifact{Bucket: api.BucketModels, Key: o.Key, Size: o.Size})
	}
	err := s.walk(ctx, api.BucketModels, "base/", func(o minio.ObjectInfo) error {
		manifest := manifestKey.FindStringSubmatch(o.Key)
		if manifest == nil {
			return nil // uploaded by a user
		}
		if sum, ok := known.Current(manifest[1]); ok {
			if !strings.HasPrefix(sum, manifest[2]) && o.LastModified.Before(before) {
				drop(o) // of a replaced model
			}
			return nil
		}
		m, err := s.readManifest(ctx, o.Key)
		for _, f := range m.Files {
			kept[f.Key] = true
		}
		return err
	})
	if err == nil {
		err = s.walk(ctx, api.BucketModels, blobs, func(o minio.ObjectInfo) error {
			if o.LastModified.Before(before) && !kept[o.Key] && !needed[o.Key] {
				drop(o)
			}
			return nil
		})
	}
	if err != nil {
		return nil, fmt.Errorf("artifacts: list unneeded files of models: %w", err)
	}
	// A model whose manifest was listed late may keep a replaced model's files.
	return slices.DeleteFunc(gone, func(a api.Artifact) bool { return kept[a.Key] }), nil
}

// SweepModels removes the UnneededModelFiles and returns what it removed.
func (s *Store) SweepModels(ctx context.Context, age time.Duration, known Known) (Size, error) {
	var removed Size
	gone, err := s.UnneededModelFiles(ctx, age, known)
	for _, a := range gone {
		if err != nil || ctx.Err() != nil {
			break
		}
		if known.Needed()[a.Key] { // it may have been imported meanwhile
			continue
		}
		if err = s.Remove(ctx, a.Bucket, a.Key); err == nil {
			removed.Add(Size{1, a.Size})
		}
	}
	if err != nil {
		return removed, fmt.Errorf("artifacts: sweep models: %w", err)
	}
	return removed, nil
}
