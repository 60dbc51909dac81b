package weights

import "fmt"

// Number formats that can be converted to float32, as spelled in safetensors. Tensors
// of other formats (I64, U8, BOOL, F8_E4M3, ...) are read and written as plain bytes.
const (
	F32  = "F32"
	F16  = "F16"
	BF16 = "BF16"
)

// dtypeBits returns the width of one element in bits for every dtype of safetensors.
// Formats below 8 bits are packed, and a tensor must fill whole bytes.
func dtypeBits(dtype string) (int, bool) {
	switch dtype {
	case "F4":
		return 4, true
	case "F6_E2M3", "F6_E3M2":
		return 6, true
	case "BOOL", "U8", "I8", "F8_E5M2", "F8_E4M3", "F8_E8M0", "F8_E4M3FNUZ", "F8_E5M2FNUZ":
		return 8, true
	case "I16", "U16", F16, BF16:
		return 16, true
	case "I32", "U32", F32:
		return 32, true
	case "I64", "U64", "F64", "C64":
		return 64, true
	}
	return 0, false
}

// TensorInfo describes one tensor. The shape lists the outermost dimension first
// (row-major); a scalar has an empty shape.
type TensorInfo struct {
	Name  string
	DType string
	Shape []int
}

// Bytes returns the size of the tensor's data. It returns an error if the dtype is
// unknown, a dimension is negative, the size overflows, or the data does not fill whole
// bytes.
func (t TensorInfo) Bytes() (int64, error) {
	bits, ok := dtypeBits(t.DType)
	if !ok {
		return 0, fmt.Errorf("tensor %q: unknown dtype %q", t.Name, t.DType)
	}
	n := int64(1)
	const limit = int64(1) << 56 // so that multiplying by the bits cannot overflow
	for _, d := range t.Shape {
		if d < 0 {
			return 0, fmt.Errorf("tensor %q: negative dimension in shape %v", t.Name, t.Shape)
		}
		if d > 0 && n > limit/int64(d) {
			return 0, fmt.Errorf("tensor %q: shape %v overflows", t.Name, t.Shape)
		}
		n *= int64(d)
	}
	if n*int64(bits)%8 != 0 {
		return 0, fmt.Errorf("tensor %q: shape %v of %s does not fill whole bytes", t.Name, t.Shape, t.DType)
	}
	return n * int64(bits) / 8, nil
}

// Elements returns the number of values in a tensor of this shape, which must have passed Bytes.
func Elements(shape []int) int {
	n := 1
	for _, d := range shape {
		n *= d
	}
	return n
}

// Width returns the bytes per value of F32, F16 or BF16.
func Width(dtype string) int {
	bits, _ := dtypeBits(dtype)
	return bits / 8
}

// TorchNames maps F32, F16 and BF16 to their names in config.json.
var TorchNames = map[string]string{F32: "float32", F16: "float16", BF16: "bfloat16"}
