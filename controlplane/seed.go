package controlplane

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/artifacts"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// bundleError means that a bundled model cannot be read. Retrying does not help.
type bundleError struct{ error }

// seedModels stores the bundled base models in the mesh. It also updates models that
// an earlier release bundled. Only the leader may call it.
func (s *Server) seedModels(ctx context.Context) error {
	for name, bundled := range s.config.Models {
		described, err := describeModel(name, bundled)
		if err != nil {
			return &bundleError{err}
		}
		have, err := s.raft.Store().Model(name)
		switch {
		case err == nil && have.SHA256 == described.SHA256:
			if have.Parameters == described.Parameters && have.License == described.License && have.Bundled {
				continue
			}
			if _, err := s.raft.Apply(ctx, state.CreateModel{Model: described, Amend: true}); err != nil {
				return fmt.Errorf("controlplane: describe bundled model %s: %w", name, err)
			}
			continue
		case err == nil && !have.Bundled:
			s.config.Log.Info("keeping the imported base model instead of the bundled one", "model", name)
			continue
		case err != nil && !errors.Is(err, state.ErrNotFound):
			return fmt.Errorf("controlplane: look for base model %s: %w", name, err)
		}
		for _, f := range described.Files {
			data, err := fs.ReadFile(bundled.Files, f.Name)
			if err != nil {
				return &bundleError{fmt.Errorf("controlplane: bundled model %s: %w", name, err)}
			}
			if _, err := s.objects.PutBytes(ctx, f.Bucket, f.Key, data); err != nil {
				return fmt.Errorf("controlplane: store bundled model %s: %w", name, err)
			}
		}
		described.CreatedAt = time.Now().UTC()
		// The model of a new release replaces the one of the same name.
		if _, err := s.raft.Apply(ctx, state.CreateModel{Model: described, Replace: true}); err != nil {
			return fmt.Errorf("controlplane: record bundled model %s: %w", name, err)
		}
		if err := s.objects.PutManifest(ctx, described); err != nil {
			return err
		}
		s.config.Log.Info("stored the bundled base model", "model", name, "files", len(described.Files))
	}
	return nil
}

// describeModel returns the model's record, with its files sorted by name.
func describeModel(name string, bundled BundledModel) (api.Model, error) {
	m := api.Model{Name: name, Parameters: bundled.Parameters, License: bundled.License, Bundled: true}
	files := bundled.Files
	var listed []api.ModelFile
	err := fs.WalkDir(files, ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		data, err := fs.ReadFile(files, path)
		if err != nil {
			return err
		}
		sum := sha256.Sum256(data)
		f := api.ModelFile{Name: path, Size: int64(len(data)), SHA256: hex.EncodeToString(sum[:])}
		listed = append(listed, f)
		m.Files = append(m.Files,
			api.Artifact{Name: f.Name, Bucket: api.BucketModels, Key: artifacts.BlobKey(f.SHA256), Size: f.Size, SHA256: f.SHA256})
		if path == "config.json" {
			var c struct{ Architectures []string }
			if err := json.Unmarshal(data, &c); err != nil {
				return fmt.Errorf("config.json: %w", err)
			}
			m.Architecture = strings.Join(c.Architectures, ",")
		}
		return nil
	})
	if err != nil {
		return m, fmt.Errorf("controlplane: bundled model %s: %w", name, err)
	}
	m.SHA256 = api.ModelSHA256(listed)
	return m, nil
}
