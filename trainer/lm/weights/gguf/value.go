package gguf

import (
	"encoding/binary"
	"fmt"
	"reflect"
	"slices"
)

// KV is one entry of the metadata. The type of Value is uint8, int8, uint16, int16,
// uint32, int32, uint64, int64, float32, float64, bool or string, or a slice of one of
// them.
type KV struct {
	Key   string
	Value any
}

// Types of metadata values (gguf_metadata_value_type) that need code of their own.
const (
	kindBool   uint32 = 7
	kindString uint32 = 8
	kindArray  uint32 = 9
)

// kinds holds the Go types of single values, at the index of their type in a file.
var kinds = []reflect.Type{
	reflect.TypeFor[uint8](), reflect.TypeFor[int8](), reflect.TypeFor[uint16](), reflect.TypeFor[int16](),
	reflect.TypeFor[uint32](), reflect.TypeFor[int32](), reflect.TypeFor[float32](),
	kindBool: reflect.TypeFor[bool](), kindString: reflect.TypeFor[string](), kindArray: nil,
	reflect.TypeFor[uint64](), reflect.TypeFor[int64](), reflect.TypeFor[float64](),
}

// kindSize returns the minimum size of a value in bytes. For a string, that is the size
// of its length field.
func kindSize(kind uint32) (int64, bool) {
	switch {
	case kind == kindString:
		return 8, true
	case kind == kindArray || kind >= uint32(len(kinds)):
		return 0, false
	}
	return int64(kinds[kind].Size()), true
}

func appendString(b []byte, s string) []byte {
	return append(binary.LittleEndian.AppendUint64(b, uint64(len(s))), s...)
}

// appendValue appends the kind and the value.
func appendValue(b []byte, value any) ([]byte, error) {
	le, t := binary.LittleEndian, reflect.TypeOf(value)
	array := t != nil && t.Kind() == reflect.Slice
	if array {
		b, t = le.AppendUint32(b, kindArray), t.Elem()
	}
	kind := slices.Index(kinds, t)
	if kind < 0 || t == nil {
		return nil, fmt.Errorf("a value of type %T cannot be written", value)
	}
	if b = le.AppendUint32(b, uint32(kind)); array {
		b = le.AppendUint64(b, uint64(reflect.ValueOf(value).Len()))
	}
	switch v := value.(type) {
	case string:
		return appendString(b, v), nil
	case []string:
		for _, s := range v {
			b = appendString(b, s)
		}
		return b, nil
	}
	return binary.Append(b, le, value)
}
