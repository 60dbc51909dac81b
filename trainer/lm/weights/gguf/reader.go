package gguf

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"reflect"
	"slices"
)

// File is an open GGUF file. It is safe for concurrent use until Close.
type File struct {
	file    *os.File
	kvs     []KV
	byKey   map[string]int
	tensors []TensorInfo
	byName  map[string]int
	data    int64 // offset of the tensor data
}

// Open reads a file's metadata and list of tensors. It checks that all tensors are inside
// the file and do not overlap.
func Open(path string) (*File, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("gguf: open: %w", err)
	}
	st, err := f.Stat()
	if err != nil {
		f.Close()
		return nil, fmt.Errorf("gguf: open: %w", err)
	}
	g, err := parse(f, st.Size())
	if err != nil {
		f.Close()
		return nil, fmt.Errorf("gguf: %s: %w", path, err)
	}
	g.file = f
	return g, nil
}

// Close closes the file.
func (f *File) Close() error { return f.file.Close() }

// Metadata returns a new slice with the entries in the order of the file. Do not modify
// their values.
func (f *File) Metadata() []KV { return append([]KV(nil), f.kvs...) }

// Value returns the value of a key. ok is false if the file does not have it.
func (f *File) Value(key string) (_ any, ok bool) {
	i, ok := f.byKey[key]
	if !ok {
		return nil, false
	}
	return f.kvs[i].Value, true
}

// Tensors returns a new slice with the descriptions of the tensors in the order of the file.
func (f *File) Tensors() []TensorInfo { return append([]TensorInfo(nil), f.tensors...) }

// Tensor returns the description of a tensor. ok is false if the file does not have it.
func (f *File) Tensor(name string) (_ TensorInfo, ok bool) {
	i, ok := f.byName[name]
	if !ok {
		return TensorInfo{}, false
	}
	return f.tensors[i], true
}

// Data returns a reader for the bytes of one tensor.
func (f *File) Data(name string) (*io.SectionReader, error) {
	t, ok := f.Tensor(name)
	if !ok {
		return nil, fmt.Errorf("gguf: no tensor %q", name)
	}
	size, err := t.Bytes()
	if err != nil {
		return nil, err
	}
	return io.NewSectionReader(f.file, f.data+t.Offset, size), nil
}

// head reads the beginning of a file. left is the number of bytes left in the file. It limits all lengths in the
// file, so that a wrong length cannot cause a huge allocation. After an error, everything reads as zero.
type head struct {
	r    *bufio.Reader
	left int64
	err  error // the first one
}

// fail records an error unless there is one already, and returns the first.
func (h *head) fail(format string, args ...any) error {
	if h.err == nil {
		h.err = fmt.Errorf(format, args...)
	}
	return h.err
}

func (h *head) bytes(n uint64) []byte {
	if h.err != nil || n > uint64(h.left) {
		_ = h.fail("the file declares %d bytes, but only %d follow", n, h.left)
		return make([]byte, min(n, 8)) // enough for any number
	}
	b := make([]byte, n)
	_, h.err = io.ReadFull(h.r, b)
	h.left -= int64(n)
	return b
}

func (h *head) u32() uint32 { return binary.LittleEndian.Uint32(h.bytes(4)) }
func (h *head) u64() uint64 { return binary.LittleEndian.Uint64(h.bytes(8)) }
func (h *head) str() string { return string(h.bytes(h.u64())) }

// value reads a value with its type.
func (h *head) value() (any, error) {
	kind, n := h.u32(), uint64(1)
	array := kind == kindArray
	if array {
		kind, n = h.u32(), h.u64()
	}
	size, ok := kindSize(kind)
	switch {
	case !ok && array:
		return nil, h.fail("arrays of type %d are not supported", kind)
	case !ok:
		return nil, h.fail("unknown value type %d", kind)
	case array && n > uint64(h.left/size):
		return nil, h.fail("the file declares an array of %d values, but only %d bytes follow", n, h.left)
	}
	list := reflect.MakeSlice(reflect.SliceOf(kinds[kind]), int(n), int(n))
	if texts, ok := list.Interface().([]string); ok {
		for i := 0; i < len(texts) && h.err == nil; i++ {
			texts[i] = h.str()
		}
	} else if b := h.bytes(n * uint64(size)); kind == kindBool && len(b) > 0 && slices.Max(b) > 1 {
		return nil, h.fail("%d is not a boolean", slices.Max(b))
	} else if _, err := binary.Decode(b, binary.LittleEndian, list.Interface()); err != nil {
		return nil, h.fail("%w", err)
	}
	if !array {
		list = list.Index(0)
	}
	return list.Interface(), h.err
}

func parse(r io.ReaderAt, size int64) (*File, error) {
	h := newHead(r, size)
	f, tensors, err := readMetadata(h)
	if err != nil {
		return nil, err
	}
	for i := range tensors {
		if err := f.readInfo(h); err != nil {
			return nil, fmt.Errorf("tensor %d: %w", i, err)
		}
	}
	step := int64(alignment)
	if v, ok := f.Value(alignmentKey); ok {
		n, ok := v.(uint32)
		if !ok || n == 0 || n%8 != 0 || n > 1<<20 {
			return nil, fmt.Errorf("%s is %v, not a multiple of 8", alignmentKey, v)
		}
		step = int64(n)
	}
	f.data = (size - h.left + step - 1) / step * step
	return f, f.checkRanges(size, step)
}

func newHead(r io.ReaderAt, size int64) *head {
	return &head{r: bufio.NewReaderSize(io.NewSectionReader(r, 0, size), 1<<16), left: size}
}

// readMetadata reads everything before the list of tensors, and returns their number. If
// an error occurs in the metadata, f contains the entries before it. If the file is not a
// supported GGUF file, f is nil.
func readMetadata(h *head) (f *File, tensors uint64, err error) {
	if string(h.bytes(4)) != "GGUF" {
		return nil, 0, errors.New("not a GGUF file")
	}
	if v := h.u32(); v != version && v != 2 { // 2 differs only in big-endian files
		return nil, 0, h.fail("unsupported version %d: want 2 or 3", v)
	}
	tensors, kvs := h.u64(), h.u64()
	if h.err != nil {
		return nil, 0, h.err
	}
	f = &File{byKey: map[string]int{}, byName: map[string]int{}}
	for i := range kvs {
		if err := f.readKV(h); err != nil {
			return f, 0, fmt.Errorf("metadata %d: %w", i, err)
		}
	}
	return f, tensors, nil
}

func (f *File) readKV(h *head) error {
	key := h.str()
	if h.err != nil {
		return h.err
	}
	if _, dup := f.byKey[key]; dup {
		return fmt.Errorf("key %q occurs twice", key)
	}
	value, err := h.value()
	if err != nil {
		return fmt.Errorf("key %q: %w", key, err)
	}
	f.byKey[key] = len(f.kvs)
	f.kvs = append(f.kvs, KV{key, value})
	return nil
}

func (f *File) readInfo(h *head) error {
	name, n := h.str(), h.u32()
	if _, dup := f.byName[name]; dup {
		return h.fail("name %q occurs twice", name)
	}
	if n == 0 || n > maxDims {
		return h.fail("%q has %d dimensions, want 1 to %d", name, n, maxDims)
	}
	shape := make([]int, n)
	for i := range slices.Backward(shape) {
		d := h.u64()
		if d > math.MaxInt32 {
			return h.fail("%q has a dimension of %d", name, d)
		}
		shape[i] = int(d)
	}
	kind, offset := h.u32(), h.u64()
	if offset > math.MaxInt64 {
		return h.fail("%q has the offset %d", name, offset)
	}
	f.byName[name] = len(f.tensors)
	f.tensors = append(f.tensors, TensorInfo{name, Type(kind), shape, int64(offset)})
	return h.err
}

// checkRanges checks that the tensors follow each other in the file, aligned and without
// overlap, as llama.cpp requires.
func (f *File) checkRanges(size, step int64) error {
	at := int64(0)
	for _, t := range f.tensors {
		n, err := t.Bytes()
		if err != nil {
			return err
		}
		if t.Offset != at {
			return fmt.Errorf("tensor %q begins at %d, want %d", t.Name, t.Offset, at)
		}
		if n > size || f.data+at > size-n {
			return fmt.Errorf("tensor %q: %d bytes at %d do not fit in a file of %d: truncated?", t.Name, n, f.data+at, size)
		}
		at += (n + step - 1) / step * step
	}
	return nil
}
