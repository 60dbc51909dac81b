// Package formats lists the export formats and checks whether a base model can be exported
// in them. Training checks this before it starts, so that a job does not fail at the export.
package formats

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/lm/weights"
	"github.com/tunemesh/tunemesh/trainer/lm/weights/gguf"
	"github.com/tunemesh/tunemesh/trainer/tuned"
)

// Check returns an error if the model in a Hugging Face folder cannot be exported because
// of its architecture, its tokenizer, a missing tensor or an unknown GGUF type. list holds
// the GGUF types from the job's config; if it is empty, Check covers only the merged model.
// It does not read the weights.
func Check(modelDir string, list []string) error {
	for i, f := range list {
		if GGUF[f] == "" {
			return &contract.Error{Class: contract.ClassConfig, Code: "UNKNOWN_FORMAT", Field: fmt.Sprintf("export.gguf[%d]", i),
				Message: fmt.Sprintf("unknown GGUF type %q", f), Hint: "choose one of " + Names()}
		}
	}
	cfg, err := tuned.Config(modelDir)
	if err != nil {
		return err
	}
	if _, _, err := tuned.Tokenizer(modelDir); err != nil {
		return err
	}
	files, err := weights.Open(modelDir)
	if err != nil {
		return tuned.Unusable(err)
	}
	defer files.Close()
	for _, spec := range cfg.Tensors() {
		info, ok := files.Info(spec.Name)
		switch {
		case !ok:
			return tuned.Unusable(fmt.Errorf("tensor %s is missing in %s", spec.Name, filepath.Base(modelDir)))
		case !slices.Equal(info.Shape, spec.Shape):
			return tuned.Unusable(fmt.Errorf("tensor %s has shape %v, but config.json requires %v", spec.Name, info.Shape, spec.Shape))
		case weights.TorchNames[info.DType] == "":
			return tuned.Unusable(fmt.Errorf("tensor %s has dtype %s, want F32, F16 or BF16", spec.Name, info.DType))
		}
	}
	if len(list) == 0 {
		return nil
	}
	if err := gguf.Exportable(modelDir); err != nil {
		return &contract.Error{Class: contract.ClassUnsupported, Code: "NOT_CONVERTIBLE", Field: "export.gguf",
			Message: fmt.Sprintf("the model cannot be written as GGUF (%s): %v", strings.Join(list, ", "), err),
			Hint:    "choose another base model, or set export.skip_merged"}
	}
	return nil
}

// GGUF maps the GGUF types in a job's config to those of package gguf.
var GGUF = map[string]string{"f32": "F32", "f16": "F16", "bf16": "BF16", "q8_0": "Q8_0", "q4_k_m": "Q4_K_M"}

// Names lists the GGUF types of the config for a message.
func Names() string { return strings.Join(slices.Sorted(maps.Keys(GGUF)), ", ") }
