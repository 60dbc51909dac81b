package gguf

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/tunemesh/tunemesh/trainer/lm/tokenizer"
)

// modelUnigram is llama.cpp's name for all Unigram vocabularies, not only that of T5.
const modelUnigram = "t5"

// tokenUndefined is the type of tokens that llama.cpp never finds in a text.
const tokenUndefined int32 = 0

// spaceProbes are test texts that show how a tokenizer handles spaces and whether it
// changes text in other ways.
var spaceProbes = []string{"", " ", "a", " a", "a ", "  a  b  ", "the  mesh", "a\nb", "a\n", "\ta",
	"a\u00a0b", "\u3000a", "A Mesh", "1 2.5", "日本 語", "e\u0301", "\uff21\ufb01", "x\u200by", "``a''"}

// unigramMetadata returns a Unigram vocabulary with llama.cpp's keys. llama.cpp
// normalizes text with a precompiled charsmap. Then it either removes extra spaces and
// puts one before the text, or does neither; other combinations differ from SentencePiece
// (llm_tokenizer_ugm_session). unigramMetadata tries both settings and compares the
// results with those of tok.
func unigramMetadata(tok *tokenizer.Tokenizer, tokens []string, types []int32) ([]KV, error) {
	if tok.ByteFallback() {
		return nil, errors.New("tokenizer.json: llama.cpp does not support byte fallback with Unigram vocabularies")
	}
	unk, ok := tok.UnknownID()
	if !ok {
		return nil, errors.New("tokenizer.json: the unknown token is missing, which llama.cpp needs for Unigram vocabularies")
	}
	charsmap, err := charsmapOf(tok.Parts().Normalizer)
	if err != nil {
		return nil, fmt.Errorf("tokenizer.json: %w", err)
	}
	v := vocabulary{unigram: true, tokens: tokens, types: types,
		scores: make([]float32, len(tokens)), charsmap: charsmap, bos: -1, eos: -1, unk: unk}
	for id, s := range tok.Scores() {
		v.scores[id] = float32(s)
	}
	v.types[unk] = tokenUnknown
	for id := range types {
		if v.filler(id) {
			types[id] = tokenUndefined // llama.cpp would find tokens of type unused in a text
		}
	}
	for _, both := range []bool{true, false} {
		v.spacePrefix, v.removeSpaces = both, both
		if err = v.same(tok); err == nil {
			break
		}
	}
	if err != nil {
		return nil, fmt.Errorf("tokenizer.json: %w", err)
	}
	kvs := []KV{
		{"tokenizer.ggml.model", modelUnigram},
		{"tokenizer.ggml.pre", "default"},
		{"tokenizer.ggml.tokens", tokens},
		{"tokenizer.ggml.scores", v.scores},
		{"tokenizer.ggml.token_type", types},
		{"tokenizer.ggml.add_space_prefix", v.spacePrefix},
		{"tokenizer.ggml.remove_extra_whitespaces", v.removeSpaces},
	}
	if len(charsmap) > 0 {
		kvs = append(kvs, KV{"tokenizer.ggml.precompiled_charsmap", charsmap})
	}
	return kvs, nil
}

// same returns an error unless importing the vocabulary would give a tokenizer that
// behaves like tok.
func (v vocabulary) same(tok *tokenizer.Tokenizer) error {
	raw, err := v.tokenizerJSON()
	if err != nil {
		return err
	}
	exported, err := tokenizer.Parse(raw)
	if err != nil {
		return err
	}
	for _, text := range spaceProbes {
		if want, got := tok.Encode(text, false), exported.Encode(text, false); !slices.Equal(want, got) {
			return fmt.Errorf("the text %q has the ids %v, but would have %v in llama.cpp, which handles spaces differently", text, want, got)
		}
	}
	return nil
}

// charsmapOf returns the charsmap of a normalizer, or nil if it has none. It returns an
// error for normalizers that llama.cpp does not support. It ignores the handling of
// spaces, which same checks.
func charsmapOf(raw json.RawMessage) ([]byte, error) {
	if raw == nil {
		return nil, nil
	}
	var n struct {
		Type        string            `json:"type"`
		Normalizers []json.RawMessage `json:"normalizers"`
		Charsmap    []byte            `json:"precompiled_charsmap"`
		Pattern     struct {
			Regex  string `json:"Regex"`
			String string `json:"String"`
		} `json:"pattern"`
	}
	if err := json.Unmarshal(raw, &n); err != nil {
		return nil, err
	}
	switch n.Type {
	case "Precompiled":
		return n.Charsmap, nil
	case "Prepend", "Strip":
		return nil, nil
	case "Replace":
		if slices.Contains([]string{" ", " {2,}", `\A | \z`, spaceMark + `+\z`}, n.Pattern.Regex+n.Pattern.String) {
			return nil, nil
		}
	case "Sequence":
		var all []byte
		for _, sub := range n.Normalizers {
			charsmap, err := charsmapOf(sub)
			if err != nil {
				return nil, err
			}
			if len(all) > 0 && len(charsmap) > 0 {
				return nil, errors.New("there are two precompiled charsmaps, but llama.cpp supports only one")
			}
			all = append(all, charsmap...)
		}
		return all, nil
	}
	return nil, fmt.Errorf("llama.cpp does not support the normalizer %s with Unigram vocabularies", n.Type)
}
