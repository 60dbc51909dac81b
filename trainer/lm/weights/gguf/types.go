package gguf

import (
	"fmt"
	"math"
)

// Type is the number format of a tensor (ggml_type).
type Type uint32

// Formats that Dequantize supports. Quantize supports F32, F16, BF16, Q8_0, Q6_K, Q5_0
// and Q4_K. Tensors in other formats can be read only as bytes.
const (
	F32  Type = 0
	F16  Type = 1
	Q4_0 Type = 2
	Q4_1 Type = 3
	Q5_0 Type = 6
	Q5_1 Type = 7
	Q8_0 Type = 8
	Q4_K Type = 12
	Q5_K Type = 13
	Q6_K Type = 14
	BF16 Type = 30
)

// layouts holds the name of each format and its number of elements and bytes per block (type_traits in ggml.c, and
// the block structures in ggml-common.h).
var layouts = [...]struct {
	name         string
	elems, bytes int64
}{
	F32: {"F32", 1, 4}, F16: {"F16", 1, 2}, BF16: {"BF16", 1, 2}, 28: {"F64", 1, 8},
	24: {"I8", 1, 1}, 25: {"I16", 1, 2}, 26: {"I32", 1, 4}, 27: {"I64", 1, 8},
	Q4_0: {"Q4_0", 32, 18}, Q4_1: {"Q4_1", 32, 20}, Q5_0: {"Q5_0", 32, 22}, Q5_1: {"Q5_1", 32, 24}, Q8_0: {"Q8_0", 32, 34},
	10: {"Q2_K", 256, 84}, 11: {"Q3_K", 256, 110}, Q4_K: {"Q4_K", 256, 144}, Q5_K: {"Q5_K", 256, 176}, Q6_K: {"Q6_K", 256, 210},
}

func (t Type) layout() (name string, elems, bytes int64, ok bool) {
	if t >= Type(len(layouts)) {
		return "", 0, 0, false
	}
	l := layouts[t]
	return l.name, l.elems, l.bytes, l.name != ""
}

// String returns the format's name in llama.cpp.
func (t Type) String() string {
	if name, _, _, ok := t.layout(); ok {
		return name
	}
	return fmt.Sprintf("type %d", uint32(t))
}

// TensorInfo describes one tensor. Shape lists the outermost dimension first, like in
// safetensors; the file has the reverse order. Offset is relative to the beginning of the
// data. NewWriter ignores it.
type TensorInfo struct {
	Name   string
	Type   Type
	Shape  []int
	Offset int64
}

// maxDims is GGML_MAX_DIMS.
const maxDims = 4

// Bytes returns the size of the tensor's data. It returns an error if the type is unknown
// or the shape is invalid.
func (t TensorInfo) Bytes() (int64, error) {
	_, elems, bytes, ok := t.Type.layout()
	if !ok {
		return 0, fmt.Errorf("tensor %q: unknown %s", t.Name, t.Type)
	}
	if len(t.Shape) == 0 || len(t.Shape) > maxDims {
		return 0, fmt.Errorf("tensor %q: %d dimensions, want 1 to %d", t.Name, len(t.Shape), maxDims)
	}
	row := int64(t.Shape[len(t.Shape)-1])
	if row < 0 || row%elems != 0 {
		return 0, fmt.Errorf("tensor %q: rows of %d do not fill blocks of %d (%s)", t.Name, row, elems, t.Type)
	}
	n := row / elems * bytes
	for _, d := range t.Shape[:len(t.Shape)-1] {
		if d < 0 || d > 0 && n > math.MaxInt64/4/int64(d) {
			return 0, fmt.Errorf("tensor %q: impossible shape %v", t.Name, t.Shape)
		}
		n *= int64(d)
	}
	return n, nil
}
