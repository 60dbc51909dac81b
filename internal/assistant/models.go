package assistant

import "github.com/tunemesh/tunemesh/trainer/plan"

// Known is a base model that can be pulled from a hub, with a permissive license.
type Known struct {
	Name      string // on the hub
	License   string
	Languages string // ISO 639-1 codes; "" for most languages
	Shape     plan.Shape
}

// KnownModels lists small models that are good to tune, the smallest first. Their shapes are those of their
// config.json.
var KnownModels = []Known{
	{"HuggingFaceTB/SmolLM2-135M-Instruct", "apache-2.0", "en", plan.Shape{Hidden: 576, Intermediate: 1536,
		Layers: 30, Heads: 9, KVHeads: 3, HeadDim: 64, Vocab: 49152, Context: 8192, Tied: true, DType: "BF16"}},
	{"HuggingFaceTB/SmolLM2-360M-Instruct", "apache-2.0", "en", plan.Shape{Hidden: 960, Intermediate: 2560,
		Layers: 32, Heads: 15, KVHeads: 5, HeadDim: 64, Vocab: 49152, Context: 8192, Tied: true, DType: "BF16"}},
	{"Qwen/Qwen2.5-0.5B-Instruct", "apache-2.0", "", plan.Shape{Hidden: 896, Intermediate: 4864, Layers: 24,
		Heads: 14, KVHeads: 2, HeadDim: 64, Vocab: 151936, Context: 32768, Tied: true, DType: "BF16"}},
	{"Qwen/Qwen2.5-1.5B-Instruct", "apache-2.0", "", plan.Shape{Hidden: 1536, Intermediate: 8960, Layers: 28,
		Heads: 12, KVHeads: 2, HeadDim: 128, Vocab: 151936, Context: 32768, Tied: true, DType: "BF16"}},
	{"Qwen/Qwen2.5-7B-Instruct", "apache-2.0", "", plan.Shape{Hidden: 3584, Intermediate: 18944,
		Layers: 28, Heads: 28, KVHeads: 4, HeadDim: 128, Vocab: 152064, Context: 32768, DType: "BF16"}},
}
