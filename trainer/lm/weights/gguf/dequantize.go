package gguf

import (
	"encoding/binary"
	"fmt"

	"github.com/tunemesh/tunemesh/trainer/lm/weights"
)

// Dequantize decodes src, whole blocks of format t, into dst, which must have the matching
// length. The results equal those of dequantize_row_* in ggml-quants.c bit for bit: it computes
// the same products and sums in float32, in the same order and without fusing them.
func Dequantize(dst []float32, t Type, src []byte) error {
	name, elems, size, ok := t.layout()
	if !ok {
		return fmt.Errorf("gguf: unknown %s", t)
	}
	if int64(len(dst))%elems != 0 || int64(len(dst))/elems*size != int64(len(src)) {
		return fmt.Errorf("gguf: %d bytes of %s are not %d values", len(src), name, len(dst))
	}
	switch t {
	case F32, F16, BF16:
		return weights.ToF32(dst, name, src)
	}
	decode := blockDecoders[t]
	if decode == nil {
		return fmt.Errorf("gguf: cannot decode %s: want F32, F16, BF16, Q8_0, Q4_0, Q4_1, Q5_0, Q5_1, Q4_K, Q5_K or Q6_K", name)
	}
	for ; len(dst) > 0; dst, src = dst[elems:], src[size:] {
		decode(dst[:elems], src[:size])
	}
	return nil
}

// Decodes reports whether Dequantize supports the format.
func (t Type) Decodes() bool { return t == F32 || t == F16 || t == BF16 || blockDecoders[t] != nil }

// Quantized reports whether the format has blocks of values with a common scale. Most of their
// values have no exact 16-bit representation.
func (t Type) Quantized() bool { _, elems, _, _ := t.layout(); return elems > 1 }

var blockDecoders = map[Type]func(dst []float32, b []byte){
	Q4_0: decodeQ4_0, Q4_1: decodeQ4_1, Q5_0: decodeQ5_0, Q5_1: decodeQ5_1, Q8_0: decodeQ8_0,
	Q4_K: decodeQ4_K, Q5_K: decodeQ5_K, Q6_K: decodeQ6_K,
}

// half reads a float16 scale.
func half(b []byte) float32 { return weights.F16ToF32(binary.LittleEndian.Uint16(b)) }

// A block of the simple formats has 32 values. In the 16 bytes of nibbles, the low
// nibbles are the values 0 to 15 and the high nibbles the values 16 to 31. Layouts:
// ggml-common.h, block_q4_0 and the following ones.

// decodeQ4_0: scale d, nibbles. Values: d*(q-8).
func decodeQ4_0(dst []float32, b []byte) {
	d := half(b)
	for i, q := range b[2:18] {
		dst[i] = float32(int(q&15)-8) * d
		dst[i+16] = float32(int(q>>4)-8) * d
	}
}

// decodeQ4_1: scale d, minimum m, nibbles. Values: d*q + m.
func decodeQ4_1(dst []float32, b []byte) {
	d, m := half(b), half(b[2:])
	for i, q := range b[4:20] {
		// The conversion to float32 prevents the compiler from fusing product and sum.
		dst[i] = float32(float32(q&15)*d) + m
		dst[i+16] = float32(float32(q>>4)*d) + m
	}
}

// decodeQ5_0: scale d, the fifth bits of all values, nibbles. Values: d*(q-16).
func decodeQ5_0(dst []float32, b []byte) {
	d, high := half(b), binary.LittleEndian.Uint32(b[2:])
	for i, q := range b[6:22] {
		dst[i] = float32(int(uint32(q&15)|high>>i&1<<4)-16) * d
		dst[i+16] = float32(int(uint32(q>>4)|high>>(i+16)&1<<4)-16) * d
	}
}

// decodeQ5_1: scale d, minimum m, the fifth bits of all values, nibbles. Values: d*q + m.
func decodeQ5_1(dst []float32, b []byte) {
	d, m, high := half(b), half(b[2:]), binary.LittleEndian.Uint32(b[4:])
	for i, q := range b[8:24] {
		dst[i] = float32(float32(uint32(q&15)|high>>i&1<<4)*d) + m
		dst[i+16] = float32(float32(uint32(q>>4)|high>>(i+16)&1<<4)*d) + m
	}
}

// decodeQ8_0: scale d, signed bytes. Values: d*q.
func decodeQ8_0(dst []float32, b []byte) {
	d := half(b)
	for i, q := range b[2:34] {
		dst[i] = float32(int8(q)) * d
	}
}
