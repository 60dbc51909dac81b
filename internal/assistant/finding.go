package assistant

import (
	"maps"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/api"
)

// Plain words findings in a few sentences: the first one, with what to do, and a word on the others.
func Plain(findings []api.AdviceFinding) string {
	if len(findings) == 0 {
		return ""
	}
	text := Sentence(findings[0].Message)
	if fix := findings[0].Fix; fix != "" {
		text += " " + Sentence(fix)
	}
	return text
}

// Sentence begins a text with a capital letter and ends it with a full stop. Names of settings, commands
// and models stay as they are.
func Sentence(text string) string {
	text = strings.TrimSpace(text)
	if text == "" {
		return ""
	}
	first, rest := text[:1], text[1:]
	if word, _, _ := strings.Cut(text, " "); strings.ToLower(word) == word &&
		!strings.ContainsAny(word, "._=/") && !strings.HasPrefix(word, "tunemesh") {
		first = strings.ToUpper(first)
	}
	if !strings.ContainsAny(text[len(text)-1:], ".!?") {
		rest += "."
	}
	return first + rest
}

// few returns at most five items of a list.
func few[T any](list []T) []T { return list[:min(len(list), 5)] }

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
