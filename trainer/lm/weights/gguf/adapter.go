package gguf

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"sort"

	"github.com/tunemesh/tunemesh/trainer/lm/adapter"
)

// ExportAdapter converts the PEFT LoRA adapter in adapterDir to a GGUF adapter in the file out.
// llama.cpp (--lora) and Ollama (ADAPTER) apply it to the base model's GGUF file. The matrices
// are F32. ExportAdapter reads config.json of the base model in baseDir. Layout: llama.cpp's
// convert_lora_to_gguf.py.
func ExportAdapter(ctx context.Context, adapterDir, baseDir, out string) error {
	if err := exportAdapter(ctx, adapterDir, baseDir, out); err != nil {
		return fmt.Errorf("gguf: export adapter %s: %w", adapterDir, err)
	}
	return nil
}

func exportAdapter(ctx context.Context, adapterDir, baseDir, out string) error {
	config, err := readConfig(baseDir)
	if err != nil {
		return err
	}
	lora, tensors, err := adapter.Load(adapterDir)
	if err != nil {
		return err
	}
	matrices := make([]loraMatrix, len(tensors))
	for i, t := range tensors {
		if matrices[i], err = config.loraMatrix(t); err != nil {
			return err
		}
	}
	sort.Slice(matrices, func(i, j int) bool { return matrices[i].info.Name < matrices[j].info.Name })
	infos := make([]TensorInfo, len(matrices))
	for i, m := range matrices {
		infos[i] = m.info
	}
	name := filepath.Base(adapterDir)
	if abs, err := filepath.Abs(adapterDir); err == nil {
		name = filepath.Base(abs)
	}
	metadata := []KV{
		{"general.architecture", config.family.name},
		{"general.type", "adapter"},
		{"general.name", name},
		{"general.file_type", uint32(0)},
		{"adapter.type", "lora"},
		// llama.cpp scales by alpha/r, so convert the scaling of rank-stabilized adapters.
		{"adapter.lora.alpha", float32(lora.Scaling() * float64(lora.Rank))},
	}
	w, err := NewWriter(out, metadata, infos)
	if err != nil {
		return err
	}
	defer w.Abort()
	for _, m := range matrices {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := m.write(w); err != nil {
			return err
		}
	}
	return w.Close()
}

// loraMatrix is an A matrix [r, in] or a B matrix [out, r]. B matrices of q and k are permuted
// like the weights that they are added to.
type loraMatrix struct {
	info   TensorInfo
	tensor adapter.Tensor
	heads  int // > 0: the rows are permuted within this many heads
}

// loraMatrix returns a matrix with its name and order of rows in llama.cpp.
func (c modelConfig) loraMatrix(t adapter.Tensor) (loraMatrix, error) {
	module, isB, ok := adapter.Module(t.Name)
	layer, rest, found := layerOf("model.layers.", module)
	if !ok || !found || layer >= c.Layers {
		return loraMatrix{}, fmt.Errorf("tensor %s does not belong to a linear layer of the %d layers", t.Name, c.Layers)
	}
	for _, p := range c.projections() {
		if p.source != rest {
			continue
		}
		m := loraMatrix{tensor: t}
		name, fits := fmt.Sprintf("blk.%d.%s.weight", layer, p.name), false
		if isB {
			name += ".lora_b"
			m.heads = p.heads
			fits = t.Rows == p.out
		} else {
			name += ".lora_a"
			fits = t.Cols == p.in
		}
		if !fits {
			return loraMatrix{},
				fmt.Errorf("tensor %s is %d x %d, which does not fit the base model's weight of %d x %d", t.Name, t.Rows, t.Cols, p.out, p.in)
		}
		m.info = TensorInfo{Name: name, Type: F32, Shape: []int{t.Rows, t.Cols}}
		return m, nil
	}
	return loraMatrix{}, fmt.Errorf("tensor %s adapts %s, which is not a linear layer of this architecture", t.Name, rest)
}

func (m loraMatrix) write(w io.Writer) error {
	t := m.tensor
	out := make([]byte, 4*t.Rows*t.Cols)
	for r := range t.Rows {
		from := r
		if m.heads > 0 {
			from = permutedRow(r, t.Rows, m.heads)
		}
		if err := Quantize(out[4*r*t.Cols:4*(r+1)*t.Cols], F32, t.Data[from*t.Cols:(from+1)*t.Cols]); err != nil {
			return err
		}
	}
	_, err := w.Write(out)
	return err
}
