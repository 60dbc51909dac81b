package gguf

import (
	"encoding/binary"
	"fmt"

	"github.com/tunemesh/tunemesh/trainer/lm/weights"
)

const (
	version      = 3
	alignment    = 32 // default of general.alignment
	alignmentKey = "general.alignment"
	maxKeyBytes  = 1<<16 - 1
	// maxNameBytes is the maximum length of a tensor name in llama.cpp (GGML_MAX_NAME - 1).
	maxNameBytes = 63
)

// NewWriter creates a temporary file next to path and writes everything except the data, which must follow in the
// order of tensors.
func NewWriter(path string, metadata []KV, tensors []TensorInfo) (*weights.Writer, error) {
	head, sizes, err := encodeHead(metadata, tensors)
	if err != nil {
		return nil, fmt.Errorf("gguf: write %s: %w", path, err)
	}
	infos := make([]weights.TensorInfo, len(tensors))
	for i, t := range tensors {
		infos[i].Name = t.Name
	}
	return weights.NewStream(path, head, infos, sizes, alignment)
}

func encodeHead(metadata []KV, tensors []TensorInfo) (head []byte, sizes []int64, err error) {
	le := binary.LittleEndian
	b := []byte("GGUF")
	b = le.AppendUint32(b, version)
	b = le.AppendUint64(b, uint64(len(tensors)))
	b = le.AppendUint64(b, uint64(len(metadata)))
	keys := map[string]bool{alignmentKey: true}
	for _, kv := range metadata {
		if kv.Key == "" || len(kv.Key) > maxKeyBytes || keys[kv.Key] {
			return nil, nil, fmt.Errorf("invalid key %q: empty, too long or a duplicate", kv.Key)
		}
		keys[kv.Key] = true
		if b, err = appendValue(appendString(b, kv.Key), kv.Value); err != nil {
			return nil, nil, fmt.Errorf("key %q: %w", kv.Key, err)
		}
	}
	names := map[string]bool{}
	at := int64(0)
	for _, t := range tensors {
		if t.Name == "" || len(t.Name) > maxNameBytes || names[t.Name] {
			return nil, nil, fmt.Errorf("invalid tensor name %q: empty, longer than %d bytes or a duplicate", t.Name, maxNameBytes)
		}
		names[t.Name] = true
		size, err := t.Bytes()
		if err != nil {
			return nil, nil, err
		}
		b = appendString(b, t.Name)
		b = le.AppendUint32(b, uint32(len(t.Shape)))
		for i := len(t.Shape) - 1; i >= 0; i-- {
			b = le.AppendUint64(b, uint64(t.Shape[i]))
		}
		b = le.AppendUint32(b, uint32(t.Type))
		b = le.AppendUint64(b, uint64(at))
		sizes = append(sizes, size)
		at += align(size)
	}
	return append(b, make([]byte, align(int64(len(b)))-int64(len(b)))...), sizes, nil
}

func align(n int64) int64 { return (n + alignment - 1) / alignment * alignment }
