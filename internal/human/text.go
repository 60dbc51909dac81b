package human

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

// List joins at most most items with commas and counts the rest: "a, b and 3 more".
func List(items []string, most int) string {
	if more := len(items) - most; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(items[:most], ", "), more)
	}
	return strings.Join(items, ", ")
}

// Clip shortens a text to at most n bytes, including the "…" that marks the cut. It splits no character.
func Clip(text string, n int) string {
	if len(text) <= n {
		return text
	}
	n = max(0, n-len("…"))
	for n > 0 && !utf8.RuneStart(text[n]) {
		n--
	}
	return text[:n] + "…"
}
