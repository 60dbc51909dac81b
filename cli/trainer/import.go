package trainer

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/trainer/importer"
	"github.com/tunemesh/tunemesh/trainer/importer/hub"
	"github.com/tunemesh/tunemesh/trainer/importer/ollama"
)

// Models gets models from a folder, a file, a hub or Ollama.
type Models struct {
	Version string // of this program, for the hub
}

// Import implements `model import` and `model pull`.
func (m Models) Import(ctx context.Context, r app.ImportRequest) (app.Imported, error) {
	path, from, done := r.Source, "", func() {}
	opts := importer.Options{DType: r.DType, Name: r.Name, Progress: func(done, total int64) { r.Progress("convert", done, total) }}
	switch {
	case strings.HasPrefix(r.Source, "hf:"):
		got, source, err := m.fetch(ctx, r, importer.Check)
		if err != nil {
			return app.Imported{}, err
		}
		path, from, done = got.Path, source, got.Drop
	case strings.HasPrefix(r.Source, "ollama:"):
		found, err := ollama.Find(ctx, ollama.Stores(os.Getenv), r.Source)
		if err != nil {
			return app.Imported{}, err
		}
		path, from = found.Path, "ollama:"+found.Name
		opts.OllamaTemplate, opts.License = found.Template, found.License
	}
	d, err := importer.Import(ctx, path, r.OutDir, opts)
	if err != nil {
		if importer.Refused(err) && r.DType == "" { // the download is useless: it would be rejected again
			done()
		}
		return app.Imported{}, err
	}
	out := app.Imported{
		Architecture: d.Architecture, Parameters: d.Parameters, DType: d.DType, SourceDType: d.SourceDType, Context: d.Context,
		Tokenizer: d.Tokenizer, Template: d.Template, License: d.License, Notes: d.Notes, Warnings: d.Warnings, Source: from, Done: done,
	}
	for _, f := range d.Files {
		out.Files = append(out.Files, api.ModelFile{Name: f.Name, Size: f.Size, SHA256: f.SHA256})
	}
	return out, nil
}

// fetch downloads a model from the hub unless check refuses it.
func (m Models) fetch(ctx context.Context, r app.ImportRequest, check func(path string, weights int64) error) (hub.Fetched, string, error) {
	source, err := hub.Parse(r.Source)
	if err != nil {
		return hub.Fetched{}, "", err
	}
	cache := r.CacheDir
	if cache == "" {
		user, err := os.UserCacheDir()
		if err != nil {
			return hub.Fetched{}, "", fmt.Errorf("cannot find a folder for downloads: set --cache-dir (%w)", err)
		}
		cache = filepath.Join(user, "tunemesh", "hub")
	}
	c, err := hub.New(hub.Config{
		Endpoint: os.Getenv("HF_ENDPOINT"), Token: os.Getenv("HF_TOKEN"), UserAgent: "tunemesh/" + m.Version,
		Waiting: func(err error, pause time.Duration) {
			r.Notice(fmt.Sprintf("%v; retrying in %v.", err, pause))
		},
	})
	if err != nil {
		return hub.Fetched{}, "", err
	}
	got, err := c.Fetch(ctx, source, cache, hub.Hooks{Progress: func(done, total int64) { r.Progress("download", done, total) }, Check: check})
	source.Revision = got.Commit
	return got, source.String(), hubFault(err, cache)
}

// hubFault adds an exit code and a hint to a download error.
func hubFault(err error, cache string) error {
	var gone *hub.UnavailableError
	switch {
	case errors.As(err, &gone):
		return app.Unreachable("", "%v", err)
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return app.DiskFull(fmt.Sprintf("free some space in %s, or choose a folder on another disk with --cache-dir; the partial download is kept", cache), "%v", err)
	}
	return err
}
