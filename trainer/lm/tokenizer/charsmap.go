package tokenizer

import (
	"encoding/binary"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/clipperhouse/uax29/v2/graphemes"
)

// Limits of a charsmap, so that a malicious file cannot waste time or memory. SentencePiece's
// own charsmaps have up to 250 kB, keys of up to 12 bytes and replacements of up to 33 bytes.
const (
	maxCharsmapBytes = 2 << 20
	maxRuleBytes     = 256 // of a key and of its replacement
)

// charsmap is a normalization of SentencePiece: rules that replace texts by others. The file
// format is a double-array trie (darts-clone) over the bytes of the keys, followed by the
// replacement texts, each with a zero at its end:
//
//	uint32 bytes of the trie | uint32 units, little endian | texts
//
// Sources: normalizer.cc (DecodePrecompiledCharsMap, NormalizePrefix) and
// third_party/darts_clone/darts.h of github.com/google/sentencepiece.
type charsmap struct {
	units []unit
	texts string
	// alone marks ASCII characters that stay unchanged if another ASCII character or the end
	// of the text follows: no key starts with them, or only keys with a non-ASCII second byte.
	alone [utf8.RuneSelf]bool
}

// unit is one element of the double array. A node's offset leads to its children: the XOR of
// the offset and a byte is the position of the child for that byte, which is labeled with the
// byte. The offset itself is the position of the node's text.
type unit uint32

func (u unit) hasText() bool  { return u>>8&1 == 1 }
func (u unit) text() uint32   { return uint32(u) & (1<<31 - 1) }
func (u unit) label() uint32  { return uint32(u) & (1<<31 | 0xff) }
func (u unit) offset() uint32 { return uint32(u>>10) << (u & (1 << 9) >> 6) }

// parseCharsmap parses a charsmap and checks it completely, so that later lookups cannot fail.
func parseCharsmap(blob []byte) (*charsmap, error) {
	if len(blob) < 4 || len(blob) > maxCharsmapBytes {
		return nil, fmt.Errorf("the charsmap has %d bytes, want 4 to %d", len(blob), maxCharsmapBytes)
	}
	size := binary.LittleEndian.Uint32(blob)
	blob = blob[4:]
	if uint64(size) > uint64(len(blob)) || size < 4 || size%4 != 0 {
		return nil, fmt.Errorf("invalid charsmap: the trie should have %d bytes, but there are only %d", size, len(blob))
	}
	m := &charsmap{units: make([]unit, size/4), texts: string(blob[size:])}
	for i := range m.units {
		m.units[i] = unit(binary.LittleEndian.Uint32(blob[4*i:]))
	}
	if _, err := m.check(m.root(), 0, make([]int16, (len(m.units)+255)&^255)); err != nil {
		return nil, fmt.Errorf("charsmap: %w", err)
	}
	for c := range m.alone {
		m.alone[c] = !m.ruledInASCII(uint32(c))
	}
	return m, nil
}

func (m *charsmap) root() uint32 { return m.units[0].offset() }

// child returns the child for byte c of the node with its children at place, and the place of
// that child's own children.
func (m *charsmap) child(place, c uint32) (node unit, next uint32, ok bool) {
	at := place ^ c
	if c == 0 || uint64(at) >= uint64(len(m.units)) || m.units[at].label() != c {
		return 0, 0, false
	}
	node = m.units[at]
	return node, at ^ node.offset(), true
}

// ruledInASCII reports whether c is a key, or a key starts with c and another ASCII character.
func (m *charsmap) ruledInASCII(c uint32) bool {
	node, next, ok := m.child(m.root(), c)
	if !ok || node.hasText() {
		return ok
	}
	for c := range uint32(utf8.RuneSelf) {
		if _, _, ok := m.child(next, c); ok {
			return true
		}
	}
	return false
}

// visiting marks a node while check determines its height.
const visiting = -1

// check checks the nodes below place, which is depth bytes below the root, and returns their
// height. Keys with the same ending share nodes, so heights caches the height plus one by
// place.
func (m *charsmap) check(place uint32, depth int, heights []int16) (height int, err error) {
	if uint64(place) >= uint64(len(heights)) {
		return 0, nil // outside the array for every byte
	}
	known := int(heights[place])
	if known == visiting || depth+max(known-1, 0) > maxRuleBytes {
		return 0, fmt.Errorf("a key has more than %d bytes", maxRuleBytes)
	}
	if known > 0 {
		return known - 1, nil
	}
	heights[place] = visiting
	for c := uint32(1); c < 256; c++ {
		node, next, ok := m.child(place, c)
		if !ok {
			continue
		}
		if node.hasText() {
			if err := m.checkText(next); err != nil {
				return 0, err
			}
		}
		below, err := m.check(next, depth+1, heights)
		if err != nil {
			return 0, err
		}
		height = max(height, below+1)
	}
	heights[place] = int16(height + 1)
	return height, nil
}

func (m *charsmap) checkText(place uint32) error {
	if uint64(place) >= uint64(len(m.units)) {
		return fmt.Errorf("a rule at %d of %d units", place, len(m.units))
	}
	begin := m.units[place].text()
	if uint64(begin) > uint64(len(m.texts)) {
		return fmt.Errorf("a text at %d of %d bytes", begin, len(m.texts))
	}
	text, _, _ := strings.Cut(m.texts[begin:min(int(begin)+maxRuleBytes+1, len(m.texts))], "\x00")
	if len(text) > maxRuleBytes || !utf8.ValidString(text) {
		return fmt.Errorf("the text at %d is not valid UTF-8 of up to %d bytes", begin, maxRuleBytes)
	}
	return nil
}

// match returns the length and the replacement of the longest or the shortest key that s
// begins with. Keys that end within a character do not match.
func (m *charsmap) match(s string, longest bool) (length int, text string, ok bool) {
	place, at := m.root(), uint32(0)
	for i := range len(s) {
		node, next, there := m.child(place, uint32(s[i]))
		if !there {
			break
		}
		place = next
		if node.hasText() && (i+1 == len(s) || utf8.RuneStart(s[i+1])) {
			length, at, ok = i+1, next, true
			if !longest {
				break
			}
		}
	}
	if ok {
		text, _, _ = strings.Cut(m.texts[m.units[at].text():], "\x00")
	}
	return length, text, ok
}

// longest normalizes s like SentencePiece and llama.cpp: from left to right, it always applies
// the rule with the longest key.
func (m *charsmap) longest(s string) string {
	var b strings.Builder
	done := 0 // written up to here
	for at := 0; at < len(s); {
		if c := s[at]; c < utf8.RuneSelf && m.alone[c] && (at+1 == len(s) || s[at+1] < utf8.RuneSelf) {
			at++
			continue
		}
		length, text, ok := m.match(s[at:], true)
		if !ok {
			_, n := utf8.DecodeRuneInString(s[at:])
			at += n
			continue
		}
		b.WriteString(s[done:at])
		b.WriteString(text)
		checkGrowth(len(s), b.Len())
		at += length
		done = at
	}
	if done == 0 {
		return s
	}
	b.WriteString(s[done:])
	return b.String()
}

// longCluster is the length in bytes from which a grapheme cluster is normalized character by
// character.
const longCluster = 6

// clusters normalizes s like Precompiled in the original (precompiled.rs). A short grapheme
// cluster is replaced as a whole by the replacement of the shortest key that it begins with;
// the rest of the cluster is lost. A longer cluster is normalized character by character.
//
// The result differs from that of longest if a combining mark follows a character that has a
// rule of its own, and at "\r\n". This is a known bug (huggingface/tokenizers#2116 and #2334).
// It is reproduced here because servers that read the tokenizer.json have it too.
func (m *charsmap) clusters(s string) string {
	var b strings.Builder
	b.Grow(len(s) + len(s)/8)
	for it := graphemes.FromString(s); it.Next(); {
		cluster := it.Value()
		if len(cluster) == 1 && m.alone[cluster[0]] {
			b.WriteByte(cluster[0])
			continue
		}
		if len(cluster) < longCluster {
			if _, text, ok := m.match(cluster, false); ok {
				b.WriteString(text)
				checkGrowth(len(s), b.Len())
				continue
			}
		}
		for _, r := range cluster {
			char := string(r)
			if _, text, ok := m.match(char, false); ok {
				char = text
			}
			b.WriteString(char)
			checkGrowth(len(s), b.Len())
		}
	}
	return b.String()
}
