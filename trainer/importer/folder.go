package importer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/trainer/lm/model"
	"github.com/tunemesh/tunemesh/trainer/lm/weights"
)

// Files other than the weights. Some tokenizers have 20 MB, the rest is short text.
const (
	configName          = "config.json"
	tokenizerName       = "tokenizer.json"
	tokenizerConfigName = "tokenizer_config.json"
	maxSmallBytes       = 256 << 20
)

var optionalNames = []string{"generation_config.json", "special_tokens_map.json", tokenizerConfigName, "chat_template.jinja", "README.md"}

// licenseFile matches files with license texts. Many licenses require to pass these on with the
// model.
var licenseFile = regexp.MustCompile(`(?i)^(licen[cs]e|notice|use_policy)[A-Za-z0-9_-]*(\.(md|txt|pdf))?$`)

func importFolder(ctx context.Context, source, outDir string, opts Options, d *Description) error {
	f, err := readFolder(source)
	if err != nil {
		return err
	}
	if err := checkWeights(source); err != nil {
		return err
	}
	src, err := weights.Open(source)
	if err != nil {
		return err
	}
	defer src.Close()
	if err := f.untie(src, d); err != nil {
		return err
	}
	infos, err := checkTensors(f.config, src, d)
	if err != nil {
		return err
	}
	if err := copyTexts(source, outDir); err != nil {
		return err
	}
	if err := f.tokens.write(outDir); err != nil {
		return err
	}
	if f.tokens.converted {
		d.Notes = append(d.Notes, "tokenizer.model was converted to tokenizer.json")
	}
	if err := os.WriteFile(filepath.Join(outDir, configName), f.raw, 0o644); err != nil {
		return err
	}
	return copyWeights(ctx, src, filepath.Join(outDir, weights.SingleName), infos, opts, d)
}

// untie corrects a config.json that ties the output matrix to the embedding although the two differ.
func (f *folder) untie(src *weights.File, d *Description) error {
	if _, ok := src.Info(embedName); !ok {
		return nil // checkTensors reports it
	}
	config, err := f.config.Untied(src)
	if err != nil || config.TieWordEmbeddings == f.config.TieWordEmbeddings {
		return err
	}
	var object map[string]json.RawMessage
	if err := json.Unmarshal(f.raw, &object); err != nil {
		return err
	}
	object["tie_word_embeddings"] = json.RawMessage("false")
	if f.raw, err = json.MarshalIndent(object, "", "  "); err != nil {
		return err
	}
	f.config = config
	d.Notes = append(d.Notes, "the model is untied (tie_word_embeddings is now false), because its lm_head.weight differs from the embedding")
	return nil
}

// copyTexts copies the optional files and license texts unchanged.
func copyTexts(source, outDir string) error {
	names := slices.Clone(optionalNames)
	entries, err := os.ReadDir(source)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if licenseFile.MatchString(e.Name()) && !e.IsDir() {
			names = append(names, e.Name())
		}
	}
	for _, name := range names {
		data, err := readSmall(filepath.Join(source, name))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(outDir, name), data, 0o644); err != nil {
			return err
		}
	}
	return nil
}

// checkTensors returns the tensors that the config requires, with their types in src. The error
// lists missing, unexpected and unsupported tensors.
func checkTensors(config model.Config, src *weights.File, d *Description) ([]weights.TensorInfo, error) {
	var f faults
	var dtypes, unsupported []string
	var infos []weights.TensorInfo
	known := map[string]bool{}
	for _, spec := range config.Tensors() {
		known[spec.Name] = true
		info, ok := src.Info(spec.Name)
		switch {
		case !ok:
			f.missing(spec.Name)
		case !slices.Equal(info.Shape, spec.Shape):
			f.add("tensor %s has shape %v, but config.json requires %v", spec.Name, info.Shape, spec.Shape)
		case weights.TorchNames[info.DType] == "":
			unsupported = append(unsupported, fmt.Sprintf("tensor %s is %s", spec.Name, info.DType))
		default:
			infos = append(infos, info)
			if !slices.Contains(dtypes, info.DType) {
				dtypes = append(dtypes, info.DType)
			}
		}
	}
	for _, name := range src.Names() {
		switch {
		case known[name]:
		case redundant(config, name):
			if name == headName {
				d.Notes = append(d.Notes, "lm_head.weight was omitted, because it equals the embedding")
			}
		default:
			f.unknown(name, config)
		}
	}
	if err := f.err(); err != nil {
		return nil, err
	}
	if len(unsupported) > 0 {
		return nil, &UnsupportedError{fmt.Errorf("%s; only F32, F16 and BF16 are supported: choose the original model, or save it in one of these",
			strings.Join(unsupported[:min(len(unsupported), maxFaults)], ", "))}
	}
	d.SourceDType = strings.Join(dtypes, ", ")
	return infos, nil
}

const (
	headName  = "lm_head.weight"
	embedName = "model.embed_tokens.weight"
)

// redundant reports whether a tensor that the config does not require can be ignored: a copy of
// the embedding, or a table that the model computes itself.
func redundant(config model.Config, name string) bool {
	return name == headName && config.TieWordEmbeddings || strings.HasSuffix(name, ".rotary_emb.inv_freq")
}

func readSmall(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, maxSmallBytes+1))
	if err == nil && len(data) > maxSmallBytes {
		err = fmt.Errorf("%s is larger than %d MiB", path, maxSmallBytes>>20)
	}
	if err == nil && weights.IsPointer(data) {
		err = fmt.Errorf("%s: %s", path, weights.PointerFault)
	}
	return data, err
}
