package weights

import (
	"bytes"
	"fmt"
	"slices"
)

// Equal reports whether two tensors have the same shape and the same values. Their dtypes can
// differ.
func (f *File) Equal(a, b string) (bool, error) {
	kindA, shapeA, dataA, err := f.Tensor(a)
	if err != nil {
		return false, err
	}
	kindB, shapeB, dataB, err := f.Tensor(b)
	if err != nil {
		return false, err
	}
	if !slices.Equal(shapeA, shapeB) {
		return false, nil
	}
	if kindA == kindB {
		return bytes.Equal(dataA, dataB), nil
	}
	n := Elements(shapeA)
	if n == 0 {
		return true, nil
	}
	const most = 1 << 16
	x, y := make([]float32, min(n, most)), make([]float32, min(n, most))
	sizeA, sizeB := len(dataA)/n, len(dataB)/n
	for i := 0; i < n; i += most {
		k := min(most, n-i)
		if err := ToF32(x[:k], kindA, dataA[i*sizeA:(i+k)*sizeA]); err != nil {
			return false, fmt.Errorf("weights: tensor %q: %w", a, err)
		}
		if err := ToF32(y[:k], kindB, dataB[i*sizeB:(i+k)*sizeB]); err != nil {
			return false, fmt.Errorf("weights: tensor %q: %w", b, err)
		}
		if !slices.Equal(x[:k], y[:k]) {
			return false, nil
		}
	}
	return true, nil
}
