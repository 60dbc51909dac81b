package inference

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/lm/adapter"
	"github.com/tunemesh/tunemesh/trainer/lm/tokenizer"
	"github.com/tunemesh/tunemesh/trainer/tuned"
)

const modelConfig = "config.json" // in a model's folder

// CheckFolders checks the folders that a user gave before they are loaded. Likely mistakes are
// the wrong kind of folder, or a parent folder; the error then suggests the right one. Its class
// is bad_input.
func CheckFolders(f tuned.Files) error {
	if err := checkModel("base model", f.Base); err != nil {
		return err
	}
	if !has(f.Base, tokenizer.FileName) {
		return misplaced("copy it from the same place as the model; if the folder has tokenizer.model instead, import it into a mesh with `tunemesh model import`", "the base model %s has no %s", f.Base, tokenizer.FileName)
	}
	if f.Full != "" {
		if err := checkModel("tuned model", f.Full); err != nil {
			return err
		}
	}
	if f.Adapter != "" {
		return checkAdapter(f.Adapter)
	}
	return nil
}

func checkModel(what, dir string) error {
	const layout = "a model folder contains config.json, tokenizer.json and *.safetensors; to use a model of the mesh, give its name without --model"
	if err := checkFolder(what, dir, layout); err != nil {
		return err
	}
	switch {
	case has(dir, modelConfig):
		return nil
	case has(dir, adapter.ConfigName):
		return misplaced("set --adapter to this folder, and --model to the base model that it was trained on",
			"the %s %s is an adapter, which needs its base model", what, dir)
	}
	if sub := subfolderWith(dir, modelConfig); sub != "" {
		return misplaced("did you mean "+sub+"?", "the %s %s has no %s", what, dir, modelConfig)
	}
	return misplaced(layout, "the %s %s has no %s", what, dir, modelConfig)
}

func checkAdapter(dir string) error {
	const layout = "an adapter's folder has " + adapter.ConfigName + " and " + adapter.WeightsName + ", as PEFT writes them"
	if err := checkFolder("adapter", dir, layout); err != nil {
		return err
	}
	switch {
	case has(dir, adapter.ConfigName) && has(dir, adapter.WeightsName):
		return nil
	case has(dir, adapter.ConfigName):
		return misplaced(layout, "the adapter %s has no %s", dir, adapter.WeightsName)
	case has(dir, modelConfig):
		return misplaced("use --full for a tuned model with all weights, or --model for a base model", "%s is a whole model, not an adapter", dir)
	}
	if sub := subfolderWith(dir, adapter.ConfigName); sub != "" {
		return misplaced("did you mean "+sub+"?", "the adapter %s has no %s", dir, adapter.ConfigName)
	}
	return misplaced(layout, "the adapter %s has no %s", dir, adapter.ConfigName)
}

func checkFolder(what, dir, layout string) error {
	switch info, err := os.Stat(dir); {
	case os.IsNotExist(err):
		return misplaced(layout, "the %s %s does not exist", what, dir)
	case err != nil:
		return misplaced("check its permissions", "cannot read the %s %s: %s", what, dir, err)
	case !info.IsDir() && strings.HasSuffix(dir, ".gguf"):
		return misplaced("import the file with `tunemesh model import` and serve it with a job, or give a Hugging Face folder", "the %s %s is a GGUF file, want a folder", what, dir)
	case !info.IsDir():
		return misplaced(layout, "the %s %s is a file, want a folder", what, dir)
	}
	return nil
}

func has(dir, name string) bool {
	_, err := os.Stat(filepath.Join(dir, name))
	return err == nil
}

// subfolderWith returns the subfolder of dir that has a file with this name. It returns "" if
// there is none or more than one.
func subfolderWith(dir, name string) string {
	found, err := filepath.Glob(filepath.Join(dir, "*", name))
	if err != nil || len(found) != 1 {
		return ""
	}
	return filepath.Dir(found[0])
}

func misplaced(hint, format string, args ...any) error {
	return &contract.Error{Class: contract.ClassBadInput, Code: "WRONG_FOLDER", Message: fmt.Sprintf(format, args...), Hint: hint}
}
