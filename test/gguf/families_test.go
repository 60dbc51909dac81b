package llamacpp_test

import (
	"context"
	"math"
	"slices"
	"strings"
	"testing"

	llamacpp "github.com/tunemesh/tunemesh/test/gguf"
	"github.com/tunemesh/tunemesh/trainer/lm/tokenizer"
	"github.com/tunemesh/tunemesh/trainer/lm/weights"
	"github.com/tunemesh/tunemesh/trainer/lm/weights/gguf"
)

// families are tiny models of every architecture. Windows are shorter than the prompts. Gemma 3
// has enough layers for two with full attention.
func families(vocab int) map[string]llama {
	base := tiny(vocab)
	gemma := base.with("architectures", []string{"Gemma3ForCausalLM"}).with("model_type", "gemma3_text").
		with("hidden_act", nil).with("hidden_activation", "gelu_pytorch_tanh").with("num_hidden_layers", 13).
		with("sliding_window", 16).with("rope_theta", 1e6).with("rope_local_base_freq", 1e4).with("query_pre_attn_scalar", 32).
		with("sliding_window_pattern", 6)
	return map[string]llama{
		"llama":        base,
		"llama-linear": base.with("rope_scaling", map[string]any{"rope_type": "linear", "factor": 2.0}),
		"llama-llama3": base.with("rope_theta", 500000.0).with("rope_scaling", llama3Scaling),
		"mistral": base.with("architectures", []string{"MistralForCausalLM"}).with("model_type", "mistral").with("sliding_window",
			nil).with("tie_word_embeddings", false),
		"qwen2": base.with("architectures", []string{"Qwen2ForCausalLM"}).with("model_type", "qwen2").with("head_dim", 16),
		"qwen2-untied": base.with("architectures", []string{"Qwen2ForCausalLM"}).with("model_type", "qwen2").with("head_dim", 16).with(
			"tie_word_embeddings", false),
		"qwen3":         base.with("architectures", []string{"Qwen3ForCausalLM"}).with("model_type", "qwen3").with("rope_theta", 1e6),
		"gemma3":        gemma,
		"gemma3-linear": gemma.with("rope_scaling", map[string]any{"rope_type": "linear", "factor": 8.0}),
	}
}

var llama3Scaling = map[string]any{"rope_type": "llama3", "factor": 8.0,
	"low_freq_factor": 1.0, "high_freq_factor": 4.0, "original_max_position_embeddings": 64}

var familyPrompts = []string{
	strings.Repeat("The mesh places each stage of a job on a node; Übergröße 123 今天 🎉\n", 3),
	"def f(x):\n\treturn [x ** 2 for x in range(10)]  # squares\n\nprint(f(3))",
	"Die Katze sitzt auf der Matte, und der Hund bellt.",
}

// For every architecture, llama.cpp must predict the same as we do from the exported file, at
// every position of three prompts: the same most likely token and nearly the same distribution.
// The same holds after importing that file again.
func TestEveryArchitecture(t *testing.T) {
	j := llamacpp.New(t)
	raw := trained(t)
	tok, err := tokenizer.Parse(raw)
	if err != nil {
		t.Fatal(err)
	}
	var prompts [][]int32
	for _, p := range familyPrompts {
		prompts = append(prompts, tok.Encode(p, false))
	}
	for name, config := range families(tok.VocabSize()) {
		for _, c := range []struct {
			kind, dtype string
			maxKL       float64
		}{{"F32", weights.F32, 1e-7}, {"F16", weights.F16, 1e-3}, {"Q8_0", weights.F32, 0.1}} {
			t.Run(name+"/"+c.kind, func(t *testing.T) {
				dir := folder(t, config, raw, c.dtype)
				path := export(t, dir, c.kind)
				if c.kind == "F32" && config["model_type"] == "gemma3_text" {
					// llama.cpp reads GELU from a table of 16-bit numbers. With such a table in
					// our code the divergence is ten times smaller.
					c.maxKL = 1e-5
				}
				a := ask(t, j, llamacpp.Request{Model: path, Sequences: prompts})
				compareAll(t, a, dir, prompts, c.maxKL, c.kind != "Q8_0")
				again := t.TempDir()
				if _, err := gguf.Import(context.Background(), path, again, gguf.ImportOptions{}); err != nil {
					t.Fatal(err)
				}
				compareAll(t, a, again, prompts, c.maxKL, c.kind != "Q8_0")
			})
		}
	}
}

// compareAll compares llama.cpp's answer with the model in dir.
func compareAll(t *testing.T, a *llamacpp.Answer, dir string, prompts [][]int32, maxKL float64, exact bool) {
	t.Helper()
	m := load(t, dir)
	worst, delta, positions, differ := 0.0, 0.0, 0, 0
	for i, ids := range prompts {
		for at, ours := range distributions(t, m, ids) {
			theirs := a.Sequences[i][at]
			positions++
			worst = max(worst, divergence(theirs.Logprobs, ours))
			for v, p := range theirs.Logprobs {
				delta = max(delta, math.Abs(p-ours[v]))
			}
			best := slices.Index(ours, slices.Max(ours))
			if int(theirs.Top) == best {
				continue
			}
			differ++
			// Rounding may swap two tokens that are equally likely.
			if gap := ours[best] - ours[theirs.Top]; exact && gap > 1e-3 {
				t.Errorf("prompt %d, position %d: llama.cpp predicts %d, we predict %d, by %.2g nats", i, at, theirs.Top, best, gap)
			}
		}
	}
	t.Logf("%d positions: worst KL %.2g, max |delta log p| %.2g, other top %d", positions, worst, delta, differ)
	if !(worst <= maxKL) {
		t.Errorf("worst KL %.3g, want below %.3g", worst, maxKL)
	}
}
