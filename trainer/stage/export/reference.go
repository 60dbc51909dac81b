package export

import (
	"context"
	"fmt"
	"math"
	"path/filepath"
	"runtime"
	"slices"
	"sync"

	"github.com/tunemesh/tunemesh/trainer/lm/model"
	"github.com/tunemesh/tunemesh/trainer/lm/template"
	"github.com/tunemesh/tunemesh/trainer/lm/tokenizer"
	"github.com/tunemesh/tunemesh/trainer/lm/weights"
	"github.com/tunemesh/tunemesh/trainer/lm/weights/gguf"
	"github.com/tunemesh/tunemesh/trainer/tuned"
)

// reference holds the properties of the tuned model that every exported file must match.
type reference struct {
	probes []model.Probe
	want   [][]float32 // the tuned model's logits
	bound  limit       // for the merged model's number format
	tok    *tokenizer.Tokenizer
	texts  []string // of the probes
	jinja  string   // the chat template, with the instruction of the training
	stops  []string // texts that end an answer

	plain     bool // the model continues texts and has no chat template
	questions []question
	// pass returns the Progress function for the next pass through a model.
	pass func() func()
}

// render decodes the probes to texts, to compare tokenizers with.
func (p *reference) render() {
	for _, probe := range p.probes {
		p.texts = append(p.texts, p.tok.Decode(probe.Tokens, false))
	}
}

// checkFolder reads the merged model back and compares it with the tuned model.
func (p *reference) checkFolder(ctx context.Context, dir, dtype string) (Parity, error) {
	s, err := tuned.OpenStream(dir)
	if err != nil {
		return Parity{}, fmt.Errorf("read %s back: %w", filepath.Base(dir), err)
	}
	defer s.Close()
	s.Progress = p.pass()
	got, err := s.Logits(ctx, p.probes)
	if err != nil {
		return Parity{}, fmt.Errorf("read %s back: %w", filepath.Base(dir), err)
	}
	drift := compare(len(p.probes), dtype, p.bound, p.want, got)
	if err := drift.check(filepath.Base(dir)); err != nil {
		return drift, err
	}
	tok, _, err := tuned.Tokenizer(dir)
	if err != nil {
		return drift, err
	}
	jinja, _, err := template.Source(dir)
	if err != nil {
		return drift, err
	}
	if err := p.checkText(filepath.Base(dir), tok, jinja, p.jinja); err != nil {
		return drift, err
	}
	return drift, p.askFolder(dir, tok)
}

// checkFile reads a GGUF file back, using nothing but the file. It compares the weights with the
// merged model, the logits with the tuned model, the tokenizer with the base model, and the chat
// template with the one used in training.
func (p *reference) checkFile(ctx context.Context, path, kind, merged string) (Parity, error) {
	name := filepath.Base(path)
	src, err := gguf.OpenSource(path)
	if err != nil {
		return Parity{}, differs("%s cannot be read back: %v", name, err)
	}
	defer src.Close()
	raw, err := src.ConfigJSON()
	if err != nil {
		return Parity{}, err
	}
	cfg, err := model.ParseConfig(raw)
	if err != nil {
		return Parity{}, differs("%s has an invalid model config: %v", name, err)
	}
	raw, err = src.TokenizerJSON()
	if err != nil {
		return Parity{}, err
	}
	tok, err := tokenizer.Parse(raw)
	if err != nil {
		return Parity{}, differs("%s has an invalid tokenizer: %v", name, err)
	}
	jinja := p.jinja
	if p.plain {
		jinja = ""
	}
	if err := p.checkText(name, tok, src.ChatTemplate(), jinja); err != nil {
		return Parity{}, err
	}
	if err := p.askFile(name, src, tok); err != nil {
		return Parity{}, err
	}
	want, err := weights.Open(merged)
	if err != nil {
		return Parity{}, err
	}
	defer want.Close()
	checked := &checkedSource{Source: src, want: want, name: name, worst: map[string]float64{}}
	got, err := model.Streamed{Config: cfg, Source: checked, Progress: p.pass()}.Logits(ctx, p.probes)
	if err != nil {
		return Parity{}, err
	}
	if err := checked.rest(); err != nil {
		return Parity{}, err
	}
	drift := compare(len(p.probes), kind, wider(limits[kind], p.bound), p.want, got)
	drift.Types = src.File().Types()
	for tensor, e := range checked.worst {
		if e > drift.WorstRow || e == drift.WorstRow && tensor < drift.Tensor {
			drift.WorstRow, drift.Tensor = e, tensor
		}
	}
	return drift, drift.check(name)
}

// checkText compares the tokenizer and the chat template.
func (p *reference) checkText(name string, tok *tokenizer.Tokenizer, jinja, want string) error {
	if jinja != want {
		return differs("the chat template of %s differs from the one used in training: got %.80q, want %.80q", name, jinja, want)
	}
	for _, stop := range p.stops {
		want, known := p.tok.TokenID(stop)
		if got, ok := tok.TokenID(stop); known && (!ok || got != want) {
			return differs("%s has no token %q, which ends an answer (id %d in the base model's tokenizer)", name, stop, want)
		}
	}
	for _, text := range p.texts {
		if got, want := tok.Encode(text, false), p.tok.Encode(text, false); !slices.Equal(got, want) {
			return differs("the tokenizer of %s encodes %.60q as %v, but the base model's as %v", name, text, clipIDs(got), clipIDs(want))
		}
	}
	return nil
}

func clipIDs(ids []int32) []int32 { return ids[:min(len(ids), 12)] }

// checkedSource compares every tensor that is read with that of the merged model.
type checkedSource struct {
	*gguf.Source
	want  *weights.File
	name  string
	worst map[string]float64 // error of the worst row, by tensor
}

// Tensor decodes a tensor and returns an error if a row does not match the merged model.
func (c *checkedSource) Tensor(name string) (string, []int, []byte, error) {
	dtype, shape, data, err := c.Source.Tensor(name)
	if err != nil {
		return dtype, shape, data, differs("%s: %v", c.name, err)
	}
	if _, seen := c.worst[name]; seen {
		return dtype, shape, data, nil
	}
	from, ok := c.want.Info(name)
	if !ok || !slices.Equal(from.Shape, shape) {
		return "", nil, nil, differs("%s has tensor %s with shape %v, want %v as in the merged model", c.name, name, shape, from.Shape)
	}
	defer c.want.Release(name)
	e, row, err := c.worstRow(name, from, data)
	if err != nil {
		return "", nil, nil, err
	}
	c.worst[name] = e
	kind, _ := c.Kind(name)
	if bound, ok := rowLimits[kind.String()]; ok && !(e <= bound) {
		return "", nil, nil, differs("%s differs from the merged model in %s: row %d has a relative error of %.3g, but %s allows %.3g", c.name, name, row, e, kind, bound)
	}
	return dtype, shape, data, nil
}

// rest checks the tensors that the computation did not read.
func (c *checkedSource) rest() error {
	for _, name := range c.Names() {
		if _, seen := c.worst[name]; !seen {
			if _, _, _, err := c.Tensor(name); err != nil {
				return err
			}
		}
	}
	return nil
}

// worstRow returns the largest error of a row and its index. data has float32 values.
func (c *checkedSource) worstRow(name string, from weights.TensorInfo, data []byte) (worst float64, at int, err error) {
	_, _, want, err := c.want.Tensor(name)
	if err != nil {
		return 0, 0, err
	}
	rows, cols := weights.Elements(from.Shape[:len(from.Shape)-1]), from.Shape[len(from.Shape)-1]
	if rows == 0 || cols == 0 {
		return 0, 0, nil
	}
	workers := min(rows, runtime.GOMAXPROCS(0))
	type result struct {
		worst float64
		at    int
		err   error
	}
	results := make([]result, workers)
	var wait sync.WaitGroup
	for k := range workers {
		wait.Go(func() {
			got, ref := make([]float32, cols), make([]float32, cols)
			plus := c.Added(name) // the file stores the sum, so compare the sums
			res, stride := &results[k], len(want)/rows
			for r := k * rows / workers; r < (k+1)*rows/workers; r++ {
				if res.err = weights.ToF32(ref, from.DType, want[r*stride:(r+1)*stride]); res.err != nil {
					return
				}
				if res.err = weights.ToF32(got, weights.F32, data[4*r*cols:4*(r+1)*cols]); res.err != nil {
					return
				}
				for i := range got {
					got[i] += plus
					ref[i] += plus
				}
				if e := rowError(got, ref); !(e <= res.worst) {
					res.worst, res.at = e, r
				}
			}
		})
	}
	wait.Wait()
	for _, r := range results {
		if r.err != nil {
			return 0, 0, r.err
		}
		if !(r.worst <= worst) {
			worst, at = r.worst, r.at
		}
	}
	return worst, at, nil
}

// rowError returns the root mean square of the differences relative to that of want.
func rowError(got, want []float32) float64 {
	diff, size := 0.0, 0.0
	for i, w := range want {
		d := float64(got[i]) - float64(w)
		diff, size = diff+d*d, size+float64(w)*float64(w)
	}
	floor := tinyWeight * tinyWeight * float64(len(want))
	return math.Sqrt(diff / max(size, floor))
}
