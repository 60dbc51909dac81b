package kernel

import "math"

// This file rounds the left operands of terms with Round to bfloat16. With AVX512_BF16,
// one instruction computes two products. On other processors, the float32 loops compute
// the same with the rounded values, but slower. The bits are the same, because the
// product of two bfloat16 values is exact in float32 and the sums have the same order.
// Results may differ only below 1.2e-38, where VDPBF16PS returns zero.

// RoundBF16 rounds to the nearest bfloat16, ties to even, like the instruction
// VCVTNE2PS2BF16. Denormal values become zero, and NaN stays NaN.
func RoundBF16(v float32) float32 {
	return fromBF16(roundBF16(v))
}

func roundBF16(v float32) uint16 {
	b := math.Float32bits(v)
	switch {
	case v != v:
		return uint16(b>>16) | 1<<6
	case b&0x7f800000 == 0:
		return uint16(b>>16) & 0x8000
	}
	return uint16((b + 0x7fff + b>>16&1) >> 16)
}

// rounded is a rounded left operand. Its elements are pairs or, on processors without
// AVX512_BF16, single values.
type rounded struct {
	of     Matrix
	stride int // distance between rows, in elements
	at     int // offset in Engine.rounds
}

// roundTerms returns the products with rounded left operands for all terms with Round. It
// rounds an operand only once if several products share it. The result is valid until the
// next call.
func (e *Engine) roundTerms(products []Product) []Product {
	var list []rounded
	size := 0
	find := func(a Matrix) rounded {
		for _, r := range list {
			if &r.of.f32[0] == &a.f32[0] && r.of.rows == a.rows && r.of.cols == a.cols && r.of.rs == a.rs {
				return r
			}
		}
		r := rounded{of: a, at: size, stride: a.cols}
		if e.tile.paired != nil {
			r.stride = (a.cols + 1) / 2
		}
		if r.stride%256 == 0 {
			r.stride += 16 // rows that are a multiple of 4 KiB apart evict each other from the cache
		}
		size += a.rows * r.stride
		list = append(list, r)
		return r
	}
	out := make([]Product, len(products))
	var terms []*Term
	for i, p := range products {
		out[i] = p
		out[i].Terms = append([]Term(nil), p.Terms...)
		for j := range out[i].Terms {
			if t := &out[i].Terms[j]; t.Round && t.A.rows*t.A.cols > 0 {
				terms = append(terms, t)
				find(t.A)
			}
		}
	}
	buf := grow(&e.rounds, size)
	for _, t := range terms {
		r := find(t.A)
		t.A = Matrix{f32: buf[r.at:], rows: t.A.rows, cols: t.A.cols, rs: r.stride, cs: 1}
		t.paired = e.tile.paired != nil
	}
	for _, r := range list {
		e.Rows(r.of.rows, r.of.cols, func(r0, r1 int) {
			for i := r0; i < r1; i++ {
				from, to := r.of.f32[i*r.of.rs:][:r.of.cols], buf[r.at+i*r.stride:][:r.stride]
				if e.tile.paired != nil {
					e.tile.roundPairs(to, from)
					continue
				}
				for k, v := range from {
					to[k] = RoundBF16(v)
				}
			}
		})
	}
	return out
}

// pair returns two neighbors along k in 32 bits, the first one in the upper half. The
// type float32 is only a container.
func pair(first, second uint16) float32 {
	return math.Float32frombits(uint32(first)<<16 | uint32(second))
}

// pairsOf rounds values to pairs. If the number of values is odd, the last pair ends with zero.
func pairsOf(dst, src []float32) {
	for i := range (len(src) + 1) / 2 {
		second := uint16(0)
		if 2*i+1 < len(src) {
			second = roundBF16(src[2*i+1])
		}
		dst[i] = pair(roundBF16(src[2*i]), second)
	}
}

// packPairs does the work of packPanel for a bfloat16 matrix: two rows become one row of
// pairs. It pads with zeros after nw and after an odd last row.
func packPairs(dst []float32, w int, src []uint16, rs, cs, kc, nw int) {
	for k := 0; k < kc; k += 2 {
		row := dst[k/2*w : (k/2+1)*w]
		clear(row[nw:])
		for j := range nw {
			at, second := k*rs+j*cs, uint16(0)
			if k+1 < kc {
				second = src[at+rs]
			}
			row[j] = pair(src[at], second)
		}
	}
}
