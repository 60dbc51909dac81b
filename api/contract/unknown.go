package contract

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
)

// unknownPath returns the full path of the first unknown field in a config, because
// encoding/json reports only its name. It returns name if it does not find the field.
func unknownPath(data []byte, name string) string {
	if path := unknownIn(data, reflect.TypeFor[Config]()); path != "" {
		return path
	}
	return name
}

// unknownField returns the error for an unknown setting, with the settings that it resembles.
func unknownField(path string) FieldError {
	message := "is not a config field"
	if near := Suggest(path); len(near) > 0 {
		message += "; did you mean " + strings.Join(near, " or ") + "?"
	}
	return FieldError{path, message}
}

func unknownIn(data []byte, t reflect.Type) string {
	var members map[string]json.RawMessage
	if t.Kind() != reflect.Struct || json.Unmarshal(data, &members) != nil {
		return ""
	}
	names := make([]string, 0, len(members))
	for name := range members {
		names = append(names, name)
	}
	slices.Sort(names)
	for _, name := range names {
		field, ok := t.FieldByNameFunc(func(goName string) bool {
			f, _ := t.FieldByName(goName)
			tag, _, _ := strings.Cut(f.Tag.Get("json"), ",")
			return strings.EqualFold(tag, name)
		})
		if !ok {
			return name
		}
		if path := unknownIn(members[name], field.Type); path != "" {
			return name + "." + path
		}
	}
	return ""
}
