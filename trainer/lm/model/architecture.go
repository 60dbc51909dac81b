package model

import (
	"fmt"
	"slices"
	"strings"
)

// architecture describes how a family of decoders differs from Llama. All families
// share one forward and one backward pass.
type architecture struct {
	name      string // in "architectures" of config.json
	modelType string
	act       string // activation of the gated MLP: "silu" or "gelu_pytorch_tanh"
	// biased marks the linear layers that have a bias.
	biased [numLinears]bool
	// norms names the norms of a block; "" means that the block lacks that norm.
	norms [numNorms]string
	// plusOne means that a norm multiplies by 1 + weight.
	plusOne bool
	// scaledEmbedding means that embeddings are multiplied by √hidden_size.
	scaledEmbedding bool
	// windowed means that sliding_window applies to every layer.
	windowed bool
	// mixed means that some layers use a sliding window, with their own rotary base and
	// without rotary scaling, and that attention scores are scaled by
	// query_pre_attn_scalar.
	mixed bool
	// defaults holds values for missing keys, from the family's configuration class in
	// transformers.
	defaults Config
}

// Kinds of layers in layer_types.
const (
	fullAttention    = "full_attention"
	slidingAttention = "sliding_attention"
)

// The norms of a decoder block, in the order of the forward pass.
const (
	attnNorm    = iota // before attention
	qNorm              // on each head's query, before its rotation
	kNorm              // on each head's key, before its rotation
	attnOutNorm        // on attention's output, before the residual addition
	mlpNorm            // before the MLP
	mlpOutNorm         // on the MLP's output, before the residual addition
	numNorms
)

var (
	llamaNorms = [numNorms]string{attnNorm: "input_layernorm", mlpNorm: "post_attention_layernorm"}
	qwen3Norms = [numNorms]string{attnNorm: "input_layernorm", qNorm: "self_attn.q_norm",
		kNorm: "self_attn.k_norm", mlpNorm: "post_attention_layernorm"}
	gemmaNorms = [numNorms]string{
		attnNorm: "input_layernorm", qNorm: "self_attn.q_norm", kNorm: "self_attn.k_norm", attnOutNorm: "post_attention_layernorm",
		mlpNorm: "pre_feedforward_layernorm", mlpOutNorm: "post_feedforward_layernorm",
	}
)

// architectures returns the supported families. Their names and differences come from
// transformers: models/{llama,mistral,qwen2,qwen3,gemma3}/modeling_*.py.
func architectures() []architecture {
	window := 4096
	return []architecture{
		{name: "LlamaForCausalLM", modelType: "llama", act: "silu", norms: llamaNorms,
			defaults: Config{RopeTheta: 10000, MaxPositions: 2048}},
		{name: "MistralForCausalLM", modelType: "mistral", act: "silu", norms: llamaNorms, windowed: true,
			defaults: Config{RopeTheta: 10000, MaxPositions: 131072, NumKVHeads: 8, SlidingWindow: &window}},
		{name: "Qwen2ForCausalLM", modelType: "qwen2", act: "silu", norms: llamaNorms,
			biased:   [numLinears]bool{qProj: true, kProj: true, vProj: true},
			defaults: Config{RopeTheta: 10000, MaxPositions: 32768, NumKVHeads: 32}},
		{name: "Qwen3ForCausalLM", modelType: "qwen3", act: "silu", norms: qwen3Norms,
			defaults: Config{RopeTheta: 10000, MaxPositions: 32768, NumKVHeads: 32, HeadDim: 128}},
		{name: "Gemma3ForCausalLM", modelType: "gemma3_text", act: "gelu_pytorch_tanh", norms: gemmaNorms,
			plusOne: true, scaledEmbedding: true, mixed: true,
			defaults: Config{RopeTheta: 1e6, MaxPositions: 131072, NumKVHeads: 4, HeadDim: 256, SlidingWindow: &window,
				RopeLocalTheta: 10000, QueryScalar: 256, TieWordEmbeddings: true}},
	}
}

// architectureOf returns the architecture that config.json names. If it is not
// supported, the error lists the supported ones.
func architectureOf(names []string) (architecture, error) {
	var known []string
	for _, a := range architectures() {
		if slices.Equal(names, []string{a.name}) {
			return a, nil
		}
		known = append(known, a.name)
	}
	hint := ""
	if slices.Contains(names, "Gemma3ForConditionalGeneration") {
		hint = " (for Gemma 3, a text-only model)"
	}
	return architecture{}, fmt.Errorf("model: unsupported architectures [%s] in config.json; choose a model with one of %s%s",
		strings.Join(names, ", "), strings.Join(known, ", "), hint)
}

// arch returns the architecture of a validated config.
func (c Config) arch() architecture {
	a, _ := architectureOf(c.Architectures)
	return a
}

// window returns the number of keys that a query of this layer attends to, its own
// included, or 0 for all keys before it.
func (c Config) window(layer int) int {
	if c.SlidingWindow == nil || len(c.LayerTypes) > 0 && c.LayerTypes[layer] != slidingAttention {
		return 0
	}
	return *c.SlidingWindow
}

// local reports whether a layer uses rope_local_base_freq.
func (c Config) local(layer int) bool {
	return len(c.LayerTypes) > 0 && c.LayerTypes[layer] == slidingAttention
}
