package export

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"runtime"
	"sync"

	"github.com/tunemesh/tunemesh/trainer/lm/weights"
	"github.com/tunemesh/tunemesh/trainer/tuned"
)

// batchBytes is the amount of a tensor that is merged at a time.
const batchBytes = 8 << 20

// writeWeights writes the merged tensors to dir, with only a few rows in memory at a time. Each
// tensor keeps its number format, and tensors without an adapter are copied unchanged.
func (l layout) writeWeights(ctx context.Context, src *tuned.Stream, dir string, done func(bytes int64)) error {
	w, err := weights.NewWriter(filepath.Join(dir, weights.SingleName), l.tensors, nil)
	if err != nil {
		return fmt.Errorf("export: merged weights: %w", err)
	}
	defer w.Abort()
	written := int64(0)
	for _, t := range l.tensors {
		if err := writeTensor(ctx, w, src, t); err != nil {
			return fmt.Errorf("export: merged weights: %s: %w", t.Name, err)
		}
		src.Files.Release(t.Name)
		n, _ := t.Bytes() // plan has checked it
		written += n
		done(written)
	}
	if err := w.Close(); err != nil {
		return fmt.Errorf("export: merged weights: %w", err)
	}
	return nil
}

func writeTensor(ctx context.Context, w *weights.Writer, src *tuned.Stream, t weights.TensorInfo) error {
	dtype, _, data, err := src.Files.Tensor(t.Name)
	if err != nil {
		return err
	}
	if dtype != t.DType {
		return fmt.Errorf("its dtype is %s, but it was %s when the export started", dtype, t.DType)
	}
	rows, cols := weights.Elements(t.Shape[:len(t.Shape)-1]), t.Shape[len(t.Shape)-1]
	if rows == 0 || cols == 0 {
		return nil
	}
	stride := len(data) / rows
	step := max(1, batchBytes/stride)
	merged := src.Adapts(t.Name)
	var out []byte
	if merged {
		out = make([]byte, min(step, rows)*stride)
	}
	for first := 0; first < rows; first += step {
		if err := ctx.Err(); err != nil {
			return err
		}
		part := data[first*stride : min(first+step, rows)*stride]
		if merged {
			if err := merge(src, t, out[:len(part)], part, first, cols); err != nil {
				return err
			}
			part = out[:len(part)]
		}
		if _, err := w.Write(part); err != nil {
			return err
		}
	}
	return nil
}

// merge adds the adapter to some rows of a tensor, from data to out, on all cores.
func merge(src *tuned.Stream, t weights.TensorInfo, out, data []byte, first, cols int) error {
	stride := cols * weights.Width(t.DType)
	n := len(data) / stride
	workers := min(runtime.GOMAXPROCS(0), n)
	errs := make([]error, workers)
	var wait sync.WaitGroup
	for k := range workers {
		wait.Go(func() {
			values := make([]float32, cols)
			for r := k * n / workers; r < (k+1)*n/workers; r++ {
				err := weights.ToF32(values, t.DType, data[r*stride:(r+1)*stride])
				if err == nil {
					src.AddAdapter(t.Name, values, first+r)
					err = weights.FromF32(out[r*stride:(r+1)*stride], t.DType, values)
				}
				if err != nil {
					errs[k] = fmt.Errorf("row %d: %w", first+r, err)
					return
				}
			}
		})
	}
	wait.Wait()
	return cmp.Or(errs...)
}
