package format

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/charmbracelet/x/ansi"
)

// Clean makes untrusted text safe to print on one line, so that a log line or a file
// name cannot control the terminal. Line breaks and tabs become spaces. Other control
// characters and invalid UTF-8 become replacement characters. Invisible characters are
// removed, except the joiners that some scripts and emoji need.
func Clean(s string) string {
	first := true
	return strings.Map(func(r rune) rune {
		if unicode.Is(unicode.Cf, r) && !isJoiner(r) && !isBidi(r) {
			return -1 // the next character may still be the first visible one
		}
		start := first
		first = false
		switch {
		case start && (unicode.Is(unicode.M, r) || isJoiner(r) || joinsBefore(r)):
			return '\uFFFD' // it would combine with the character before the text
		case r == '\n' || r == '\t' || r == '\r' || r == '\u2028' || r == '\u2029':
			return ' '
		case r == utf8.RuneError || unicode.IsControl(r) || isBidi(r):
			return '\uFFFD'
		}
		return r
	}, s)
}

// joinsBefore reports whether a character forms one cluster with a preceding space, as
// skin tones and the sound marks of half-width katakana do.
func joinsBefore(r rune) bool {
	return r > unicode.MaxASCII && Width(" "+string(r)) < 1+Width(string(r))
}

func isJoiner(r rune) bool { return r == '\u200C' || r == '\u200D' }

// isBidi reports whether a character changes the direction of the following text.
func isBidi(r rune) bool {
	return (r >= '\u202A' && r <= '\u202E') || (r >= '\u2066' && r <= '\u2069')
}

// Width returns the number of terminal cells of s without color codes.
func Width(s string) int { return ansi.StringWidth(s) }

// Cut shortens s to width cells and marks a cut with an ellipsis.
func Cut(s string, width int) string {
	// ansi.Truncate counts a cluster with a variation selector as one cell too short, so
	// its result is measured again.
	for w := width; w > 0; w-- {
		if out := ansi.Truncate(s, w, "…"); Width(out) <= width {
			return out
		}
	}
	return ""
}

// CutMiddle shortens s to width cells in the middle. It is for paths, where the start
// and the file name matter most.
func CutMiddle(s string, width int) string {
	total := Width(s)
	if total <= width || width < 3 {
		return Cut(s, width)
	}
	head := (width - 1) / 3
	// Cut again: the halves of a split cluster can be wider than the whole.
	return Cut(ansi.Truncate(s, head, "")+ansi.TruncateLeft(s, total-(width-1-head), "…"), width)
}

// Fit cuts s or pads it with spaces on the right to exactly width cells.
func Fit(s string, width int) string {
	return fit(s, width, func(s, spaces string) string { return s + spaces })
}

// FitRight cuts s or pads it with spaces on the left to exactly width cells.
func FitRight(s string, width int) string {
	return fit(s, width, func(s, spaces string) string { return spaces + s })
}

// fit measures its result, since a few characters combine with an adjacent space. In a
// text with such characters it replaces everything except ASCII.
func fit(s string, width int, join func(s, spaces string) string) string {
	cut := Cut(s, width)
	out := join(cut, strings.Repeat(" ", max(width-Width(cut), 0)))
	if Width(out) == max(width, 0) {
		return out
	}
	plain := strings.Map(func(r rune) rune {
		if r > unicode.MaxASCII {
			return '?'
		}
		return r
	}, s)
	plain = Cut(plain, width)
	return join(plain, strings.Repeat(" ", max(width-Width(plain), 0)))
}

// unbroken replaces hyphens while text is wrapped. ansi.Wrap breaks lines after hyphens,
// and a flag that is broken there cannot be copied. It is a private-use character, one
// cell wide.
const unbroken = "\ue000"

// Wrap breaks s into lines of at most width cells, at spaces if possible.
func Wrap(s string, width int) []string {
	whole := s
	if !strings.Contains(s, unbroken) {
		whole = strings.ReplaceAll(s, "-", unbroken)
	}
	wrapped := ansi.Wrap(whole, max(width, 1), "")
	if whole != s {
		wrapped = strings.ReplaceAll(wrapped, unbroken, "-")
	}
	return strings.Split(wrapped, "\n")
}

// Indent wraps s to width cells. It puts prefix before the first line and indents the
// other lines to match.
func Indent(prefix, s string, width int) string {
	lines := Wrap(s, width-Width(prefix))
	for i, line := range lines {
		line = strings.TrimRight(line, " ")
		if i == 0 {
			lines[i] = prefix + line
		} else {
			lines[i] = strings.Repeat(" ", Width(prefix)) + line
		}
	}
	return strings.Join(lines, "\n")
}
