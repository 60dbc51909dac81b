package gguf

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/tunemesh/tunemesh/internal/atomicfile"
	"github.com/tunemesh/tunemesh/trainer/lm/tokenizer"
	"github.com/tunemesh/tunemesh/trainer/lm/weights"
)

// autoF32Limit is the maximum size of a quantized file's matrices as F32 for importing
// them as F32, which keeps their exact values. It corresponds to about a billion
// parameters. Larger files would not fit in a single upload, and training would need
// twice the memory.
const autoF32Limit = 4 << 30

// ImportOptions holds the settings of an import.
type ImportOptions struct {
	// DType is the dtype of the imported matrices: "F32", "F16" or "BF16". If it is
	// empty, the file's own format is kept. A quantized file then becomes F32 if that
	// takes up to 4 GiB, and otherwise BF16.
	DType string
	// Progress, if set, is called with the number of bytes of the file converted so far.
	Progress func(done, total int64)
}

// Imported describes an imported file.
type Imported struct {
	Name    string // general.name
	License string // general.license
	Types   []Type // distinct formats of the matrices in the file
	DType   string // dtype of the imported matrices
	// Notes lists changes and losses for the user.
	Notes []string
}

// Import converts the GGUF file path to a Hugging Face model in the existing folder dir:
// config.json, model.safetensors, tokenizer.json and tokenizer_config.json. It supports
// the architectures llama, qwen2, qwen3 and gemma3 with the same properties as Export. It
// decodes quantized matrices, and writes vectors as F32. Import needs memory only for
// some rows of a tensor and the vocabulary. After an error, dir may contain some of the
// files.
func Import(ctx context.Context, path, dir string, opts ImportOptions) (Imported, error) {
	f, err := Open(path)
	if err != nil {
		return Imported{}, err
	}
	defer f.Close()
	got, err := importFile(ctx, f, dir, opts)
	if err != nil {
		return got, fmt.Errorf("gguf: import %s: %w", path, err)
	}
	return got, nil
}

func importFile(ctx context.Context, f *File, dir string, opts ImportOptions) (Imported, error) {
	m := metadata{f}
	var got Imported
	got.Name, _ = m.text("general.name")
	got.License, _ = m.text("general.license")
	if err := m.split(); err != nil {
		return got, err
	}
	config, err := m.config()
	if err != nil {
		return got, advised(err)
	}
	vocab, err := m.vocabulary()
	if err != nil {
		return got, advised(err)
	}
	if len(vocab.tokens) > config.VocabSize {
		return got, advised(fmt.Errorf("%d tokens, but the embedding has %d rows", len(vocab.tokens), config.VocabSize))
	}
	got.Notes = append(vocab.notes, vocab.ties()...)
	jobs, err := config.imports(f)
	if err != nil {
		return got, advised(err)
	}
	if err := got.choose(jobs, opts.DType); err != nil {
		return got, err
	}
	tok, err := vocab.tokenizerJSON()
	if err != nil {
		return got, err
	}
	if _, err := tokenizer.Parse(tok); err != nil {
		return got, err
	}
	tokConfig, err := vocab.configJSON(config.MaxPositions)
	if err != nil {
		return got, err
	}
	configJSON, err := config.json(vocab, got.DType)
	if err != nil {
		return got, err
	}
	for name, data := range map[string][]byte{"config.json": configJSON, "tokenizer.json": tok, "tokenizer_config.json": tokConfig} {
		if err := atomicfile.WriteFile(filepath.Join(dir, name), data, 0o644); err != nil {
			return got, err
		}
	}
	return got, writeImports(ctx, f, filepath.Join(dir, weights.SingleName), jobs, got.DType, opts.Progress)
}

// choose sets the dtype of the matrices and adds notes about the conversion.
func (g *Imported) choose(jobs []importJob, want string) error {
	var size int64 // size of the matrices as F32
	seen := map[Type]bool{}
	quantized, wide := false, false
	for _, j := range jobs {
		if len(j.info.Shape) < 2 {
			continue
		}
		size += 4 * int64(j.info.Shape[0]) * int64(j.info.Shape[1])
		if t := j.info.Type; !seen[t] {
			seen[t] = true
			g.Types = append(g.Types, t)
			quantized = quantized || t.Quantized()
			wide = wide || t == F32
		}
	}
	g.DType = want
	switch {
	case want == weights.F32 || want == weights.F16 || want == weights.BF16:
	case want != "":
		return fmt.Errorf("unknown dtype %q: choose F32, F16 or BF16", want)
	case quantized && size > autoF32Limit:
		g.DType = weights.BF16
	case len(g.Types) == 1 && !quantized:
		g.DType = g.Types[0].String()
	default: // quantized, or a mixture that needs F32 to be exact
		g.DType = weights.F32
	}
	var names []string
	for _, t := range g.Types {
		names = append(names, t.String())
	}
	from := strings.Join(names, " and ")
	switch {
	case quantized && g.DType == weights.F32:
		g.Notes = append(g.Notes, fmt.Sprintf("the weights were decoded from %s without further loss", from))
	case quantized || wide && g.DType != weights.F32 || seen[F16] && g.DType == weights.BF16 || seen[BF16] && g.DType == weights.F16:
		g.Notes = append(g.Notes, fmt.Sprintf("the matrices were rounded from %s to %s", from, g.DType))
	}
	return nil
}

// IsFile reports whether the file path starts like a GGUF file.
func IsFile(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	var magic [4]byte
	n, _ := f.Read(magic[:])
	return n == 4 && string(magic[:]) == "GGUF"
}
