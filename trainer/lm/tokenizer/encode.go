package tokenizer

import (
	"hash/maphash"
	"strings"
	"sync/atomic"
	"unicode/utf8"
)

// AppendEncode is like Encode, but appends to ids.
func (t *Tokenizer) AppendEncode(ids []int32, text string, addSpecial bool) []int32 {
	if !utf8.ValidString(text) {
		text = strings.ToValidUTF8(text, "\uFFFD")
	}
	if addSpecial {
		ids = append(ids, t.prefix...)
	}
	// First find the added tokens that match the raw text. Then normalize the text between
	// them and find the others.
	for raw := t.added.raw.spans(text); ; {
		outer, ok := raw.next()
		if !ok {
			break
		}
		if outer.token >= 0 {
			ids = append(ids, outer.token)
			continue
		}
		piece := text[outer.begin:outer.end]
		if t.normalizer != nil {
			piece = t.normalizer.normalize(piece)
		}
		for normalized := t.added.normalized.spans(piece); ; {
			inner, ok := normalized.next()
			if !ok {
				break
			}
			if inner.token >= 0 {
				ids = append(ids, inner.token)
				continue
			}
			ids = t.encodeWords(ids, piece[inner.begin:inner.end], outer.begin == 0 && inner.begin == 0)
		}
	}
	if addSpecial {
		ids = append(ids, t.suffix...)
	}
	return ids
}

// encodeWords encodes normalized text between added tokens. first is set at the beginning of
// the whole text.
func (t *Tokenizer) encodeWords(ids []int32, text string, first bool) []int32 {
	switch {
	case text == "":
		return ids
	case t.cut != nil:
		return t.encodeBytes(ids, text)
	case t.pretokenizer != nil:
		for _, w := range t.pretokenizer.pretokenize([]word{{text: text, first: first}}) {
			ids = t.encodeWord(ids, w.text)
		}
		return ids
	}
	return t.encodeWord(ids, text)
}

func (t *Tokenizer) encodeWord(ids []int32, word string) []int32 {
	if t.unigram != nil {
		return t.unigram.encode(ids, word)
	}
	for t.marks != nil && word != "" {
		n := t.marks.word(word)
		ids = t.model.encode(ids, word[:n])
		word = word[n:]
	}
	return t.model.encode(ids, word)
}

// encodeBytes encodes a text of a byte-level tokenizer with t.cut. It converts a word to the
// byte alphabet only if the word is not in the cache.
func (t *Tokenizer) encodeBytes(ids []int32, text string) []int32 {
	for text != "" {
		stretch := text
		if t.cutDigits {
			n := firstNumber(text)
			if n == 0 {
				_, n = utf8.DecodeRuneInString(text)
				ids = t.encodeRaw(ids, text[:n])
				text = text[n:]
				continue
			}
			stretch = text[:n]
		}
		text = text[len(stretch):]
		for stretch != "" {
			n := t.cut(stretch)
			ids = t.encodeRaw(ids, stretch[:n])
			stretch = stretch[n:]
		}
	}
	return ids
}

func (t *Tokenizer) encodeRaw(ids []int32, word string) []int32 {
	if hit, ok := t.seen.get(word); ok {
		return append(ids, hit...)
	}
	begin := len(ids)
	ids = t.encodeWord(ids, toPrintable(word))
	t.seen.put(word, ids[begin:])
	return ids
}

// space is SentencePiece's mark for a space.
const space = "▁"

// marks tells where a SentencePiece text can be split without changing the ids: before a space
// mark, unless the character before it is in joined.
type marks struct{ joined map[rune]bool }

// marks returns the marks for this vocabulary. It collects the characters that occur before a
// space mark within a token. It returns nil if texts cannot be split.
func (m *bpe) marks() *marks {
	if m.prefix != "" || m.suffix != "" || m.ignoreMerges {
		return nil
	}
	// Neighboring unknown characters become one token, which could extend over an unknown
	// mark.
	if _, known := m.vocab[space]; !known {
		return nil
	}
	out := &marks{map[rune]bool{}}
	for _, merge := range m.pairs {
		token := m.tokens[merge.id]
		for i := 1; i < len(token); i++ {
			if strings.HasPrefix(token[i:], space) && !strings.HasSuffix(token[:i], space) {
				r, _ := utf8.DecodeLastRuneInString(token[:i])
				out.joined[r] = true
			}
		}
	}
	return out
}

// word returns the first offset at which s can be split, or the length of s.
func (k *marks) word(s string) int {
	n := 0
	for strings.HasPrefix(s[n:], space) {
		n += len(space)
	}
	for n < len(s) {
		i := strings.Index(s[n:], space)
		if i < 0 {
			return len(s)
		}
		n += i
		if r, _ := utf8.DecodeLastRuneInString(s[:n]); !k.joined[r] {
			return n
		}
		for strings.HasPrefix(s[n:], space) {
			n += len(space)
		}
	}
	return n
}

// wordCache caches the ids of short words, because texts repeat a small number of words. It has
// a fixed size: a new word replaces another one with the same hash. It needs no lock.
type wordCache struct {
	seed   maphash.Seed
	places []atomic.Pointer[cachedWord]
}

type cachedWord struct {
	word string
	ids  []int32
}

const (
	cachePlaces    = 1 << 16
	cacheWordBytes = 64
)

func newWordCache() *wordCache {
	return &wordCache{maphash.MakeSeed(), make([]atomic.Pointer[cachedWord], cachePlaces)}
}

func (c *wordCache) place(word string) *atomic.Pointer[cachedWord] {
	return &c.places[maphash.String(c.seed, word)%cachePlaces]
}

func (c *wordCache) get(word string) ([]int32, bool) {
	if len(word) > cacheWordBytes {
		return nil, false
	}
	if e := c.place(word).Load(); e != nil && e.word == word {
		return e.ids, true
	}
	return nil, false
}

func (c *wordCache) put(word string, ids []int32) {
	if len(word) > cacheWordBytes {
		return
	}
	// Clone, because the word may be a slice of a large text.
	c.place(word).Store(&cachedWord{strings.Clone(word), append([]int32(nil), ids...)})
}
