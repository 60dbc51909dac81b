package weights

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
)

// maxHeaderBytes is the limit of the reference implementation
// (safetensors/src/tensor.rs, MAX_HEADER_SIZE).
const maxHeaderBytes = 100_000_000

const metadataKey = "__metadata__"

type headerTensor struct {
	DType   string   `json:"dtype"`
	Shape   []int    `json:"shape"`
	Offsets [2]int64 `json:"data_offsets"`
}

// parse checks a complete safetensors file in memory and returns its tensors in the
// order of their data, each as a slice of image. As in the reference implementation,
// the tensors must cover the data exactly: a hole could hide another file, and an
// overlap would let two tensors share memory.
func parse(image []byte) ([]entry, map[string]string, error) {
	if len(image) < 8 {
		return nil, nil, fmt.Errorf("file of %d bytes is too short for a header", len(image))
	}
	n := binary.LittleEndian.Uint64(image)
	if n > maxHeaderBytes {
		return nil, nil, fmt.Errorf("header of %d bytes is larger than %d: not a safetensors file", n, maxHeaderBytes)
	}
	if n > uint64(len(image)-8) {
		return nil, nil, fmt.Errorf("header of %d bytes does not fit in a file of %d: truncated", n, len(image))
	}
	tensors, metadata, err := decodeHeader(image[8 : 8+n])
	if err != nil {
		return nil, nil, fmt.Errorf("header: %w", err)
	}
	data := image[8+n:]

	slices.SortFunc(tensors, func(a, b namedTensor) int {
		return cmp.Or(slices.Compare(a.Offsets[:], b.Offsets[:]), cmp.Compare(a.name, b.name))
	})
	entries := make([]entry, 0, len(tensors))
	at := int64(0)
	for _, t := range tensors {
		info := TensorInfo{Name: t.name, DType: t.DType, Shape: t.Shape}
		size, err := info.Bytes()
		if err != nil {
			return nil, nil, err
		}
		begin, end := t.Offsets[0], t.Offsets[1]
		switch {
		case begin < 0 || end < begin || end > int64(len(data)):
			return nil, nil, fmt.Errorf("tensor %q: data offsets [%d, %d] lie outside the %d bytes of data: truncated",
				t.name, begin, end, len(data))
		case begin < at:
			return nil, nil, fmt.Errorf("tensor %q: data at %d overlaps the previous tensor, which ends at %d", t.name, begin, at)
		case begin > at:
			return nil, nil, fmt.Errorf("tensor %q: hole in the data from %d to %d", t.name, at, begin)
		case end-begin != size:
			return nil, nil, fmt.Errorf("tensor %q: %d bytes of data, but %s %v takes %d", t.name, end-begin, t.DType, t.Shape, size)
		}
		entries = append(entries, entry{info: info, data: data[begin:end:end]})
		at = end
	}
	if at != int64(len(data)) {
		return nil, nil, fmt.Errorf("%d bytes follow the last tensor", int64(len(data))-at)
	}
	return entries, metadata, nil
}

type namedTensor struct {
	name string
	headerTensor
}

// decodeHeader reads the JSON object token by token to detect duplicate keys, which
// encoding/json accepts silently.
func decodeHeader(raw []byte) ([]namedTensor, map[string]string, error) {
	dec := json.NewDecoder(bytes.NewReader(raw))
	tok, err := dec.Token()
	if err != nil {
		return nil, nil, err
	}
	if tok != json.Delim('{') {
		return nil, nil, errors.New("not a JSON object")
	}
	var tensors []namedTensor
	var metadata map[string]string
	seen := map[string]bool{}
	for dec.More() {
		tok, err := dec.Token()
		if err != nil {
			return nil, nil, err
		}
		name := tok.(string) // a key of an object is always a string
		if seen[name] {
			return nil, nil, fmt.Errorf("name %q occurs twice", name)
		}
		seen[name] = true
		if name == metadataKey {
			if err := dec.Decode(&metadata); err != nil {
				return nil, nil, fmt.Errorf("%s: %w", metadataKey, err)
			}
			continue
		}
		var t struct {
			DType   *string          `json:"dtype"`
			Shape   *[]int           `json:"shape"`
			Offsets *json.RawMessage `json:"data_offsets"`
		}
		if err := dec.Decode(&t); err != nil {
			return nil, nil, fmt.Errorf("tensor %q: %w", name, err)
		}
		if t.DType == nil || t.Shape == nil || t.Offsets == nil {
			return nil, nil, fmt.Errorf("tensor %q: dtype, shape or data_offsets is missing", name)
		}
		var off []int64 // not [2]int64: that would accept any length
		if err := json.Unmarshal(*t.Offsets, &off); err != nil || len(off) != 2 {
			return nil, nil, fmt.Errorf("tensor %q: data_offsets %.60s are not two numbers", name, *t.Offsets)
		}
		tensors = append(tensors, namedTensor{name, headerTensor{*t.DType, *t.Shape, [2]int64{off[0], off[1]}}})
	}
	if _, err := dec.Token(); err != nil { // the closing brace
		return nil, nil, err
	}
	if _, err := dec.Token(); err != io.EOF {
		return nil, nil, errors.New("unexpected data follows the JSON object")
	}
	return tensors, metadata, nil
}

// encodeHeader places the tensors in the given order. It returns the length field with
// the header, and the size of each tensor in bytes. The header is padded with spaces so
// that the data begins at a multiple of 8.
func encodeHeader(tensors []TensorInfo, metadata map[string]string) (head []byte, sizes []int64, err error) {
	var b bytes.Buffer
	b.WriteByte('{')
	put := func(key string, value any) {
		entry, _ := json.Marshal(map[string]any{key: value}) // strings and integers cannot fail
		if b.Len() > 1 {
			b.WriteByte(',')
		}
		b.Write(entry[1 : len(entry)-1])
	}
	if len(metadata) > 0 {
		put(metadataKey, metadata)
	}
	seen := map[string]bool{metadataKey: true}
	at := int64(0)
	for _, t := range tensors {
		if seen[t.Name] {
			return nil, nil, fmt.Errorf("tensor %q: duplicate or reserved name", t.Name)
		}
		seen[t.Name] = true
		size, err := t.Bytes()
		if err != nil {
			return nil, nil, err
		}
		if size > math.MaxInt64-at {
			return nil, nil, fmt.Errorf("tensor %q: the file would be too large", t.Name)
		}
		shape := t.Shape
		if shape == nil {
			shape = []int{} // a scalar is [], never null
		}
		put(t.Name, headerTensor{t.DType, shape, [2]int64{at, at + size}})
		sizes = append(sizes, size)
		at += size
	}
	b.WriteByte('}')
	for b.Len()%8 != 0 {
		b.WriteByte(' ')
	}
	if b.Len() > maxHeaderBytes {
		return nil, nil, fmt.Errorf("header of %d bytes is larger than %d", b.Len(), maxHeaderBytes)
	}
	head = binary.LittleEndian.AppendUint64(nil, uint64(b.Len()))
	return append(head, b.Bytes()...), sizes, nil
}
