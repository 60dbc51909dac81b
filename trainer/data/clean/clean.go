package clean

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"hash"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// Line returns text in Unicode form NFC (UAX #15) without control characters and
// invisible characters. Each run of white space becomes one space; leading and
// trailing space is removed.
func Line(text string) string {
	if isCleanLine(text) {
		return text
	}
	// NFC comes last: dropping a character can put a combining mark next to a letter that it
	// combines with.
	return norm.NFC.String(collapse(text))
}

// isCleanLine is a fast check for ASCII text that needs no cleaning, as most cells.
func isCleanLine(text string) bool {
	space := true
	for i := 0; i < len(text); i++ {
		c := text[i]
		if c < ' ' || c >= 0x7F || c == ' ' && space {
			return false
		}
		space = c == ' '
	}
	return !space || text == ""
}

func collapse(text string) string {
	b := make([]byte, 0, len(text))
	space := false // pending until the next visible character
	for _, r := range text {
		switch {
		case unicode.IsSpace(r):
			space = true
		case invisible(r):
		default:
			if space && len(b) > 0 {
				b = append(b, ' ')
			}
			space = false
			b = utf8.AppendRune(b, r)
		}
	}
	return string(b)
}

// invisible reports whether r is a control character or an invisible one that would
// make equal texts differ. Joiners are kept, because emoji and many scripts need them.
func invisible(r rune) bool {
	return unicode.IsControl(r) || r == '\uFEFF' || r == '\u200B' || r == '\u00AD' || r == '\u2060'
}

// Blank reports whether text has no visible character.
func Blank(text string) bool {
	return strings.IndexFunc(text, func(r rune) bool { return !unicode.IsSpace(r) && !invisible(r) }) < 0
}

// Garbled reports whether a text seems to be UTF-8 that was read as Latin-1 or Windows-1252 and saved
// as UTF-8 again: "Ã¤" instead of "ä", "â€™" instead of "’".
func Garbled(text string) bool {
	if strings.Contains(text, "â€") || strings.Contains(text, "ðŸ") {
		return true
	}
	for {
		_, rest, found := strings.Cut(text, "Ã")
		if !found {
			return false
		}
		// In Portuguese, closing quotes and a no-break space can follow this letter.
		r, _ := utf8.DecodeRuneInString(rest)
		if r >= 0x80 && r < 0xC0 && r != '»' && r != '\u00A0' || strings.ContainsRune("€‚ƒ„†‡ˆ‰Š‹ŒŽ•˜™š›œžŸ", r) {
			return true
		}
		text = rest
	}
}

// Fold returns the form in which texts are compared: Line in lower case.
func Fold(text string) string { return strings.ToLower(Line(text)) }

// Gist returns only the letters and digits of a text, in lower case. Texts with the same gist differ in
// case, spacing or punctuation. A text without letters and digits is its own gist.
func Gist(text string) string {
	gist := make([]byte, 0, len(text))
	for i := range len(text) {
		switch c := text[i]; {
		case c >= utf8.RuneSelf:
			return cmp.Or(strings.Map(meaningful, Fold(text)), Fold(text))
		case c >= 'A' && c <= 'Z':
			gist = append(gist, c|0x20)
		case c >= 'a' && c <= 'z' || c >= '0' && c <= '9':
			gist = append(gist, c)
		}
	}
	if len(gist) == 0 {
		return Fold(text)
	}
	return string(gist)
}

// meaningful removes all but letters, the marks that belong to them, and digits.
func meaningful(r rune) rune {
	if unicode.In(r, unicode.L, unicode.M, unicode.N) {
		return r
	}
	return -1
}

// LabelKey returns the form in which labels are compared: Fold, with underscores and
// hyphens between words as spaces, and with whole numbers such as 1.0 as 1. pandas writes 1.0 if
// a column has missing values. 3.10 and 3.1 stay apart, because they can be versions. So do -2
// and 2, and the grades A- and A.
func LabelKey(label string) string {
	key := Fold(label)
	if whole, zeros, ok := strings.Cut(key, "."); ok && zeros != "" && strings.Trim(zeros, "0") == "" &&
		whole != "" && strings.Trim(strings.TrimPrefix(whole, "-"), "0123456789") == "" {
		key = whole
	}
	words := strings.Trim(key, "_-")
	if !strings.ContainsAny(words, "_-") {
		return key
	}
	before, after, _ := strings.Cut(key, words)
	return before + Line(strings.Map(func(r rune) rune {
		if r == '_' || r == '-' {
			return ' '
		}
		return r
	}, words)) + after
}

// missing lists the words that spreadsheets, databases and statistics programs write
// for a missing value. It does not include "none" and "na", which people use as labels
// and answers.
var missing = []string{"null", "nan", "n/a", "#n/a", "<na>"}

// Missing reports whether a cleaned cell is empty. With words set, words such as
// "null" also count as empty: right for labels, but not for answers.
func Missing(cell string, words bool) bool {
	if cell == "" {
		return true
	}
	if words && len(cell) <= 4 {
		for _, m := range missing {
			if strings.EqualFold(cell, m) {
				return true
			}
		}
	}
	return false
}

// Sum is the first 128 bits of a SHA-256. Among a billion different texts, the
// probability of a collision is below 10^-20.
type Sum [16]byte

// Hash returns the sum of parts. Each part is terminated, so that ("ab","c") and ("a","bc") differ.
func Hash(parts ...string) Sum {
	var space [512]byte
	b := space[:0]
	for _, p := range parts {
		b = append(b, p...)
		b = append(b, 0)
	}
	full := sha256.Sum256(b)
	return Sum(full[:16])
}

// Hasher computes the same as Hash, piece by piece.
type Hasher struct{ state hash.Hash }

// Add adds parts.
func (h *Hasher) Add(parts ...string) {
	if h.state == nil {
		h.state = sha256.New()
	}
	for _, p := range parts {
		_, _ = io.WriteString(h.state, p)
		_, _ = h.state.Write([]byte{0})
	}
}

// Sum returns the sum of all parts so far. There must be one.
func (h *Hasher) Sum() Sum {
	var space [sha256.Size]byte
	return Sum(h.state.Sum(space[:0])[:16])
}

// Point maps a sum and a seed to a uniformly distributed 64-bit number (the finalizer
// of SplitMix64, Steele et al. 2014).
func (s Sum) Point(seed uint64) uint64 {
	x := binary.LittleEndian.Uint64(s[:8]) + (seed+1)*0x9E3779B97F4A7C15
	x = (x ^ x>>30) * 0xBF58476D1CE4E5B9
	x = (x ^ x>>27) * 0x94D049BB133111EB
	return x ^ x>>31
}
