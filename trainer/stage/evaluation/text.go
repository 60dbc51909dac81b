package evaluation

import (
	"strings"
	"unicode"
)

// Normalize prepares an answer for comparison: lower case, no punctuation, single spaces. This is
// like SQuAD's evaluate-v2.0.py, except that it keeps English articles.
func Normalize(text string) string {
	text = strings.Map(func(r rune) rune {
		if unicode.IsPunct(r) || unicode.IsSymbol(r) {
			return -1
		}
		return r
	}, strings.ToLower(text))
	return strings.Join(strings.Fields(text), " ")
}

// ExactMatch reports whether two answers are equal after Normalize.
func ExactMatch(answer, want string) bool { return Normalize(answer) == Normalize(want) }

// TokenF1 returns the F1 score over the words of two answers, ignoring their order (SQuAD). Two
// empty answers have a score of 1.
func TokenF1(answer, want string) float64 {
	got, ref := strings.Fields(Normalize(answer)), strings.Fields(Normalize(want))
	if len(got) == 0 && len(ref) == 0 {
		return 1
	}
	return gramF1(got, ref, 1)
}
