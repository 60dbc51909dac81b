package gguf

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/tunemesh/tunemesh/trainer/lm/tokenizer"
)

// Token types (llama_token_type).
const (
	tokenNormal      int32 = 1
	tokenControl     int32 = 3
	tokenUserDefined int32 = 4
	tokenUnused      int32 = 5
)

// preTokenizer returns llama.cpp's name for the pre-tokenizer of tok, for
// tokenizer.ggml.pre. It returns an error if llama.cpp has no such pre-tokenizer, because
// the ids would differ.
func preTokenizer(tok *tokenizer.Tokenizer) (string, error) {
	type part struct {
		Type             string          `json:"type"`
		Pretokenizers    json.RawMessage `json:"pretokenizers"`
		AddPrefixSpace   bool            `json:"add_prefix_space"`
		UseRegex         *bool           `json:"use_regex"`
		IndividualDigits bool            `json:"individual_digits"`
		Behavior         string          `json:"behavior"`
		Invert           bool            `json:"invert"`
		Pattern          struct {
			Regex string `json:"Regex"`
		} `json:"pattern"`
	}
	refuse := func(why string) (string, error) {
		return "", fmt.Errorf("tokenizer.json: llama.cpp does not support this tokenizer: %s", why)
	}
	var whole part
	raw := tok.Parts().PreTokenizer
	if bytes.Contains(tok.Parts().Normalizer, []byte(`"Precompiled"`)) {
		return "", errors.New("tokenizer.json: llama.cpp supports a precompiled charsmap only with Unigram vocabularies")
	}
	if !tok.ByteLevel() || raw == nil {
		return refuse("the vocabulary is not byte-level BPE")
	}
	if err := json.Unmarshal(raw, &whole); err != nil {
		return "", fmt.Errorf("tokenizer.json: %w", err)
	}
	parts := []part{whole}
	if whole.Type == "Sequence" {
		if err := json.Unmarshal(whole.Pretokenizers, &parts); err != nil {
			return "", fmt.Errorf("tokenizer.json: %w", err)
		}
	}
	var normal part
	if n := tok.Parts().Normalizer; n != nil {
		if err := json.Unmarshal(n, &normal); err != nil {
			return "", fmt.Errorf("tokenizer.json: %w", err)
		}
	}
	normalizer := normal.Type
	level := parts[len(parts)-1]
	if level.Type != "ByteLevel" || level.AddPrefixSpace {
		return refuse(fmt.Sprintf("the pre-tokenizer ends with %s (add_prefix_space %v)", level.Type, level.AddPrefixSpace))
	}
	regex := level.UseRegex == nil || *level.UseRegex
	name := ""
	switch {
	case len(parts) == 1 && regex && normalizer == "":
		name = "gpt-2"
	case len(parts) == 2 && regex && parts[0].Type == "Digits" && parts[0].IndividualDigits && normalizer == "":
		name = "smollm"
	case len(parts) == 2 && !regex && parts[0].Type == "Split" && parts[0].Behavior == "Isolated" && !parts[0].Invert:
		switch {
		case parts[0].Pattern.Regex == tokenizer.Llama3Pattern && normalizer == "":
			name = "llama-bpe"
		case parts[0].Pattern.Regex == tokenizer.Qwen2Pattern && (normalizer == "" || normalizer == "NFC"):
			name = "qwen2" // llama.cpp does not normalize to NFC, but nearly all text is NFC already
		}
	}
	if name == "" {
		var compact bytes.Buffer
		if json.Compact(&compact, raw) != nil {
			compact.Write(raw)
		}
		return refuse(fmt.Sprintf("its normalizer is %q and its pre-tokenizer %.300s", normalizer, compact.String()))
	}
	// In llama.cpp, this setting depends on the name.
	if tok.IgnoreMerges() != (name == "llama-bpe") {
		return refuse(fmt.Sprintf("ignore_merges is %v with the pre-tokenizer %s", tok.IgnoreMerges(), name))
	}
	return name, nil
}

// vocabMetadata returns the tokenizer with llama.cpp's keys. If the embedding has more
// rows than the tokenizer has ids, it adds padding tokens.
func vocabMetadata(tok *tokenizer.Tokenizer, c modelConfig, eosToken, jinja string) ([]KV, error) {
	tokens := tok.Vocab()
	if len(tokens) > c.VocabSize {
		return nil, fmt.Errorf("the tokenizer has %d ids, but the model only %d", len(tokens), c.VocabSize)
	}
	types := make([]int32, c.VocabSize)
	for id := range types {
		if id >= len(tokens) {
			tokens = append(tokens, "")
		}
		types[id] = tokenNormal
		if tokens[id] == "" {
			tokens[id], types[id] = fmt.Sprintf("[PAD%d]", id), tokenUnused
		}
	}
	for _, a := range tok.AddedTokens() {
		types[a.ID] = tokenUserDefined
		if a.Special {
			types[a.ID] = tokenControl
		}
	}
	kind := byteLevelMetadata
	if _, ok := sentencePieceKind(tok); ok {
		kind = sentencePieceMetadata
	} else if tok.Unigram() {
		kind = unigramMetadata
	}
	kvs, err := kind(tok, tokens, types)
	if err != nil {
		return nil, err
	}
	special, err := specialMetadata(tok, c, eosToken)
	if err != nil {
		return nil, err
	}
	kvs = append(kvs, special...)
	if jinja != "" {
		kvs = append(kvs, KV{"tokenizer.chat_template", jinja})
	}
	return kvs, nil
}

func byteLevelMetadata(tok *tokenizer.Tokenizer, tokens []string, types []int32) ([]KV, error) {
	pre, err := preTokenizer(tok)
	if err != nil {
		return nil, err
	}
	merges := make([]string, len(tok.Merges()))
	for i, m := range tok.Merges() {
		merges[i] = m[0] + " " + m[1]
	}
	return []KV{
		{"tokenizer.ggml.model", "gpt2"},
		{"tokenizer.ggml.pre", pre},
		{"tokenizer.ggml.tokens", tokens},
		{"tokenizer.ggml.token_type", types},
		{"tokenizer.ggml.merges", merges},
	}, nil
}

// specialMetadata returns the ids of the special tokens, and whether llama.cpp should put
// bos and eos tokens around a text, like the tokenizer's post-processor.
func specialMetadata(tok *tokenizer.Tokenizer, c modelConfig, eosToken string) (kvs []KV, err error) {
	id := func(key string, id int32) { kvs = append(kvs, KV{"tokenizer.ggml." + key, uint32(id)}) }
	inRange := func(l idList) bool { return len(l) > 0 && l[0] >= 0 && int(l[0]) < c.VocabSize }

	prefix, suffix := tok.Prefix(), tok.Suffix()
	if len(prefix) > 1 || len(suffix) > 1 {
		return nil, fmt.Errorf("tokenizer.json: the post-processor adds %d tokens before and %d after a text, but llama.cpp supports only one each", len(prefix), len(suffix))
	}
	bos := c.BOS
	if len(prefix) == 1 {
		bos = prefix
	}
	eos := c.EOS
	if n, ok := tok.TokenID(eosToken); ok && eosToken != "" {
		eos = idList{n}
	}
	if len(suffix) == 1 {
		eos = suffix
	}
	if inRange(bos) {
		id("bos_token_id", bos[0])
	}
	if inRange(eos) {
		id("eos_token_id", eos[0])
	}
	for _, end := range []string{"<|eot_id|>", "<|im_end|>"} {
		if n, ok := tok.TokenID(end); ok && !(inRange(eos) && eos[0] == n) {
			id("eot_token_id", n)
			break
		}
	}
	if n, ok := tok.UnknownID(); ok {
		id("unknown_token_id", n)
	}
	if inRange(c.Pad) {
		id("padding_token_id", c.Pad[0])
	}
	kvs = append(kvs, KV{"tokenizer.ggml.add_bos_token", len(prefix) == 1}, KV{"tokenizer.ggml.add_eos_token", len(suffix) == 1})
	return kvs, nil
}
