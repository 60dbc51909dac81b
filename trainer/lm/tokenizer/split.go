package tokenizer

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/dlclark/regexp2"
)

// matchFinder returns the non-empty matches of a pattern in s as byte offsets, in ascending
// order and without overlap.
type matchFinder interface {
	find(s string) [][2]int
}

// parsePattern parses {"String": "..."} or {"Regex": "..."}.
func parsePattern(raw json.RawMessage) (matchFinder, error) {
	var p struct {
		String *string `json:"String"`
		Regex  *string `json:"Regex"`
	}
	if isNull(raw) {
		return nil, errors.New("no pattern")
	}
	if err := readPart(raw, &p); err != nil {
		return nil, fmt.Errorf("pattern: %w", err)
	}
	switch {
	case p.String != nil && *p.String != "":
		return literal(*p.String), nil
	case p.Regex != nil:
		return compileRegex(*p.Regex)
	}
	return nil, fmt.Errorf("pattern %.80s is neither a String nor a Regex", raw)
}

type literal string

func (l literal) find(s string) [][2]int {
	var out [][2]int
	for at := 0; ; {
		i := strings.Index(s[at:], string(l))
		if i < 0 {
			return out
		}
		out = append(out, [2]int{at + i, at + i + len(l)})
		at += i + len(l)
	}
}

// regex is a regular expression. It uses regexp2, because Go's own package has no look-around.
// The original uses Oniguruma with Ruby's syntax, where ^ and $ match at every line.
type regex struct{ re *regexp2.Regexp }

func compileRegex(expr string) (matchFinder, error) {
	if c := cutters[expr]; c != nil {
		return c, nil
	}
	if f := finders[expr]; f != nil {
		return f, nil
	}
	re, err := regexp2.Compile(expr, regexp2.Multiline)
	if err != nil {
		return nil, fmt.Errorf("regular expression: %w", err)
	}
	re.MatchTimeout = matchTime
	return regex{re}, nil
}

func (r regex) find(s string) [][2]int {
	for range 2 { // the first try may have taken long only because the process was paused
		if out, ok := r.findInTime(s); ok {
			return out
		}
	}
	panic(&CostError{fmt.Sprintf("the tokenizer's regular expression %.80q takes too long on a text of %d bytes", r.re, len(s))})
}

func (r regex) findInTime(s string) (_ [][2]int, ok bool) {
	start, allowed := time.Now(), matchTime+time.Duration(len(s))*matchTimePerByte
	runes := []rune(s)
	var out [][2]int
	byteAt, runeAt := 0, 0 // regexp2 returns offsets in runes
	offset := func(rune int) int {
		for ; runeAt < rune; runeAt++ {
			byteAt += utf8.RuneLen(runes[runeAt])
		}
		return byteAt
	}
	m, err := r.re.FindRunesMatch(runes)
	for ; m != nil && err == nil; m, err = r.re.FindNextMatch(m) {
		if time.Since(start) > allowed {
			return nil, false
		}
		if m.Length > 0 {
			begin := offset(m.Index)
			out = append(out, [2]int{begin, offset(m.Index + m.Length)})
		}
	}
	return out, err == nil // the only possible error is a timeout
}

// runeClass matches single runes.
type runeClass func(rune) bool

func (c runeClass) find(s string) [][2]int {
	var out [][2]int
	for i, r := range s {
		if c(r) {
			out = append(out, [2]int{i, i + utf8.RuneLen(r)})
		}
	}
	return out
}

// behavior is what happens to a delimiter when a text is split at it. Names and meaning
// are those of SplitDelimiterBehavior in the original's normalizer.rs.
type behavior string

const (
	removed            behavior = "Removed"
	isolated           behavior = "Isolated"
	mergedWithPrevious behavior = "MergedWithPrevious"
	mergedWithNext     behavior = "MergedWithNext"
	contiguous         behavior = "Contiguous"
)

func (b behavior) check() error {
	switch b {
	case removed, isolated, mergedWithPrevious, mergedWithNext, contiguous:
		return nil
	}
	return fmt.Errorf("unknown split behavior %q", string(b))
}

type section struct {
	begin, end int
	match      bool
}

// splitBy splits s at the matches of p or, with invert, at the parts that p does not match. It
// omits empty pieces.
func splitBy(s string, p matchFinder, b behavior, invert bool) [][2]int {
	var parts []section
	at := 0
	for _, m := range p.find(s) {
		if at < m[0] {
			parts = append(parts, section{at, m[0], invert})
		}
		parts = append(parts, section{m[0], m[1], !invert})
		at = m[1]
	}
	if at < len(s) {
		parts = append(parts, section{at, len(s), invert})
	}
	out := make([][2]int, 0, len(parts))
	for i, p := range parts {
		changes := i > 0 && p.match != parts[i-1].match
		switch {
		case b == removed && p.match:
		case b == contiguous && i > 0 && !changes, b == mergedWithPrevious && changes && p.match, b == mergedWithNext && changes && !p.match:
			out[len(out)-1][1] = p.end
		default:
			out = append(out, [2]int{p.begin, p.end})
		}
	}
	return out
}
