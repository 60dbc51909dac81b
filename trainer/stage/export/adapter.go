package export

import (
	"context"
	"fmt"
	"math"
	"os"
	"path/filepath"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/lm/adapter"
	"github.com/tunemesh/tunemesh/trainer/lm/model"
	"github.com/tunemesh/tunemesh/trainer/lm/weights"
	"github.com/tunemesh/tunemesh/trainer/lm/weights/gguf"
	"github.com/tunemesh/tunemesh/trainer/tuned"
)

// adapterName returns the name of the GGUF file with the adapter.
func (e *exporter) adapterName() string { return e.in.RunID + adapterSuffix }

const adapterSuffix = "_adapter.gguf"

// writeAdapter writes the adapter as a GGUF file that llama.cpp can apply to the base model,
// and checks that the result matches the tuned model. After full fine-tuning there is no
// adapter.
func (e *exporter) writeAdapter(ctx context.Context, p *reference) error {
	if e.files.Adapter == "" {
		return nil
	}
	name := e.adapterName()
	path := filepath.Join(e.in.OutputDir, name)
	if err := gguf.ExportAdapter(ctx, e.files.Adapter, e.files.Base, path); err != nil {
		return fmt.Errorf("export: adapter: %w", err)
	}
	drift, err := p.checkAdapter(ctx, path, e.files)
	if err != nil {
		return fmt.Errorf("export: %w", err)
	}
	if drift.Judge, err = e.judgeAdapter(ctx, path, p); err != nil {
		return err
	}
	if err := e.askAdapter(p); err != nil {
		return err
	}
	e.card.Parity[name] = drift
	e.logParity(name, drift)
	e.artifacts[name] = contract.Artifact{Path: name, Place: contract.PlaceGGUF}
	return nil
}

const adapterHint = "the adapter in PEFT format is intact and can be used; only its conversion to GGUF has failed"

// checkAdapter reads the GGUF adapter back, applies it to the base model and compares the
// logits with those of the tuned model. Then it compares the scale and every matrix with the
// trained adapter. Both files are in F32, so the values must be identical. This finds errors
// that are too small to show in the logits.
func (p *reference) checkAdapter(ctx context.Context, path string, files tuned.Files) (Parity, error) {
	name := filepath.Base(path)
	refuse := func(format string, args ...any) error {
		fault := differs(name+format, args...)
		fault.Hint = adapterHint
		return fault
	}
	src, err := gguf.OpenAdapter(path, files.Base)
	if err != nil {
		return Parity{}, refuse(" cannot be read back: %v", err)
	}
	defer src.Close()
	base, err := files.StreamBase()
	if err != nil {
		return Parity{}, err
	}
	defer base.Close()
	got, err := model.Streamed{
		Config: base.Config, Source: base.Files, Adapter: src.Matrix,
		LoRA: &model.LoRAConfig{Rank: src.Rank, Alpha: src.Alpha, TargetModules: src.Targets},
	}.Logits(ctx, p.probes)
	if err != nil {
		if ctx.Err() != nil {
			return Parity{}, err
		}
		return Parity{}, refuse(" cannot be applied to the base model: %v", err)
	}
	drift := compare(len(p.probes), weights.F32, limits[weights.F32], p.want, got)
	if !drift.within() {
		fault := drift.fault(name)
		fault.Hint = adapterHint
		return drift, fault
	}
	cfg, tensors, err := adapter.Load(files.Adapter)
	if err != nil {
		return drift, err
	}
	if scale := src.Alpha / float64(src.Rank); !(math.Abs(scale-cfg.Scaling()) <= 1e-6*cfg.Scaling()) {
		return drift, refuse(" scales its matrices by %g, but the trained adapter by %g", scale, cfg.Scaling())
	}
	if n := src.Matrices(); n != len(tensors) {
		return drift, refuse(" has %d matrices, but the trained adapter has %d", n, len(tensors))
	}
	for _, t := range tensors {
		values, err := src.Matrix(t.Name)
		if err != nil {
			return drift, refuse(": %v", err)
		}
		if at := firstOther(values, t.Data); at >= 0 {
			return drift, refuse(" differs from the trained adapter in %s, row %d", t.Name, at/t.Cols)
		}
	}
	return drift, nil
}

// firstOther returns the index of the first difference, or -1.
func firstOther(a, b []float32) int {
	if len(a) != len(b) {
		return 0
	}
	for i := range a {
		if a[i] != b[i] {
			return i
		}
	}
	return -1
}

// judgeAdapter lets the judge program apply the adapter to the base model, if the node has such
// a program. For this it writes the base model to a temporary GGUF file.
func (e *exporter) judgeAdapter(ctx context.Context, path string, p *reference) (*Judged, error) {
	if len(judgeCommand()) == 0 {
		return nil, nil
	}
	dir, err := os.MkdirTemp(e.in.ScratchDir, "base-")
	if err != nil {
		return nil, fmt.Errorf("export: base model for the judge: %w", err)
	}
	defer os.RemoveAll(dir)
	base := filepath.Join(dir, "base.gguf")
	if err := gguf.Export(ctx, e.files.Base, base, gguf.Options{Type: e.layout.dtype}); err != nil {
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		e.emit.Warn("NOT_JUDGED", fmt.Sprintf("%s was checked only by Tunemesh itself, because the base model cannot be converted to GGUF: %v", filepath.Base(path), err), nil)
		return nil, nil
	}
	return e.judge(ctx, judgeInput{name: filepath.Base(path), model: base, adapter: path, bound: p.bound, kind: weights.F32}, p)
}
