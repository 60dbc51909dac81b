package llamacpp_test

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/examples"
	llamacpp "github.com/tunemesh/tunemesh/test/gguf"
	"github.com/tunemesh/tunemesh/trainer/lm/tokenizer"
)

// llama.cpp reads the bundled base model. It must tokenize chats and tickets as we do and predict
// the same.
func TestTheBundledModel(t *testing.T) {
	j := llamacpp.New(t)
	dir := filepath.Join("..", "..", "trainer", "bundled", "tunemesh-mini")
	tok, err := tokenizer.Load(filepath.Join(dir, "tokenizer.json"))
	if err != nil {
		t.Fatal(err)
	}
	texts := strings.Split(string(examples.SupportTickets), "\n")[1:120]
	chat := "<|im_start|>user\nMy parcel has not arrived. Was soll ich tun?<|im_end|>\n<|im_start|>assistant\nshipping<|im_end|>\n"
	texts = append(texts, chat)
	file := export(t, dir, "F16")
	checkTokens(t, j, tok, file, texts)

	ids := tok.Encode(chat, false)
	a := ask(t, j, llamacpp.Request{Model: file, Sequences: [][]int32{ids}})
	if end, _ := tok.TokenID("<|im_end|>"); a.EOS != end {
		t.Errorf("llama.cpp stops at token %d, the model's answers end with %d", a.EOS, end)
	}
	ours := distributions(t, load(t, dir), ids)
	worst := 0.0
	for i, p := range a.Sequences[0] {
		worst = max(worst, divergence(p.Logprobs, ours[i]))
		if best := slices.Index(ours[i], slices.Max(ours[i])); int(p.Top) != best && ours[i][best]-ours[i][p.Top] > 0.01 {
			t.Errorf("position %d: llama.cpp predicts %d, we predict %d", i, p.Top, best)
		}
	}
	if worst > 1e-3 {
		t.Errorf("worst KL %.3g, want below 1e-3", worst)
	}
	t.Logf("%d positions, worst KL %.2g", len(ids), worst)
}
