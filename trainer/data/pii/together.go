package pii

import (
	"cmp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Together finds the personal data in texts that belong together, such as a question and its
// answer. A value found in one of them is also found in the others, even where its surroundings
// hide its format. It leaves out the values for which keep returns true. With redact, it replaces
// the values in the texts by placeholders.
func Together(texts []*string, redact bool, keep func(value string) bool) (counts Counts) {
	var space [8]Match
	values := map[string]Kind(nil)
	for _, text := range texts {
		for _, m := range Find(space[:0], *text) {
			value := (*text)[m.Start:m.End]
			if keep != nil && keep(value) {
				continue
			}
			if values == nil {
				values = map[string]Kind{}
			}
			values[value] = m.Kind
			if m.Kind != Email { // the answer can repeat a number without its spaces
				values[digitsOf(value)] = m.Kind
			}
		}
	}
	if values == nil {
		return counts
	}
	for _, text := range texts {
		var found []Match
		for value, kind := range values {
			found = appendAll(found, *text, value, kind)
		}
		redacted := replace(*text, apart(found), &counts)
		if redact {
			*text = redacted
		}
	}
	return counts
}

// Repeats reports whether a text has a value that Find found elsewhere, also in another form: an address in
// other case, or a number with other separators or without its country code.
func Repeats(text, value string) bool {
	if strings.Contains(value, "@") {
		return strings.Contains(strings.ToLower(text), strings.ToLower(value))
	}
	const enough = 8 // digits that no two numbers have in common by chance
	digits := digitsOf(value)
	return strings.Contains(digitsOf(text), digits[max(0, len(digits)-enough):])
}

func digitsOf(number string) string {
	return strings.Map(func(r rune) rune {
		if r < '0' || r > '9' {
			return -1
		}
		return r
	}, number)
}

// appendAll appends the places where value stands on its own in text.
func appendAll(found []Match, text, value string, kind Kind) []Match {
	for from := 0; ; {
		i := strings.Index(text[from:], value)
		if i < 0 {
			return found
		}
		start := from + i
		from = start + len(value)
		before, _ := utf8.DecodeLastRuneInString(text[:start])
		after, _ := utf8.DecodeRuneInString(text[from:])
		if !joined(before, value[0]) && !joined(after, value[len(value)-1]) {
			found = append(found, Match{kind, start, from})
		}
	}
}

// joined reports whether a neighboring character continues the value that ends with edge: a
// digit continues a number, a Latin letter or a digit an address.
func joined(r rune, edge byte) bool {
	return unicode.IsDigit(r) || isLetter(edge) && european(r)
}

// apart sorts the matches and drops those that overlap an earlier or longer one.
func apart(found []Match) []Match {
	slices.SortFunc(found, func(a, b Match) int { return cmp.Or(cmp.Compare(a.Start, b.Start), cmp.Compare(b.End, a.End)) })
	out, end := found[:0], 0
	for _, m := range found {
		if m.Start >= end {
			out = append(out, m)
			end = m.End
		}
	}
	return out
}
