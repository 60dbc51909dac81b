package weights

import (
	"fmt"

	"github.com/tunemesh/tunemesh/internal/atomicfile"
)

// Tensor is a tensor with its data, little-endian and row-major.
type Tensor struct {
	TensorInfo
	Data []byte
}

// Writer writes one safetensors file as a stream. NewWriter takes the descriptions of
// all tensors; then the data is written one tensor at a time, so only one has to be in
// memory. Close makes the complete, synced file appear under its name.
type Writer struct {
	path  string
	file  *atomicfile.File
	done  bool
	infos []TensorInfo
	sizes []int64
	next  int   // the tensor that is being written
	left  int64 // bytes missing from that tensor
	err   error
}

// NewWriter creates a temporary file next to path and writes the header. The data must
// follow in the order of tensors. metadata may be nil. If it has no "format", NewWriter
// adds {"format": "pt"}, because Hugging Face's loaders refuse a file without it.
func NewWriter(path string, tensors []TensorInfo, metadata map[string]string) (*Writer, error) {
	meta := map[string]string{"format": "pt"}
	for k, v := range metadata {
		meta[k] = v
	}
	head, sizes, err := encodeHeader(tensors, meta)
	if err != nil {
		return nil, fmt.Errorf("weights: write %s: %w", path, err)
	}
	f, err := atomicfile.Create(path, 0o644)
	if err != nil {
		return nil, fmt.Errorf("weights: write: %w", err)
	}
	w := &Writer{path: path, file: f, infos: tensors, sizes: sizes, next: -1}
	if _, err := f.Write(head); err != nil {
		w.Abort()
		return nil, fmt.Errorf("weights: write %s: %w", path, err)
	}
	w.advance()
	return w, nil
}

// advance moves to the next tensor that is not empty.
func (w *Writer) advance() {
	for w.left == 0 && w.next < len(w.infos) {
		w.next++
		if w.next < len(w.infos) {
			w.left = w.sizes[w.next]
		}
	}
}

// Write appends p to the data; p may extend into the next tensor. Write makes Writer an
// io.Writer, while WriteTensor also checks names and sizes.
func (w *Writer) Write(p []byte) (int, error) {
	done := 0
	for len(p) > 0 && w.err == nil {
		if w.next >= len(w.infos) {
			w.err = fmt.Errorf("weights: write %s: %d bytes more than described", w.path, len(p))
			break
		}
		n := min(int64(len(p)), w.left)
		if _, err := w.file.Write(p[:n]); err != nil {
			w.err = fmt.Errorf("weights: write %s: %w", w.path, err)
			break
		}
		done += int(n)
		p, w.left = p[n:], w.left-n
		w.advance()
	}
	return done, w.err
}

// WriteTensor writes the data of the next tensor.
func (w *Writer) WriteTensor(name string, data []byte) error {
	if w.err != nil {
		return w.err
	}
	if len(data) == 0 {
		return nil // advance skipped it
	}
	if w.next >= len(w.infos) || w.infos[w.next].Name != name || w.left != w.sizes[w.next] {
		w.err = fmt.Errorf("weights: write %s: tensor %q is not the next one", w.path, name)
		return w.err
	}
	if int64(len(data)) != w.left {
		w.err = fmt.Errorf("weights: write %s: tensor %q has %d bytes, %d were described", w.path, name, len(data), w.left)
		return w.err
	}
	_, err := w.Write(data)
	return err
}

// WriteFloat32 converts values to the dtype of the next tensor (F32, F16 or BF16) and
// writes them.
func (w *Writer) WriteFloat32(name string, values []float32) error {
	if w.err != nil {
		return w.err
	}
	if len(values) == 0 {
		return nil
	}
	if w.next >= len(w.infos) || w.infos[w.next].Name != name || w.left != w.sizes[w.next] {
		w.err = fmt.Errorf("weights: write %s: tensor %q is not the next one", w.path, name)
		return w.err
	}
	dtype := w.infos[w.next].DType
	bits, _ := dtypeBits(dtype)
	if int64(len(values))*int64(bits)/8 != w.left {
		w.err = fmt.Errorf("weights: write %s: tensor %q has %d values, but %d bytes of %s were described", w.path, name, len(values), w.left, dtype)
		return w.err
	}
	const piece = 16 << 10
	buf := make([]byte, min(len(values), piece)*bits/8)
	for len(values) > 0 {
		n := min(len(values), piece)
		b := buf[:n*bits/8]
		if err := FromF32(b, dtype, values[:n]); err != nil {
			w.err = fmt.Errorf("weights: write %s: tensor %q: %w", w.path, name, err)
			return w.err
		}
		if _, err := w.Write(b); err != nil {
			return err
		}
		values = values[n:]
	}
	return nil
}

// Close syncs the file and renames it to its final name. If data is missing or a write
// failed, Close removes the file and returns an error. A second Close returns the same
// error.
func (w *Writer) Close() error {
	if w.done {
		return w.err
	}
	if w.err == nil && w.next < len(w.infos) {
		w.err = fmt.Errorf("weights: write %s: tensor %q lacks %d bytes", w.path, w.infos[w.next].Name, w.left)
	}
	if w.err == nil {
		w.done = true
		if err := w.file.Commit(); err != nil {
			w.err = fmt.Errorf("weights: write %s: %w", w.path, err)
		}
	}
	w.Abort()
	return w.err
}

// Abort removes the unfinished file. After Close it does nothing, so it can be deferred.
func (w *Writer) Abort() {
	if w.done {
		return
	}
	w.done = true
	w.file.Abort()
	if w.err == nil {
		w.err = fmt.Errorf("weights: write %s: aborted", w.path)
	}
}

// WriteFloats writes a file of tensors with the dtypes F32, F16 or BF16. It calls value
// for the values of each tensor.
func WriteFloats(path string, tensors []TensorInfo, value func(name string) ([]float32, error)) error {
	w, err := NewWriter(path, tensors, nil)
	if err != nil {
		return err
	}
	defer w.Abort()
	for _, t := range tensors {
		values, err := value(t.Name)
		if err != nil {
			return err
		}
		if err := w.WriteFloat32(t.Name, values); err != nil {
			return err
		}
	}
	return w.Close()
}

// WriteFile writes a file from tensors in memory.
func WriteFile(path string, tensors []Tensor, metadata map[string]string) error {
	infos := make([]TensorInfo, len(tensors))
	for i, t := range tensors {
		infos[i] = t.TensorInfo
	}
	w, err := NewWriter(path, infos, metadata)
	if err != nil {
		return err
	}
	defer w.Abort()
	for _, t := range tensors {
		if err := w.WriteTensor(t.Name, t.Data); err != nil {
			return err
		}
	}
	return w.Close()
}
