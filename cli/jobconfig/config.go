package jobconfig

import (
	"bytes"
	"encoding/json"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/cli/app"
)

// settingType returns the type of a setting as in contract.Fields, or "" if it is
// unknown. It may then belong to a custom stage.
func settingType(path string) string {
	for _, f := range contract.Fields() {
		if f.Path == path {
			return f.Type
		}
	}
	return ""
}

// config is a job's config as a tree of JSON objects.
type config map[string]any

// parseConfig parses a config document. The name is for errors.
func parseConfig(data []byte, name string) (config, error) {
	var c config
	err := decode(data, &c, name, "config", `write the config as a JSON object: {"training": {"rank": 16}}`)
	if c == nil {
		c = config{}
	}
	return c, err
}

// decode reads the only JSON value in the file with this name.
func decode(data []byte, to any, name, what, hint string) error {
	d := json.NewDecoder(bytes.NewReader(data))
	d.UseNumber()
	d.DisallowUnknownFields()
	if err := d.Decode(to); err != nil {
		return app.Invalid(hint, "%s is not a valid %s: %s", app.Clip(name), what, jsonFault(data, err))
	}
	if _, more := d.Token(); more != io.EOF {
		return app.Invalid("", "%s contains more than one JSON value", app.Clip(name))
	}
	return nil
}

// set applies one KEY=VALUE to the config.
func (c config) set(assignment string) error {
	key, text, ok := strings.Cut(assignment, "=")
	key = strings.TrimSpace(key)
	if !ok || key == "" {
		return app.Invalid("write it as --set training.rank=16", "invalid --set %q: want KEY=VALUE", app.Clip(assignment))
	}
	path := strings.Split(key, ".")
	if slices.Contains(path, "") {
		return app.Invalid("write it as --set training.rank=16", "invalid --set key %q: a part of it is empty", app.Clip(key))
	}
	value, err := guess(key, text)
	if err != nil {
		return err
	}
	at := c
	for i, part := range path[:len(path)-1] {
		switch next := at[part].(type) {
		case nil:
			child := config{}
			at[part] = child
			at = child
		case config:
			at = next
		case map[string]any:
			at = next
		default:
			return app.Invalid("", "cannot set %s: %s is a value, not an object", app.Clip(key), app.Clip(strings.Join(path[:i+1], ".")))
		}
	}
	at[path[len(path)-1]] = value
	return nil
}

// guess converts a value to its type. A known text stays text, and a known list is
// split at commas. Other values are JSON, a bool, null or a number if they look like
// it, and text otherwise.
func guess(key, text string) (any, error) {
	trimmed := strings.TrimSpace(text)
	kind := settingType(key)
	if trimmed != "" && strings.ContainsRune(`[{"`, rune(trimmed[0])) && kind != "string" {
		d := json.NewDecoder(strings.NewReader(trimmed))
		d.UseNumber()
		var v any
		if err := d.Decode(&v); err != nil || d.More() {
			return nil, app.Invalid("quote it for your shell, such as --set 'export.gguf=[\"f16\"]'", "the value of %s is not valid JSON: %s",
				app.Clip(key), app.Clip(text))
		}
		return v, nil
	}
	switch {
	case kind == "list of strings":
		list := []any{}
		for part := range strings.SplitSeq(text, ",") {
			if part = strings.TrimSpace(part); part != "" {
				list = append(list, part)
			}
		}
		return list, nil
	case kind == "string":
		return text, nil
	case trimmed == "true" || trimmed == "false":
		return trimmed == "true", nil
	case trimmed == "null":
		return nil, nil
	}
	if json.Valid([]byte(trimmed)) { // only numbers are left
		return json.Number(trimmed), nil
	}
	if v, err := strconv.ParseFloat(trimmed, 64); err == nil &&
		strings.IndexFunc(trimmed, func(r rune) bool { return !strings.ContainsRune("+-.0123456789eE", r) }) < 0 {
		return v, nil // .5 and +3, which are not valid JSON
	}
	return text, nil
}

// document returns the config as JSON, or nil if it is empty.
func (c config) document() (json.RawMessage, error) {
	if len(c) == 0 {
		return nil, nil
	}
	return json.Marshal(c)
}

// jsonFault describes an error in a JSON document and its line.
func jsonFault(data []byte, err error) string {
	offset := int64(-1)
	text := err.Error()
	switch e := err.(type) {
	case *json.SyntaxError:
		offset = e.Offset
	case *json.UnmarshalTypeError:
		offset, text = e.Offset, "unexpected "+e.Value
		if e.Field != "" {
			text = e.Field + ": " + text
		}
	}
	if err == io.EOF {
		return "the file is empty"
	}
	if err == io.ErrUnexpectedEOF {
		return "the file is incomplete"
	}
	if offset < 0 || offset > int64(len(data)) {
		return strings.TrimPrefix(text, "json: ")
	}
	line := 1 + bytes.Count(data[:offset], []byte("\n"))
	return "line " + strconv.Itoa(line) + ": " + strings.TrimPrefix(text, "json: ")
}
