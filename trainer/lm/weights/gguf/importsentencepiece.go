package gguf

import (
	"cmp"
	"fmt"
	"slices"
	"unicode/utf8"
)

// sentencePieceParts sets the components of a tokenizer.json like that of Llama 2.
//
// llama.cpp merges the neighbors that form the token with the highest score. In
// tokenizer.json, merges have ranks instead. So every pair of tokens that forms another
// token becomes a merge, ordered by that token's score, like in transformers' converter
// for SentencePiece models (convert_slow_tokenizer.py, generate_merges).
func (v vocabulary) sentencePieceParts(file object, ids map[string]int32) {
	normalizers := []object{{"type": "Replace", "pattern": object{"String": " "}, "content": spaceMark}}
	decoders := []object{
		{"type": "Replace", "pattern": object{"String": spaceMark}, "content": " "},
		{"type": "ByteFallback"}, {"type": "Fuse"},
	}
	if v.spacePrefix {
		normalizers = append([]object{{"type": "Prepend", "prepend": spaceMark}}, normalizers...)
		decoders = append(decoders, object{"type": "Strip", "content": " ", "start": 1, "stop": 0})
	}
	file["normalizer"] = object{"type": "Sequence", "normalizers": normalizers}
	file["pre_tokenizer"] = nil
	file["decoder"] = object{"type": "Sequence", "decoders": decoders}
	var unk any
	if v.unk >= 0 {
		unk = v.tokens[v.unk]
	}
	file["model"] = object{
		"type": "BPE", "dropout": nil, "unk_token": unk, "continuing_subword_prefix": nil, "end_of_word_suffix": nil,
		"fuse_unk": true, "byte_fallback": true, "ignore_merges": false, "vocab": ids, "merges": v.mergesByScore(ids),
	}
}

func (v vocabulary) mergesByScore(ids map[string]int32) [][2]string {
	normal := make(map[string]bool, len(ids))
	for t, id := range ids {
		normal[t] = v.types[id] == tokenNormal
	}
	type merge struct {
		left, right string
		whole       int
	}
	var all []merge
	for id, t := range v.tokens {
		if v.types[id] != tokenNormal {
			continue
		}
		for i := range t {
			if i > 0 && normal[t[:i]] && normal[t[i:]] {
				all = append(all, merge{t[:i], t[i:], id})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b merge) int {
		return cmp.Or(
			cmp.Compare(v.scores[b.whole], v.scores[a.whole]), // highest score first
			cmp.Compare(a.whole, b.whole),
			cmp.Compare(ids[a.left], ids[b.left]), cmp.Compare(ids[a.right], ids[b.right]))
	})
	out := make([][2]string, len(all))
	for i, m := range all {
		out[i] = [2]string{m.left, m.right}
	}
	return out
}

// ties returns a note if tokens have the same score. Then llama.cpp merges the leftmost
// pair, but tokenizer.json the one that forms the token with the lower id. Models trained
// by SentencePiece have no ties.
func (v vocabulary) ties() []string {
	if !v.sentencePiece {
		return nil
	}
	seen := map[float32]bool{}
	count := 0
	for id, t := range v.tokens {
		if v.types[id] != tokenNormal || utf8.RuneCountInString(t) < 2 { // single characters are not the result of a merge
			continue
		}
		if seen[v.scores[id]] {
			count++
		}
		seen[v.scores[id]] = true
	}
	if count == 0 {
		return nil
	}
	return []string{fmt.Sprintf("%d tokens have the same score as another one, so in some texts the ids may differ from llama.cpp's", count)}
}
