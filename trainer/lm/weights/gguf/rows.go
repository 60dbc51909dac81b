package gguf

import (
	"fmt"
	"io"

	"github.com/tunemesh/tunemesh/trainer/lm/weights"
)

// Rows decodes some rows of a tensor at a time, to save memory. A row is the innermost
// dimension. Rows is not safe for concurrent use.
type Rows struct {
	data   *io.SectionReader
	info   TensorInfo
	stride int64 // bytes per row
	raw    []byte
	Count  int // number of rows
	Width  int // values per row
}

// Rows opens a tensor for reading.
func (f *File) Rows(name string) (*Rows, error) {
	data, err := f.Data(name)
	if err != nil {
		return nil, err
	}
	info, _ := f.Tensor(name)
	if !info.Type.Decodes() {
		return nil, fmt.Errorf("gguf: tensor %q is %s, which is not supported", name, info.Type)
	}
	last := len(info.Shape) - 1
	r := &Rows{data: data, info: info, Count: weights.Elements(info.Shape[:last]), Width: info.Shape[last]}
	if r.Count > 0 {
		r.stride = data.Size() / int64(r.Count)
	}
	return r, nil
}

// Read decodes rows into dst, starting at row first. The length of dst determines the
// number of rows.
func (r *Rows) Read(dst []float32, first int) error {
	if r.Width == 0 || len(dst)%r.Width != 0 || first < 0 || first > r.Count-len(dst)/r.Width {
		return fmt.Errorf("gguf: tensor %q: cannot read %d values from row %d of %d rows x %d values",
			r.info.Name, len(dst), first, r.Count, r.Width)
	}
	n := int64(len(dst)/r.Width) * r.stride
	if int64(cap(r.raw)) < n {
		r.raw = make([]byte, n)
	}
	raw := r.raw[:n]
	if _, err := r.data.ReadAt(raw, int64(first)*r.stride); err != nil && err != io.EOF {
		return fmt.Errorf("gguf: tensor %q: %w", r.info.Name, err)
	}
	return Dequantize(dst, r.info.Type, raw)
}
