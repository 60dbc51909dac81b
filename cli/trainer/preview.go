package trainer

import (
	"context"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/trainer/builtin"
	"github.com/tunemesh/tunemesh/trainer/stage/preprocessing"
)

// Preview implements `dataset preview`.
func Preview(ctx context.Context, r app.PreviewRequest) (*contract.Preview, error) {
	// Check the config as strictly as the API does for a pipeline of built-in stages.
	if _, err := contract.ParseConfig(r.Config, true); err != nil {
		return nil, app.InvalidInput(err)
	}
	o := preprocessing.PreviewOptions{File: r.File, Name: r.Name, ModelDir: r.ModelDir, Config: r.Config, Samples: r.Samples}
	p, err := builtin.Preview(ctx, o)
	return p, app.InvalidInput(err)
}
