// Package secrets hides the passwords, keys and tokens in a job's config from those who read the job. It
// recognizes them by the names of their settings, and knows nothing about what the settings mean.
package secrets

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/api"
)

// hidden replaces secrets in the configs that the API returns. Agents get the real values.
const hidden = `"(hidden)"`

// secretWords are parts of the names of settings that contain a secret.
var secretWords = []string{"password", "passwd", "passphrase", "secret", "credential", "apikey", "accesskey", "privatekey", "authorization"}

// tokenizerTokens are names that end in token, but belong to a tokenizer.
var tokenizerTokens = []string{"bos", "eos", "pad", "unk", "sep", "cls", "mask", "image", "start", "end", "stop", "special"}

// isSecret reports whether a setting contains a secret, according to its name.
func isSecret(name string) bool {
	name = strings.NewReplacer("_", "", "-", "", ".", "").Replace(strings.ToLower(name))
	if before, ok := strings.CutSuffix(name, "token"); ok {
		return !slices.ContainsFunc(tokenizerTokens, func(t string) bool { return strings.HasSuffix(before, t) })
	}
	return slices.ContainsFunc(secretWords, func(word string) bool { return strings.Contains(name, word) })
}

// eachSecret calls change with the name and the JSON value of each secret in a config, and returns
// the config with the values that change returned. Only texts, lists and objects can be secrets:
// numbers such as packing_token are not.
func eachSecret(config json.RawMessage, change func(name string, value []byte) []byte) json.RawMessage {
	var out []byte
	done := 0 // config[:done] is in out
	name, isValue := "", false
	for i := 0; i < len(config); i++ {
		switch b := config[i]; {
		case b == ':':
			isValue = true
		case bytes.IndexByte([]byte(" \t\r\n"), b) >= 0:
		case isValue && isSecret(name) && (b == '"' || b == '{' || b == '['):
			end := endOfValue(config, i)
			out = append(append(out, config[done:i]...), change(name, config[i:end])...)
			done, i, isValue = end, end-1, false
		case b == '"':
			end := endOfString(config, i)
			if !isValue {
				_ = json.Unmarshal(config[i:end], &name)
			}
			i, isValue = end-1, false
		default:
			isValue = false
		}
	}
	if done == 0 {
		return config
	}
	return append(out, config[done:]...)
}

// endOfValue returns the index after the string, list or object that starts at i.
func endOfValue(text []byte, i int) int {
	for depth := 0; i < len(text); i++ {
		switch text[i] {
		case '"':
			i = endOfString(text, i) - 1
		case '{', '[':
			depth++
		case '}', ']':
			depth--
		}
		if depth == 0 {
			return i + 1
		}
	}
	return len(text)
}

// endOfString returns the index after the string that starts at i.
func endOfString(text []byte, i int) int {
	for i++; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case '"':
			return i + 1
		}
	}
	return len(text)
}

// Hide returns a config without the values of its secrets.
func Hide(config json.RawMessage) json.RawMessage {
	return eachSecret(config, func(_ string, value []byte) []byte {
		if string(value) == `""` {
			return value
		}
		return []byte(hidden)
	})
}

// HideInJob returns a job as people may see it.
func HideInJob(j api.Job) api.Job {
	j.Config = Hide(j.Config)
	if j.Pipeline != nil {
		p := *j.Pipeline
		p.Stages = slices.Clone(p.Stages)
		for i := range p.Stages {
			p.Stages[i].Config = Hide(p.Stages[i].Config)
		}
		j.Pipeline = &p
	}
	return j
}

// Faults reports secrets that were copied from a response of the API, where they are hidden.
func Faults(field string, config json.RawMessage) (faults []api.FieldError) {
	if !bytes.Contains(config, []byte(hidden)) {
		return nil
	}
	eachSecret(config, func(name string, value []byte) []byte {
		if string(value) == hidden {
			faults = append(faults,
				api.FieldError{Field: field + "." + name, Message: "is a secret that the server does not show: give its value again"})
		}
		return value
	})
	return faults
}
