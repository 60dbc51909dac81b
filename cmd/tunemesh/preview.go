package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/controlplane/reader"
	"github.com/tunemesh/tunemesh/trainer/bundled"
	"github.com/tunemesh/tunemesh/trainer/stage/preprocessing"
)

// previewDataset implements `dataset preview` with the trainer's stages.
func previewDataset(ctx context.Context, r app.PreviewRequest) (*contract.Preview, error) {
	// Check the config as strictly as the API does for a pipeline of built-in stages.
	if _, err := contract.ParseConfig(r.Config, true); err != nil {
		return nil, usageError(err)
	}
	p, err := preview(ctx, r, 0)
	if err != nil {
		return nil, usageError(err)
	}
	return p, nil
}

// previewForAPI implements the previews of the API. It runs in a reader, never in the server.
func previewForAPI(ctx context.Context, r reader.PreviewRequest) (*contract.Preview, error) {
	return preview(ctx, app.PreviewRequest{File: r.Path, Name: r.Name, ModelDir: r.ModelDir, Config: r.Config, Samples: r.Samples}, r.Findings)
}

func preview(ctx context.Context, r app.PreviewRequest, findings int) (*contract.Preview, error) {
	dir := r.ModelDir
	if dir == "" {
		tmp, err := os.MkdirTemp("", "tunemesh-mini-")
		if err != nil {
			return nil, err
		}
		defer os.RemoveAll(tmp)
		if err := os.CopyFS(tmp, bundled.Mini()); err != nil {
			return nil, fmt.Errorf("unpack the bundled model: %w", err)
		}
		dir = tmp
	}
	return preprocessing.MakePreview(ctx, preprocessing.PreviewOptions{File: r.File, Name: r.Name, ModelDir: dir, Config: r.Config, Samples: r.Samples, Findings: findings})
}

// usageError converts a stage's error to a usage error about the given file, model or
// config.
func usageError(err error) error {
	const settings = "see docs/config.md for all settings and their values"
	var field contract.FieldError
	if errors.As(err, &field) {
		return app.Invalid(settings, "config %s %s", field.Field, field.Message)
	}
	var e *contract.Error
	if !errors.As(err, &e) {
		return err
	}
	place := e.File
	if e.Row > 0 {
		place += fmt.Sprintf(", row %d", e.Row)
	}
	if e.Column != "" {
		place += fmt.Sprintf(", column %q", e.Column)
	}
	switch {
	case place != "":
		return app.Invalid(e.Hint, "%s: %s", strings.TrimPrefix(place, ", "), e.Message)
	case e.Code == "INVALID_CONFIG" && e.Field != "": // the message continues after the field's name
		return app.Invalid(cmp.Or(e.Hint, settings), "config %s %s", e.Field, e.Message)
	case e.Class == contract.ClassConfig && e.Field != "":
		return app.Invalid(cmp.Or(e.Hint, settings), "%s (config %s)", e.Message, e.Field)
	}
	return app.Invalid(e.Hint, "%s", e.Message)
}
