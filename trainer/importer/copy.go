package importer

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"

	"github.com/tunemesh/tunemesh/internal/filehash"
	"github.com/tunemesh/tunemesh/trainer/lm/weights"
)

// chunkValues is the number of values to check and write at a time.
const chunkValues = 1 << 18

// copyWeights writes all tensors to one safetensors file. It converts matrices to opts.DType if
// that is set, but never vectors.
func copyWeights(ctx context.Context, src *weights.File, path string, infos []weights.TensorInfo, opts Options, d *Description) error {
	target := make([]weights.TensorInfo, len(infos))
	rounded := false
	var total, done int64
	for i, info := range infos {
		target[i] = info
		if opts.DType != "" && len(info.Shape) > 1 && info.DType != opts.DType {
			target[i].DType = opts.DType
			rounded = rounded || opts.DType != weights.F32
		}
		n, err := info.Bytes()
		if err != nil {
			return err
		}
		total += n
	}
	if rounded {
		d.Notes = append(d.Notes, fmt.Sprintf("the matrices were rounded from %s to %s", d.SourceDType, opts.DType))
	}
	w, err := weights.NewWriter(path, target, src.Metadata())
	if err != nil {
		return err
	}
	defer w.Abort()
	c := converter{ctx: ctx, w: w}
	for i, info := range infos {
		_, _, data, err := src.Tensor(info.Name)
		if err != nil {
			return err
		}
		if err := c.copy(data, info.DType, target[i].DType); err != nil {
			return fmt.Errorf("tensor %s: %w", info.Name, err)
		}
		if done += int64(len(data)); opts.Progress != nil {
			opts.Progress(done, total)
		}
	}
	return w.Close()
}

// converter copies and converts values. It refuses infinities and NaN.
type converter struct {
	ctx    context.Context
	w      io.Writer
	values []float32
	out    []byte
}

func (c *converter) copy(data []byte, from, to string) error {
	size := weights.Width(from)
	for len(data) > 0 {
		if err := c.ctx.Err(); err != nil {
			return err
		}
		chunk := data[:min(len(data), chunkValues*size)]
		data = data[len(chunk):]
		if err := checkFinite(chunk, from); err != nil {
			return err
		}
		if from != to {
			n := len(chunk) / size
			if c.values == nil {
				c.values, c.out = make([]float32, chunkValues), make([]byte, 4*chunkValues)
			}
			if err := weights.ToF32(c.values[:n], from, chunk); err != nil {
				return err
			}
			chunk = c.out[:n*weights.Width(to)]
			if err := weights.FromF32(chunk, to, c.values[:n]); err != nil {
				return err
			}
			if err := checkFinite(chunk, to); err != nil {
				return fmt.Errorf("a weight is too large for %s; choose --dtype F32", to)
			}
		}
		if _, err := c.w.Write(chunk); err != nil {
			return err
		}
	}
	return nil
}

// checkFinite returns an error if a value is infinite or NaN, that is, if all bits of its
// exponent are set.
func checkFinite(data []byte, dtype string) error {
	damaged := errors.New("a weight is infinite or not a number: the file is damaged, or the model's training diverged; fetch or copy it again, or choose another model")
	if dtype == weights.F32 {
		for ; len(data) >= 4; data = data[4:] {
			if binary.LittleEndian.Uint32(data)&0x7f800000 == 0x7f800000 {
				return damaged
			}
		}
		return nil
	}
	mask := uint16(0x7c00)
	if dtype == weights.BF16 {
		mask = uint16(math.Float32bits(float32(math.Inf(1))) >> 16)
	}
	for ; len(data) >= 2; data = data[2:] {
		if binary.LittleEndian.Uint16(data)&mask == mask {
			return damaged
		}
	}
	return nil
}

// hashFiles returns the files of the folder with their hashes, sorted by name.
func hashFiles(ctx context.Context, dir string) ([]File, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var out []File
	for _, e := range entries {
		sum, size, err := filehash.Of(ctx, filepath.Join(dir, e.Name()))
		if err != nil {
			return nil, err
		}
		out = append(out, File{Name: e.Name(), Size: size, SHA256: sum})
	}
	return out, nil
}
