// Package bytealphabet converts bytes to the printable characters that byte-level vocabularies
// use. It maps each of the 256 bytes to one character.
//
// Printable ASCII and Latin-1 characters stay the same. The other bytes become U+0100, U+0101,
// ... in ascending order: the space is "Ġ" and the newline "Ċ". Source: bytes_to_unicode in
// github.com/openai/gpt-2, src/encoder.py.
package bytealphabet

import "strings"

func standsForItself(b int) bool {
	return b >= '!' && b <= '~' || b >= 0xa1 && b <= 0xac || b >= 0xae && b <= 0xff
}

// table holds both directions; it is computed once and never changes.
var table = func() (t struct {
	runes [256]rune
	bytes [256 + 68]int16 // by rune, -1 if it represents no byte
}) {
	for i := range t.bytes {
		t.bytes[i] = -1
	}
	next := rune(256)
	for b := range 256 {
		r := rune(b)
		if !standsForItself(b) {
			r = next
			next++
		}
		t.runes[b] = r
		t.bytes[r] = int16(b)
	}
	return t
}()

// Rune returns the character for b.
func Rune(b byte) rune { return table.runes[b] }

// Byte returns the byte for r. ok is false if r represents no byte.
func Byte(r rune) (_ byte, ok bool) {
	if r < 0 || int(r) >= len(table.bytes) || table.bytes[r] < 0 {
		return 0, false
	}
	return byte(table.bytes[r]), true
}

// Encode replaces the bytes of s by their characters.
func Encode(s string) string {
	plain := true
	for i := 0; i < len(s) && plain; i++ {
		plain = s[i] >= '!' && s[i] <= '~'
	}
	if plain {
		return s
	}
	var b strings.Builder
	b.Grow(2 * len(s))
	for i := range len(s) {
		b.WriteRune(Rune(s[i]))
	}
	return b.String()
}

// Decode reverses Encode. ok is false if a character in s represents no byte.
func Decode(s string) (bytes string, ok bool) {
	b := make([]byte, 0, len(s))
	for _, r := range s {
		c, ok := Byte(r)
		if !ok {
			return "", false
		}
		b = append(b, c)
	}
	return string(b), true
}
