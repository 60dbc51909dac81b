package pii

import (
	_ "embed"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/net/publicsuffix"

	"github.com/tunemesh/tunemesh/internal/lists"
)

//go:embed mailboxes.txt
var mailboxes string

// shared lists mailboxes that belong to a role or a program instead of a person.
var shared = lists.MustParse(mailboxes).Get("shared")

// emailAround finds the address around the @ at i that starts at from or later. The
// local part is a dot-atom (RFC 5322) in which letters of European scripts are also
// allowed. The top-level domain consists of letters.
func emailAround(text string, from, i int) (Match, bool) {
	start := i
	for start > from {
		r, size := utf8.DecodeLastRuneInString(text[from:start])
		if !isLocal(r) {
			break
		}
		start -= size
	}
	for start < i && (text[start] == '.' || text[start] == '-' || text[start] == '\'') {
		start++
	}
	if start == i || text[i-1] == '.' {
		return Match{}, false
	}
	end := i + 1
	for end < len(text) {
		r, size := utf8.DecodeRuneInString(text[end:])
		if !isDomain(r) {
			break
		}
		end += size
	}
	domain := strings.TrimRight(text[i+1:end], ".-")
	dot := strings.LastIndexByte(domain, '.')
	// The next sentence can begin without a space: ann@example.com.Please call.
	if dot > 0 && unicode.IsUpper(first(domain[dot+1:])) && unicode.IsLower(first(domain)) && !topLevel(strings.ToLower(domain[dot+1:])) {
		domain = domain[:dot]
		dot = strings.LastIndexByte(domain, '.')
	}
	// Without a valid top-level domain it is not an address.
	if dot <= 0 || strings.Contains(domain, "..") || domain[0] == '-' {
		return Match{}, false
	}
	after := text[i+1+len(domain):]
	if !topLevel(strings.ToLower(domain[dot+1:])) || code(domain[dot+1:], after) || slices.Contains(shared, strings.ToLower(text[start:i])) {
		return Match{}, false
	}
	return Match{Email, start, i + 1 + len(domain)}, true
}

func first(text string) rune {
	r, _ := utf8.DecodeRuneInString(text)
	return r
}

// topLevel reports whether a top-level domain exists. Names in other scripts than Latin are not
// checked.
func topLevel(name string) bool {
	if utf8.RuneCountInString(name) < 2 {
		return false
	}
	for i := range len(name) {
		if name[i] >= utf8.RuneSelf {
			return true
		}
	}
	_, listed := publicsuffix.PublicSuffix(name)
	return listed
}

// code reports whether a match is an expression in a program, such as a@b.to(x), a product of
// matrices. after is the text after the match.
func code(last, after string) bool {
	if after == "" {
		return false
	}
	switch after[0] {
	case '(':
		return !slices.Contains([]string{"com", "org", "net"}, strings.ToLower(last))
	case '[', '_', '=':
		return true
	}
	return false
}

func isLocal(r rune) bool {
	if r < utf8.RuneSelf {
		return isLetter(byte(r)) || isDigit(byte(r)) || strings.ContainsRune("._%+-'#&", r)
	}
	return european(r)
}

func isDomain(r rune) bool {
	if r < utf8.RuneSelf {
		return isLetter(byte(r)) || isDigit(byte(r)) || r == '.' || r == '-'
	}
	return european(r)
}

// european reports whether r is a letter of a script that puts spaces between words.
// In other scripts, the words around an address would look like a part of it.
func european(r rune) bool { return unicode.In(r, unicode.Latin, unicode.Greek, unicode.Cyrillic) }
