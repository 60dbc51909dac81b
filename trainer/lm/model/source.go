package model

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"unsafe"

	"github.com/tunemesh/tunemesh/trainer/lm/kernel"
	stored "github.com/tunemesh/tunemesh/trainer/lm/weights"
)

// Source provides the tensors of a model. weights.File in trainer/lm/weights implements it
// for safetensors files.
type Source interface {
	// Names lists the names of all tensors.
	Names() []string
	// Tensor returns one tensor: its dtype as spelled in safetensors ("F32", "F16",
	// "BF16"), its shape, and its little-endian bytes. The model may keep the bytes, so
	// they must stay valid and unchanged as long as the model is in use.
	Tensor(name string) (dtype string, shape []int, data []byte, err error)
}

// weights holds one tensor as float32, as bfloat16 bits or quantized. Exactly one field is
// non-nil.
type weights struct {
	f32  []float32
	bf16 []uint16
	q    *kernel.Quantized
}

func (w weights) len() int {
	if w.q != nil {
		return w.q.Len()
	}
	return max(len(w.f32), len(w.bf16))
}

// float32s returns the values as float32. If the tensor is float32 already, the result is
// not a copy.
func (w weights) float32s() []float32 {
	if w.f32 != nil {
		return w.f32
	}
	if w.q != nil {
		return decodeRows(w.q)
	}
	out := make([]float32, len(w.bf16))
	for i, b := range w.bf16 {
		out[i] = math.Float32frombits(uint32(b) << 16)
	}
	return out
}

// readTensor reads one tensor and checks that it has the given shape. BF16 stays as it is,
// if possible without a copy. F16 becomes float32, because its mantissa does not fit in
// bfloat16.
func readTensor(src Source, spec TensorSpec) (weights, error) {
	dtype, shape, data, err := src.Tensor(spec.Name)
	if err != nil {
		return weights{}, fmt.Errorf("model: tensor %s: %w", spec.Name, err)
	}
	if !slices.Equal(shape, spec.Shape) {
		return weights{}, fmt.Errorf("model: tensor %s has shape %v, but config.json requires %v", spec.Name, shape, spec.Shape)
	}
	size, ok := map[string]int{"F32": 4, "F16": 2, "BF16": 2}[dtype]
	if !ok {
		return weights{}, fmt.Errorf("model: tensor %s has dtype %s; the native engine reads F32, F16 and BF16", spec.Name, dtype)
	}
	n := spec.Len()
	if len(data) != n*size {
		return weights{}, fmt.Errorf("model: tensor %s holds %d bytes, but %v of %s needs %d", spec.Name, len(data), shape, dtype, n*size)
	}
	if dtype == "BF16" {
		return weights{bf16: alias16(data)}, nil
	}
	out := make([]float32, n)
	return weights{f32: out}, stored.ToF32(out, dtype, data)
}

// alias16 returns the bytes as uint16, without a copy if alignment and byte order allow it.
func alias16(data []byte) []uint16 {
	n := len(data) / 2
	little := binary.NativeEndian.Uint16([]byte{1, 0}) == 1
	if p := unsafe.Pointer(unsafe.SliceData(data)); little && uintptr(p)%2 == 0 {
		return unsafe.Slice((*uint16)(p), n)
	}
	out := make([]uint16, n)
	for i := range out {
		out[i] = binary.LittleEndian.Uint16(data[2*i:])
	}
	return out
}
