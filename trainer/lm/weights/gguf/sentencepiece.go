package gguf

import (
	"encoding/json"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/tunemesh/tunemesh/trainer/lm/tokenizer"
)

// Token types that only SentencePiece vocabularies have.
const (
	tokenUnknown int32 = 2
	tokenByte    int32 = 6
)

// spaceMark represents a space in SentencePiece vocabularies.
const spaceMark = "▁"

// sentencePieceKind reports whether tok is a SentencePiece BPE tokenizer like those of
// Llama 2 and Gemma: it replaces every space by a mark, does not split text into words,
// and has byte fallback. spacePrefix reports whether it also puts a mark before the text,
// like Llama 2.
func sentencePieceKind(tok *tokenizer.Tokenizer) (spacePrefix, ok bool) {
	if tok.Unigram() || tok.ByteLevel() || !tok.ByteFallback() || !cutsNothing(tok.Parts().PreTokenizer) {
		return false, false
	}
	type normalizer struct {
		Type    string `json:"type"`
		Prepend string `json:"prepend"`
		Content string `json:"content"`
		Pattern struct {
			String string `json:"String"`
		} `json:"pattern"`
	}
	var n struct {
		normalizer
		Normalizers []normalizer `json:"normalizers"`
	}
	if json.Unmarshal(tok.Parts().Normalizer, &n) != nil {
		return false, false
	}
	list := n.Normalizers
	if n.Type != "Sequence" {
		list = []normalizer{n.normalizer}
	}
	if len(list) > 0 && list[0].Type == "Prepend" && list[0].Prepend == spaceMark {
		spacePrefix, list = true, list[1:]
	}
	return spacePrefix, len(list) == 1 && list[0].Type == "Replace" && list[0].Pattern.String == " " && list[0].Content == spaceMark
}

// cutsNothing reports whether a pre-tokenizer does not split text: if there is none, or
// if it is Gemma's. That one splits after spaces, but the normalizer has already replaced
// them.
func cutsNothing(raw json.RawMessage) bool {
	if raw == nil {
		return true
	}
	var p struct {
		Type     string `json:"type"`
		Behavior string `json:"behavior"`
		Invert   bool   `json:"invert"`
		Pattern  struct {
			String string `json:"String"`
		} `json:"pattern"`
	}
	return json.Unmarshal(raw, &p) == nil && p.Type == "Split" && p.Behavior == "MergedWithPrevious" && !p.Invert && p.Pattern.String == " "
}

// scores returns the scores of the tokens for llama.cpp. llama.cpp merges the neighbors
// that form the token with the highest score, but tokenizer.json the pair with the lowest
// rank. Both give the same result if every pair that forms a token is in the list of
// merges and all pairs of a token are consecutive. That is the case for files made from a
// SentencePiece model. scores returns an error if it is not.
func scores(tok *tokenizer.Tokenizer, types []int32) ([]float32, error) {
	merges := tok.Merges()
	first, last := map[string]int{}, map[string]int{}
	listed := make(map[[2]string]bool, len(merges))
	for rank, m := range merges {
		whole := m[0] + m[1]
		if _, ok := first[whole]; !ok {
			first[whole] = rank
		} else if last[whole] != rank-1 {
			return nil, fmt.Errorf("tokenizer.json: the merges of %q are not consecutive, which llama.cpp does not support", whole)
		}
		last[whole] = rank
		listed[m] = true
	}
	tokens := tok.Vocab()
	known := make(map[string]bool, len(tokens))
	for id, t := range tokens {
		known[t] = types[id] == tokenNormal
	}
	out := make([]float32, len(types))
	for id, t := range tokens {
		if types[id] != tokenNormal {
			continue
		}
		for i := range t {
			if i > 0 && known[t[:i]] && known[t[i:]] && !listed[[2]string{t[:i], t[i:]}] {
				return nil, fmt.Errorf("tokenizer.json: there is no merge of %q and %q, but llama.cpp would merge them", t[:i], t[i:])
			}
		}
		rank, ok := first[t]
		if !ok {
			rank = len(merges) // a single character, which is not the result of a merge
		}
		out[id] = -float32(rank)
	}
	return out, nil
}

// sentencePieceMetadata returns the vocabulary with llama.cpp's keys. types must already
// contain the types of the added tokens.
func sentencePieceMetadata(tok *tokenizer.Tokenizer, tokens []string, types []int32) ([]KV, error) {
	spacePrefix, _ := sentencePieceKind(tok)
	if id, ok := tok.UnknownID(); ok {
		types[id] = tokenUnknown
	}
	bytes := 0
	for id, t := range tokens {
		if types[id] == tokenNormal && len(t) == 6 && strings.HasPrefix(t, "<0x") {
			types[id] = tokenByte
			bytes++
		}
		if !utf8.ValidString(t) {
			return nil, fmt.Errorf("tokenizer.json: token %d is not valid UTF-8", id)
		}
	}
	if bytes != 256 {
		return nil, fmt.Errorf("tokenizer.json: only %d of the 256 byte tokens exist", bytes)
	}
	s, err := scores(tok, types)
	if err != nil {
		return nil, err
	}
	return []KV{
		{"tokenizer.ggml.model", "llama"},
		{"tokenizer.ggml.pre", "default"},
		{"tokenizer.ggml.tokens", tokens},
		{"tokenizer.ggml.scores", s},
		{"tokenizer.ggml.token_type", types},
		{"tokenizer.ggml.add_space_prefix", spacePrefix},
	}, nil
}
