package template

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/tunemesh/tunemesh/trainer/lm/tokenizer"
)

// Seam marks a place at which a text is divided before it is encoded. It consists of
// noncharacters (Unicode 23.7), which no template treats in a special way.
const Seam = "\uFDD0\uFDD1"

// ControlTokens returns the control tokens of a model, such as the end of a turn.
func ControlTokens(tok *tokenizer.Tokenizer) (out []string) {
	for _, t := range tok.AddedTokens() {
		if t.Special && len(t.Content) >= 3 {
			out = append(out, t.Content)
		}
	}
	return out
}

// Plain marks control tokens in a user's text, so that they are encoded as ordinary text.
// Otherwise a text could end its turn and speak as the assistant. Split removes the marks, so the
// text stays the same. found reports whether there were any.
func Plain(text string, control []string) (marked string, found bool) {
	text = strings.ReplaceAll(text, Seam, Seam[:3]+Seam+Seam[3:])
	for _, s := range control {
		if strings.Contains(text, s) {
			_, first := utf8.DecodeRuneInString(s)
			text = strings.ReplaceAll(text, s, s[:first]+Seam+s[first:])
			found = true
		}
	}
	return text, found
}

// Split divides the segments at the marks that Plain made.
func Split(segments []Segment) []Segment {
	if !slices.ContainsFunc(segments, func(s Segment) bool { return strings.Contains(s.Text, Seam) }) {
		return segments
	}
	var out []Segment
	for _, s := range segments {
		for text := range strings.SplitSeq(s.Text, Seam) {
			if text != "" {
				out = append(out, Segment{Text: text, Loss: s.Loss})
			}
		}
	}
	return out
}
