// Package builtin has the table of the built-in stages, and previews how they would read a dataset. It knows
// nothing about the command line or the mesh.
package builtin

import (
	"context"
	"os"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/bundled"
	"github.com/tunemesh/tunemesh/trainer/inference"
	"github.com/tunemesh/tunemesh/trainer/stage/dataset"
	"github.com/tunemesh/tunemesh/trainer/stage/evaluation"
	"github.com/tunemesh/tunemesh/trainer/stage/export"
	"github.com/tunemesh/tunemesh/trainer/stage/preprocessing"
	"github.com/tunemesh/tunemesh/trainer/stage/training"
	"github.com/tunemesh/tunemesh/trainer/stage/validation"
)

// Stage is a built-in stage.
type Stage struct {
	Run    contract.Stage
	Source string // the name under which its events appear
}

// Stages has a row for each of api.StageKinds.
var Stages = map[string]Stage{
	"dataset":       {dataset.Run, "DatasetAgent"},
	"validation":    {validation.Run, "ValidationAgent"},
	"preprocessing": {preprocessing.Run, "PreprocessingAgent"},
	"training":      {training.Run, "TrainingAgent"},
	"evaluation":    {evaluation.Run, "EvaluationAgent"},
	"export":        {export.Run, "ExportAgent"},
	"inference":     {inference.Stage, "InferenceAgent"},
}

// Preview shows what the stages before training make of a file. Without a ModelDir, it uses the bundled model.
func Preview(ctx context.Context, o preprocessing.PreviewOptions) (_ *contract.Preview, err error) {
	if o.ModelDir == "" {
		if o.ModelDir, err = bundled.Unpack(false); err != nil {
			return nil, err
		}
		defer os.RemoveAll(o.ModelDir)
	}
	return preprocessing.MakePreview(ctx, o)
}
