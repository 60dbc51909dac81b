package tokenizer

import (
	"encoding/json"
	"slices"
	"strings"
)

// Tokenizer encodes and decodes text. It is safe for concurrent use.
type Tokenizer struct {
	normalizer   normalizer   // nil for none
	pretokenizer pretokenizer // nil for none: a text is one word
	model        *bpe         // with Unigram, only the vocabulary
	unigram      *unigram     // nil for BPE
	added        *addedVocab
	prefix       []int32
	suffix       []int32
	decoder      decoder // nil: join the tokens with spaces
	size         int
	byteLevel    bool
	border       string // a character that never shares a token with others
	parts        Parts

	// Optimizations that do not change the result. cut replaces the pre-tokenizer of a
	// byte-level tokenizer. marks tells where a long SentencePiece word can be split. Both may
	// be nil.
	cut       cutter
	cutDigits bool
	marks     *marks
	seen      *wordCache // raw words, used with cut
}

// Parts holds components of the tokenizer.json as JSON, for conversion to other formats.
// Missing components are nil.
type Parts struct {
	Normalizer   json.RawMessage
	PreTokenizer json.RawMessage
}

// Encode returns the ids of text. It recognizes special tokens in the text. With
// addSpecial, it adds the post-processor's tokens (bos, eos) before and after it. Invalid
// UTF-8 becomes U+FFFD. Encode ignores the settings for truncation and padding in a
// tokenizer.json. See CostError for hostile tokenizers.
func (t *Tokenizer) Encode(text string, addSpecial bool) []int32 {
	return t.AppendEncode(make([]int32, 0, len(text)/3+len(t.prefix)+len(t.suffix)), text, addSpecial)
}

// AppendNext appends the ids of text as the continuation of before. SentencePiece tokenizers put a space before each
// text. AppendNext omits it, unless it would also be there in the whole text, for example after a special token.
func (t *Tokenizer) AppendNext(ids []int32, before, text string) []int32 {
	if t.byteLevel || before == "" || text == "" {
		return t.AppendEncode(ids, text, false)
	}
	// If a token would extend across the boundary, encode the text after t.border instead. That
	// character becomes a byte token or the unknown token, which are never merged.
	for _, b := range []string{before, t.border} {
		head, whole := t.Encode(b, false), t.Encode(b+text, false)
		if len(whole) >= len(head) && slices.Equal(whole[:len(head)], head) {
			return append(ids, whole[len(head):]...)
		}
	}
	return t.AppendEncode(ids, text, false)
}

// borderOf returns a control character or, if the normalizer removes those, a private-use
// character.
func borderOf(n normalizer) string {
	const control, private = "\x01", "\ue000"
	if n != nil && !strings.Contains(n.normalize(control), control) {
		return private
	}
	return control
}

// Prefix returns the ids that Encode with addSpecial puts before a text.
func (t *Tokenizer) Prefix() []int32 { return append([]int32(nil), t.prefix...) }

// Suffix returns the ids that Encode with addSpecial puts after a text.
func (t *Tokenizer) Suffix() []int32 { return append([]int32(nil), t.suffix...) }

// Decode returns the text of ids. It skips unknown ids and, with skipSpecial, special tokens.
// Invalid UTF-8 becomes U+FFFD.
func (t *Tokenizer) Decode(ids []int32, skipSpecial bool) string {
	tokens := make([]string, 0, len(ids))
	for _, id := range ids {
		token, ok := t.Token(id)
		if !ok || skipSpecial && t.added.special[token] {
			continue
		}
		tokens = append(tokens, token)
	}
	if t.decoder == nil {
		return strings.Join(tokens, " ")
	}
	return strings.Join(t.decoder.decode(tokens), "")
}

// TokenID returns the id of a token. For a byte-level tokenizer, token is in the printable byte
// alphabet, for example "Ġthe".
func (t *Tokenizer) TokenID(token string) (int32, bool) {
	if id, ok := t.added.ids[token]; ok {
		return id, true
	}
	id, ok := t.model.vocab[token]
	return id, ok
}

// Token returns the token with the given id, in the same form as in TokenID.
func (t *Tokenizer) Token(id int32) (string, bool) {
	if a, ok := t.added.byID[id]; ok {
		return a.Content, true
	}
	return t.model.token(id)
}

// VocabSize returns the highest id plus one, added tokens included.
func (t *Tokenizer) VocabSize() int { return t.size }

// Vocab returns a new slice with the tokens by id. Unused ids are "".
func (t *Tokenizer) Vocab() []string {
	all := make([]string, t.size)
	copy(all, t.model.tokens)
	for id, a := range t.added.byID {
		all[id] = a.Content
	}
	return all
}

// Merges returns a new slice with the merges by rank.
func (t *Tokenizer) Merges() [][2]string { return append([][2]string(nil), t.model.merges...) }

// AddedTokens returns a new slice with the added tokens in the order of their ids.
func (t *Tokenizer) AddedTokens() []AddedToken { return append([]AddedToken(nil), t.added.list...) }

// ByteLevel reports whether the tokens are in GPT-2's printable byte alphabet. Otherwise the
// vocabulary is like that of SentencePiece.
func (t *Tokenizer) ByteLevel() bool { return t.byteLevel }

// Unigram reports whether the model is Unigram, with scores instead of merges.
func (t *Tokenizer) Unigram() bool { return t.unigram != nil }

// Scores returns a new slice with Unigram's scores by id, or nil for byte-pair encoding.
func (t *Tokenizer) Scores() []float64 {
	if t.unigram == nil {
		return nil
	}
	return slices.Clone(t.unigram.scores)
}

// Parts returns components of the tokenizer.json. Do not modify them.
func (t *Tokenizer) Parts() Parts { return t.parts }

// IgnoreMerges reports whether a word that is in the vocabulary is always encoded as one token.
func (t *Tokenizer) IgnoreMerges() bool { return t.model.ignoreMerges }

// ByteFallback reports whether characters that are not in the vocabulary are encoded as byte
// tokens, <0x00> to <0xFF>.
func (t *Tokenizer) ByteFallback() bool { return t.model.byteFallback }

// UnknownID returns the id of the unknown token. ok is false if there is none.
func (t *Tokenizer) UnknownID() (id int32, ok bool) { return t.model.unk, t.model.hasUnk }
