package contract

import (
	"encoding/json"
	"strings"
)

// given is the set of fields that a config document sets, by path. It tells an
// explicit zero from a missing field. Paths are in lower case, because
// encoding/json ignores the case of names.
type given map[string]bool

func (g given) has(path string) bool { return g[path] }

// Given reports whether the config document sets a field, such as training.rank.
func (c Config) Given(path string) bool { return c.given.has(path) }

// givenIn collects the fields of a config and of its sections. No setting lies deeper.
func givenIn(data []byte) given {
	g := given{}
	g.walk("", data)
	return g
}

func (g given) walk(prefix string, data []byte) {
	var members map[string]json.RawMessage
	if json.Unmarshal(data, &members) != nil {
		return
	}
	for name, value := range members {
		path := prefix + strings.ToLower(name)
		switch {
		case string(value) == "null": // same as a missing field
		case len(value) > 0 && value[0] == '{':
			if prefix == "" {
				g.walk(path+".", value)
			}
		default:
			g[path] = true
		}
	}
}

// def sets a field to its default unless the document sets it.
func def[T comparable](g given, path string, field *T, value T) {
	var zero T
	if *field == zero && !g.has(path) {
		*field = value
	}
}

// text is def for strings, where an empty one also means the default.
func text(field *string, value string) {
	if *field == "" {
		*field = value
	}
}
