package weights

import (
	"fmt"
	"maps"
	"slices"

	"github.com/tunemesh/tunemesh/internal/atomicfile"
)

// Writer writes a file of tensors as a stream: first the header, then the data of one tensor at a time, so that only
// one has to be in memory. Close makes the complete, synced file appear under its name. The first error stays.
type Writer struct {
	path  string
	file  *atomicfile.File
	align int64
	infos []TensorInfo // of the tensors that are not complete
	sizes []int64
	at    int64 // bytes that the first of them has so far
	done  bool
	err   error
}

// NewWriter creates a temporary file next to path and writes the header. The data must
// follow in the order of tensors. metadata may be nil. If it has no "format", NewWriter
// adds {"format": "pt"}, because Hugging Face's loaders refuse a file without it.
func NewWriter(path string, tensors []TensorInfo, metadata map[string]string) (*Writer, error) {
	meta := map[string]string{"format": "pt"}
	maps.Copy(meta, metadata)
	head, sizes, err := encodeHeader(tensors, meta)
	if err != nil {
		return nil, fmt.Errorf("weights: write %s: %w", path, err)
	}
	return NewStream(path, head, tensors, sizes, 1)
}

// NewStream is NewWriter for any format that consists of head and the data of tensors. These have the given sizes in
// bytes, and each is padded with zeros to a multiple of align.
func NewStream(path string, head []byte, tensors []TensorInfo, sizes []int64, align int64) (*Writer, error) {
	f, err := atomicfile.Create(path, 0o644)
	if err != nil {
		return nil, fmt.Errorf("weights: write: %w", err)
	}
	w := &Writer{path: path, file: f, align: align, infos: tensors, sizes: sizes}
	w.put(head)
	if w.advance(); w.err != nil {
		return nil, w.Close()
	}
	return w, nil
}

// fail records the first error, and returns it.
func (w *Writer) fail(format string, args ...any) error {
	if w.err == nil {
		w.err = fmt.Errorf("weights: write %s: %w", w.path, fmt.Errorf(format, args...))
	}
	return w.err
}

func (w *Writer) put(p []byte) {
	if _, err := w.file.Write(p); err != nil {
		_ = w.fail("%w", err)
	}
}

// advance pads a complete tensor and moves to the next one that is not empty.
func (w *Writer) advance() {
	for len(w.sizes) > 0 && w.at == w.sizes[0] {
		w.put(make([]byte, (w.align-w.at%w.align)%w.align))
		w.infos, w.sizes, w.at = w.infos[1:], w.sizes[1:], 0
	}
}

// Write appends p to the data; p may extend into the next tensor.
func (w *Writer) Write(p []byte) (int, error) {
	done := 0
	for done < len(p) && w.err == nil {
		if len(w.sizes) == 0 {
			return done, w.fail("%d bytes more than described", len(p)-done)
		}
		n := min(int64(len(p)-done), w.sizes[0]-w.at)
		w.put(p[done:][:n])
		done, w.at = done+int(n), w.at+n
		w.advance()
	}
	return done, w.err
}

// WriteFloat32 converts values to the dtype of the next tensor (F32, F16 or BF16) and
// writes them.
func (w *Writer) WriteFloat32(name string, values []float32) error {
	if w.err != nil || len(values) == 0 {
		return w.err
	}
	if len(w.infos) == 0 || w.infos[0].Name != name || w.at != 0 {
		return w.fail("tensor %q is not the next one", name)
	}
	dtype := w.infos[0].DType
	bits, _ := dtypeBits(dtype)
	if int64(len(values))*int64(bits)/8 != w.sizes[0] {
		return w.fail("tensor %q has %d values, but %d bytes of %s were described", name, len(values), w.sizes[0], dtype)
	}
	const piece = 16 << 10
	buf := make([]byte, min(len(values), piece)*bits/8)
	for part := range slices.Chunk(values, piece) {
		b := buf[:len(part)*bits/8]
		if err := FromF32(b, dtype, part); err != nil {
			return w.fail("tensor %q: %w", name, err)
		}
		if _, err := w.Write(b); err != nil {
			return err
		}
	}
	return nil
}

// Close syncs the file and renames it to its final name. If data is missing or a write
// failed, Close removes the file and returns an error. A second Close returns the same
// error.
func (w *Writer) Close() error {
	defer w.Abort()
	if len(w.infos) > 0 {
		return w.fail("tensor %q lacks %d bytes", w.infos[0].Name, w.sizes[0]-w.at)
	}
	if w.err != nil || w.done {
		return w.err
	}
	w.done = true
	if err := w.file.Commit(); err != nil {
		return w.fail("%w", err)
	}
	return nil
}

// Abort removes the unfinished file. After Close it does nothing, so it can be deferred.
func (w *Writer) Abort() {
	if !w.done {
		w.file.Abort()
		_ = w.fail("aborted")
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
