// Package jsonfault turns errors of encoding/json into messages for the person who
// wrote or downloaded the file: with the line, the key and the expected kind of value
// instead of Go types. Callers add the file's name.
package jsonfault

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
)

// Explain rewrites an error that encoding/json returned for data. It returns nil and
// other errors unchanged. If data is only a part of the file, pass nil, and the message
// has no line number.
func Explain(data []byte, err error) error {
	var syntax *json.SyntaxError
	var kind *json.UnmarshalTypeError
	switch {
	case err == nil:
		return nil
	case data != nil && len(bytes.TrimSpace(data)) == 0:
		return errors.New("the file is empty: fetch it again")
	case errors.As(err, &syntax):
		return fmt.Errorf("%sinvalid JSON (%w): correct the file or fetch it again", at(data, syntax.Offset), err)
	case errors.As(err, &kind):
		what, _, _ := strings.Cut(kind.Value, " ")
		key := kind.Field
		if key == "" {
			key = "the value"
		}
		return &typeFault{fmt.Sprintf("%s%s is %s, want %s: correct the file or fetch it again",
			at(data, kind.Offset), key, found(what), wanted(kind.Type)), err}
	}
	return err
}

// typeFault replaces the text of an encoding/json error but still wraps it.
type typeFault struct {
	text string
	err  error
}

func (f *typeFault) Error() string { return f.text }
func (f *typeFault) Unwrap() error { return f.err }

// at returns the prefix "line N: " for an offset in data, or "" if data is nil.
func at(data []byte, offset int64) string {
	if data == nil {
		return ""
	}
	return fmt.Sprintf("line %d: ", 1+bytes.Count(data[:max(0, min(offset, int64(len(data))))], []byte("\n")))
}

// found describes the kind of value that encoding/json found.
func found(value string) string {
	switch value {
	case "bool":
		return "true or false"
	case "array":
		return "a list"
	case "object":
		return "an object"
	}
	return "a " + value
}

// wanted describes the kind of JSON value that decodes into t.
func wanted(t reflect.Type) string {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	switch t.Kind() {
	case reflect.Bool:
		return "true or false"
	case reflect.String:
		return "a string"
	case reflect.Float32, reflect.Float64:
		return "a number"
	case reflect.Slice, reflect.Array:
		return "a list"
	case reflect.Map, reflect.Struct:
		return "an object"
	}
	return "an integer in range"
}
