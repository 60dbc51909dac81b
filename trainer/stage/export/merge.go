package export

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/tunemesh/tunemesh/trainer/lm/model"
	"github.com/tunemesh/tunemesh/trainer/lm/tokenizer"
	"github.com/tunemesh/tunemesh/trainer/lm/weights"
	"github.com/tunemesh/tunemesh/trainer/tuned"
)

// layout describes the tensors of the merged model in order, their total size, and the most
// frequent number format.
type layout struct {
	tensors []weights.TensorInfo
	bytes   int64
	dtype   string
}

// plan returns the layout with the number format of each tensor in dir.
func plan(dir string, cfg model.Config) (layout, error) {
	files, err := weights.Open(dir)
	if err != nil {
		return layout{}, tuned.Unusable(err)
	}
	defer files.Close()
	var l layout
	count := map[string]int{}
	for _, spec := range cfg.Tensors() {
		info, ok := files.Info(spec.Name)
		if !ok || weights.TorchNames[info.DType] == "" {
			return layout{}, tuned.Unusable(fmt.Errorf("tensor %s is missing or has dtype %q, want F32, F16 or BF16", spec.Name, info.DType))
		}
		t := weights.TensorInfo{Name: spec.Name, DType: info.DType, Shape: spec.Shape}
		n, err := t.Bytes()
		if err != nil {
			return layout{}, tuned.Unusable(err)
		}
		l.tensors, l.bytes = append(l.tensors, t), l.bytes+n
		if count[t.DType] += spec.Len(); count[t.DType] > count[l.dtype] {
			l.dtype = t.DType
		}
	}
	return l, nil
}

// writeFiles writes the files of the merged model other than the weights. They are copies from
// the base model, except for the number format, the chat template jinja and the tokens that end an
// answer, which include those in stop.
func writeFiles(base, dir, jinja string, stop []string, dtype string) error {
	config, err := readObject(filepath.Join(base, "config.json"))
	if err != nil {
		return err
	}
	config["torch_dtype"] = quote(weights.TorchNames[dtype])
	if _, ok := config["dtype"]; ok { // its name in transformers 5
		config["dtype"] = quote(weights.TorchNames[dtype])
	}
	delete(config, "_name_or_path")
	for _, name := range []string{tokenizer.FileName, "special_tokens_map.json",
		"added_tokens.json", "tokenizer.model", "vocab.json", "merges.txt"} {
		err := tuned.CopyFile(base, dir, name)
		if err != nil && (name == tokenizer.FileName || !errors.Is(err, fs.ErrNotExist)) {
			return fmt.Errorf("export: %w", err)
		}
	}
	if _, err := copyLicense(base, dir); err != nil {
		return err
	}
	tokens, err := readObject(filepath.Join(base, "tokenizer_config.json"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if tokens == nil {
		tokens = map[string]json.RawMessage{"tokenizer_class": quote("PreTrainedTokenizerFast")}
	}
	if jinja != "" {
		tokens["chat_template"] = quote(jinja)
	}
	generation, err := generationConfig(base, stop)
	if err != nil {
		return err
	}
	for name, object := range map[string]map[string]json.RawMessage{"config.json": config,
		"tokenizer_config.json": tokens, "generation_config.json": generation} {
		if err := writeObject(filepath.Join(dir, name), object); err != nil {
			return err
		}
	}
	return nil
}

// generationConfig returns the base model's generation config, or one derived from its
// config.json, with the template's end-of-turn tokens added to the end tokens.
func generationConfig(base string, stop []string) (map[string]json.RawMessage, error) {
	cfg, err := tuned.Config(base)
	if err != nil {
		return nil, err
	}
	g, err := readObject(filepath.Join(base, "generation_config.json"))
	if errors.Is(err, fs.ErrNotExist) {
		g, err = map[string]json.RawMessage{}, nil
		if cfg.BOSTokenID != nil {
			g["bos_token_id"] = quote(*cfg.BOSTokenID)
		}
	}
	if err != nil {
		return nil, err
	}
	ends := cfg.EOSTokenIDs
	if raw, ok := g["eos_token_id"]; ok {
		if err := json.Unmarshal(raw, &ends); err != nil {
			return nil, fmt.Errorf("export: generation_config.json: eos_token_id: %w", err)
		}
	}
	tok, _, err := tuned.Tokenizer(base)
	if err != nil {
		return nil, err
	}
	ends = slices.Clone(ends)
	for _, text := range stop {
		if id, ok := tok.TokenID(text); ok && !slices.Contains(ends, int(id)) {
			ends = append(ends, int(id))
		}
	}
	if len(ends) > 0 {
		g["eos_token_id"] = quote(ends)
	}
	return g, nil
}

func readObject(path string) (map[string]json.RawMessage, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("export: %w", err)
	}
	var object map[string]json.RawMessage
	if err := json.Unmarshal(data, &object); err != nil {
		return nil, fmt.Errorf("export: %s: %w", filepath.Base(path), err)
	}
	if object == nil {
		object = map[string]json.RawMessage{}
	}
	return object, nil
}

func writeObject(path string, v any) error {
	data, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return fmt.Errorf("export: %s: %w", filepath.Base(path), err)
	}
	if err := os.WriteFile(path, append(data, '\n'), 0o644); err != nil {
		return fmt.Errorf("export: %w", err)
	}
	return nil
}

// quote encodes a value that cannot fail to encode.
func quote(v any) json.RawMessage {
	data, err := json.Marshal(v)
	if err != nil {
		panic(err) // impossible for strings, numbers and lists of numbers
	}
	return data
}

// copyLicense copies the license files of the base model and returns their names.
func copyLicense(base, dir string) ([]string, error) {
	names, err := licenseFiles(base)
	for _, name := range names {
		if err := tuned.CopyFile(base, dir, name); err != nil {
			return nil, fmt.Errorf("export: license: %w", err)
		}
	}
	return names, err
}
