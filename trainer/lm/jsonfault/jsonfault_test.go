package jsonfault_test

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/trainer/lm/jsonfault"
)

type example struct {
	Size  int `json:"size"`
	Inner struct {
		Rate  *float64       `json:"rate"`
		On    bool           `json:"on"`
		Names []string       `json:"names"`
		Map   map[string]int `json:"map"`
	} `json:"inner"`
}

// The message names the line, the key, the value found and the value wanted, but no Go type.
func TestErrorsNameTheLineAndKeyOfTheFile(t *testing.T) {
	for text, want := range map[string]string{
		"{\n\"size\": \"192\"}":    "line 2: size is a string, want an integer",
		`{"size": 1.5}`:            "size is a number, want an integer",
		`{"inner":{"rate":[1]}}`:   "inner.rate is a list, want a number",
		`{"inner":{"on":{}}}`:      "inner.on is an object, want true or false",
		`{"inner":{"names":true}}`: "inner.names is true or false, want a list",
		`{"inner":{"names":[1]}}`:  "inner.names is a number, want a string",
		`{"inner":{"map":1}}`:      "inner.map is a number, want an object",
		`[]`:                       "the value is a list, want an object",
		"{\n\n\"size\": 1,}":       "line 3: invalid JSON",
		`{"size":`:                 "line 1: invalid JSON (unexpected end of JSON input)",
		" \n":                      "the file is empty",
	} {
		var into example
		err := jsonfault.Explain([]byte(text), json.Unmarshal([]byte(text), &into))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "Go ") {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
	if err := jsonfault.Explain(nil, json.Unmarshal([]byte(`{"size":[]}`), &example{})); err == nil ||
		!strings.HasPrefix(err.Error(), "size is a list") {
		t.Errorf("with nil data: %v", err)
	}
	other := errors.New("another")
	if err := jsonfault.Explain([]byte("{}"), other); err != other {
		t.Errorf("%v", err)
	}
	if err := jsonfault.Explain(nil, nil); err != nil {
		t.Errorf("%v", err)
	}
	text := []byte(`{"size": "192"}`)
	var kind *json.UnmarshalTypeError
	if err := jsonfault.Explain(text, json.Unmarshal(text, &example{})); !errors.As(err, &kind) {
		t.Errorf("%v has lost its cause", err)
	}
}
