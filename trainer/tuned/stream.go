package tuned

import (
	"context"
	"fmt"
	"strings"

	"github.com/tunemesh/tunemesh/trainer/lm/adapter"
	"github.com/tunemesh/tunemesh/trainer/lm/kernel"
	"github.com/tunemesh/tunemesh/trainer/lm/model"
	"github.com/tunemesh/tunemesh/trainer/lm/weights"
)

// Stream reads a model one tensor at a time. It suits tasks that need each weight only
// once or twice, such as an export and its check. To compute many tokens, use Open.
type Stream struct {
	Config  model.Config
	Files   *weights.File
	adapter map[string]adapter.Tensor // by name; nil without an adapter
	lora    *model.LoRAConfig
	// Progress is called after each transformer block that Logits computes; nil is allowed.
	Progress func()
}

// StreamBase opens the base model.
func (f Files) StreamBase() (*Stream, error) { return OpenStream(f.Base) }

// StreamTuned opens the tuned model. It returns an error if the adapter does not fit.
func (f Files) StreamTuned() (*Stream, error) {
	if f.Adapter == "" {
		return OpenStream(f.Full)
	}
	s, err := OpenStream(f.Base)
	if err != nil {
		return nil, err
	}
	cfg, tensors, err := ReadAdapter(f.Adapter, s.Config)
	if err != nil {
		s.Close()
		return nil, err
	}
	s.adapter = make(map[string]adapter.Tensor, len(tensors))
	for _, t := range tensors {
		s.adapter[t.Name] = t
	}
	s.lora = new(loraOf(cfg))
	return s, nil
}

// OpenStream opens the model in a Hugging Face folder.
func OpenStream(dir string) (*Stream, error) {
	cfg, err := Config(dir)
	if err != nil {
		return nil, err
	}
	files, err := weights.Open(dir)
	if err != nil {
		return nil, Unusable(err)
	}
	if cfg, err = cfg.Untied(files); err != nil {
		files.Close()
		return nil, Unusable(err)
	}
	return &Stream{Config: cfg, Files: files}, nil
}

// Close unmaps the weights.
func (s *Stream) Close() error { return s.Files.Close() }

// Logits computes the logits after the probes' tokens with one transformer block in memory at a time.
func (s *Stream) Logits(ctx context.Context, probes []model.Probe) ([][]float32, error) {
	return model.Streamed{Config: s.Config, Source: s.Files, LoRA: s.lora, Adapter: s.matrix, Progress: s.Progress}.Logits(ctx, probes)
}

func (s *Stream) matrix(name string) ([]float32, error) {
	t, ok := s.adapter[name]
	if !ok {
		return nil, broken(fmt.Errorf("matrix %s is missing in the adapter", name))
	}
	return t.Data, nil
}

// Adapts reports whether the adapter changes a tensor.
func (s *Stream) Adapts(tensor string) bool { a, _ := s.halves(tensor); return a.Data != nil }

// halves returns the adapter matrices A [rank, in] and B [out, rank] for a tensor.
func (s *Stream) halves(tensor string) (a, b adapter.Tensor) {
	module, ok := strings.CutSuffix(tensor, ".weight")
	if !ok {
		return a, b
	}
	return s.adapter[adapter.NameA(module)], s.adapter[adapter.NameB(module)]
}

// AddAdapter adds rows of scale·B·A, starting at row first, to rows. It computes in float64
// exactly as model.MergedTensor does, so the results are identical bit by bit.
func (s *Stream) AddAdapter(tensor string, rows []float32, first int) {
	a, b := s.halves(tensor)
	if a.Data == nil || len(rows) == 0 {
		return
	}
	width, rank := a.Cols, a.Rows
	for r := range len(rows) / width {
		kernel.MergeRow(rows[r*width:(r+1)*width], b.Data[(first+r)*rank:(first+r+1)*rank], a.Data[:rank*width], s.lora.Scale())
	}
}
