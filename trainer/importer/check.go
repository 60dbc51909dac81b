package importer

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/trainer/lm/model"
	"github.com/tunemesh/tunemesh/trainer/lm/weights"
	"github.com/tunemesh/tunemesh/trainer/lm/weights/gguf"
)

// Check finds reasons to refuse a model before its weights are downloaded. path is a folder
// that may lack the weights, or the beginning of a GGUF file. weightBytes is the size of the
// missing weights of a folder, 0 if unknown. Import can still refuse a model that passes.
func Check(path string, weightBytes int64) error {
	st, err := os.Stat(path)
	if err != nil {
		return err
	}
	if !st.IsDir() {
		if err := gguf.Supported(path); err != nil {
			return &UnsupportedError{relative(err, path)}
		}
		return nil
	}
	f, err := readFolder(path)
	if err != nil {
		return relative(err, path)
	}
	// All supported number formats take at least two bytes.
	if need := 2 * f.config.NumParams(); weightBytes > 0 && weightBytes < need {
		return &UnsupportedError{fmt.Errorf("the weights are %d bytes, but %d parameters need %d in 16 bits: they are quantized or incomplete; choose the original model, or a GGUF file of it",
			weightBytes, f.config.NumParams(), need)}
	}
	return nil
}

// folder is the content of a Hugging Face folder except the weights.
type folder struct {
	config model.Config
	raw    []byte // config.json
	tokens tokenizerFiles
}

func readFolder(dir string) (folder, error) {
	var f folder
	raw, err := readConfig(dir)
	if err != nil {
		return f, err
	}
	f.raw = raw
	if f.config, err = model.ParseConfig(raw); err != nil {
		return f, &UnsupportedError{err}
	}
	if f.tokens, err = readTokenizer(dir); err != nil {
		return f, err
	}
	if n := f.tokens.tokenizer.VocabSize(); n > f.config.VocabSize {
		return f, fmt.Errorf("the tokenizer has %d tokens, but the model's embedding has only %d rows: they are from different models; fetch or copy both from the same place", n, f.config.VocabSize)
	}
	return f, checkIndex(f.config, filepath.Join(dir, weights.IndexName))
}

// checkIndex checks the names of the tensors in the index of a sharded model.
func checkIndex(config model.Config, path string) error {
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) { // the model is a single file
		return nil
	}
	index, err := weights.ReadIndex(path)
	if err != nil {
		return err
	}
	var f faults
	known := map[string]bool{}
	for _, spec := range config.Tensors() {
		known[spec.Name] = true
		if _, ok := index[spec.Name]; !ok {
			f.missing(spec.Name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(index)) {
		if !known[name] && !redundant(config, name) {
			f.unknown(name, config)
		}
	}
	return f.err()
}

// maxFaults is the largest number of faults in an error message.
const maxFaults = 5

// faults collects problems with tensors.
type faults struct{ list []string }

func (f *faults) add(format string, args ...any) {
	f.list = append(f.list, fmt.Sprintf(format, args...))
}

func (f *faults) missing(name string) {
	if name == headName {
		f.add("tensor %s is missing, but config.json has no tie_word_embeddings: true, with which the embedding takes its place", name)
		return
	}
	f.add("tensor %s is missing", name)
}

func (f *faults) unknown(name string, config model.Config) {
	f.add("unexpected tensor %s for %s", name, config.Architectures[0])
}

func (f *faults) err() error {
	if len(f.list) == 0 {
		return nil
	}
	if n := len(f.list); n > maxFaults {
		f.list = append(f.list[:maxFaults], fmt.Sprintf("and %d more", n-maxFaults))
	}
	return errors.New(strings.Join(f.list, "; ") + ": the weights do not match config.json; fetch the model again, or choose another one")
}
