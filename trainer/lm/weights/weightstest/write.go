// Package weightstest writes safetensors files for tests.
package weightstest

import "github.com/tunemesh/tunemesh/trainer/lm/weights"

// Tensor is a tensor with its data, little-endian and row-major.
type Tensor struct {
	weights.TensorInfo
	Data []byte
}

// WriteFile writes a file from tensors in memory.
func WriteFile(path string, tensors []Tensor, metadata map[string]string) error {
	var infos []weights.TensorInfo
	for _, t := range tensors {
		infos = append(infos, t.TensorInfo)
	}
	w, err := weights.NewWriter(path, infos, metadata)
	if err != nil {
		return err
	}
	for _, t := range tensors {
		_, _ = w.Write(t.Data) // Close returns the error
	}
	return w.Close()
}
