package importer

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/tunemesh/tunemesh/trainer/lm/weights"
)

const adapterConfigName = "adapter_config.json"

// readConfig reads config.json. If the folder has none, the error says what the folder
// contains instead.
func readConfig(dir string) ([]byte, error) {
	raw, err := readSmall(filepath.Join(dir, configName))
	if !errors.Is(err, fs.ErrNotExist) {
		return raw, err
	}
	if exists(dir, adapterConfigName) {
		return nil, adapterFault(dir)
	}
	if files, _ := filepath.Glob(filepath.Join(dir, "*.gguf")); len(files) > 0 {
		return nil, fmt.Errorf("the folder has no %s, but %s: give that file instead of the folder", configName, filepath.Base(files[0]))
	}
	for _, depth := range []string{"*", "*/*"} { // the cache of Hugging Face has snapshots/COMMIT
		if files, _ := filepath.Glob(filepath.Join(dir, filepath.FromSlash(depth), configName)); len(files) > 0 {
			if inner, err := filepath.Rel(dir, filepath.Dir(files[0])); err == nil {
				return nil, fmt.Errorf("the folder has no %s, but its subfolder %s has one: give that folder", configName, inner)
			}
		}
	}
	return nil, fmt.Errorf("the folder has no %s, so it is not a Hugging Face model: give the folder that contains this file, or a GGUF file", configName)
}

func exists(dir, name string) bool {
	_, err := os.Stat(filepath.Join(dir, name))
	return err == nil
}

// adapterFault returns the error for an adapter. It names the base model.
func adapterFault(dir string) error {
	var c struct {
		Base string `json:"base_model_name_or_path"`
	}
	hint := "import its base model and tune that"
	raw, err := readSmall(filepath.Join(dir, adapterConfigName))
	if err == nil && json.Unmarshal(raw, &c) == nil && c.Base != "" {
		hint = fmt.Sprintf("import its base model %s and tune that", c.Base)
		if strings.Count(c.Base, "/") == 1 && !strings.HasPrefix(c.Base, "/") && !strings.HasPrefix(c.Base, ".") {
			hint += ": tunemesh model pull hf:" + c.Base
		}
	}
	return &UnsupportedError{fmt.Errorf("the folder is a PEFT adapter, not a whole model; %s", hint)}
}

// checkWeights checks that the folder has weights in safetensors. If not, the error says what
// it has instead.
func checkWeights(dir string) error {
	if exists(dir, weights.SingleName) || exists(dir, weights.IndexName) {
		return nil
	}
	for _, name := range []string{"pytorch_model.bin", "pytorch_model.bin.index.json"} {
		if exists(dir, name) {
			return &UnsupportedError{fmt.Errorf("the weights are a pickle file (%s), which can run code when it is loaded; save them as safetensors with save_pretrained(DIR, safe_serialization=True)", name)}
		}
	}
	if exists(dir, adapterConfigName) {
		return adapterFault(dir)
	}
	files, _ := filepath.Glob(filepath.Join(dir, "*.safetensors"))
	switch {
	case len(files) > 1:
		return fmt.Errorf("the folder has %d files with weights (%s, ...), but not their index %s; fetch or copy it too", len(files), filepath.Base(files[0]), weights.IndexName)
	case len(files) == 1:
		return fmt.Errorf("the folder has %s, but neither %s nor %s; if the file contains all weights, rename it to the first of these",
			filepath.Base(files[0]), weights.SingleName, weights.IndexName)
	}
	return fmt.Errorf("the folder has neither %s nor %s; fetch or copy the weights too", weights.SingleName, weights.IndexName)
}
