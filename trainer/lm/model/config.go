package model

import (
	"encoding/json"
	"fmt"
	"math"
)

// Config describes a decoder. A marshaled Config is a valid Hugging Face config.json.
type Config struct {
	Architectures []string `json:"architectures"`
	ModelType     string   `json:"model_type"`
	HiddenAct     string   `json:"hidden_act"`
	TorchDType    string   `json:"torch_dtype,omitempty"`

	HiddenSize       int     `json:"hidden_size"`
	IntermediateSize int     `json:"intermediate_size"`
	NumLayers        int     `json:"num_hidden_layers"`
	NumHeads         int     `json:"num_attention_heads"`
	NumKVHeads       int     `json:"num_key_value_heads"`
	HeadDim          int     `json:"head_dim"`
	VocabSize        int     `json:"vocab_size"`
	MaxPositions     int     `json:"max_position_embeddings"`
	RMSNormEps       float64 `json:"rms_norm_eps"`
	RopeTheta        float64 `json:"rope_theta"`
	// RopeScaling is nil, or one of the kinds "linear" and "llama3".
	RopeScaling       *RopeScaling `json:"rope_scaling"`
	TieWordEmbeddings bool         `json:"tie_word_embeddings"`
	BOSTokenID        *int         `json:"bos_token_id"`
	EOSTokenIDs       TokenIDs     `json:"eos_token_id"`

	// SlidingWindow is the number of tokens that a token attends to, itself included. nil
	// means no limit. For Mistral it applies to all layers.
	SlidingWindow *int `json:"sliding_window"`

	// The remaining fields are for Gemma 3. LayerTypes gives each layer's kind,
	// "full_attention" or "sliding_attention".
	LayerTypes []string `json:"layer_types,omitempty"`
	// RopeLocalTheta is the rotary base of sliding layers, which have no RopeScaling.
	RopeLocalTheta float64 `json:"rope_local_base_freq,omitempty"`
	// Attention scores are divided by the square root of QueryScalar.
	QueryScalar float64 `json:"query_pre_attn_scalar,omitempty"`
}

// RopeScaling scales the rotary frequencies for contexts longer than those in
// pretraining. See transformers/modeling_rope_utils.py.
type RopeScaling struct {
	Kind                 string  `json:"rope_type"`
	Factor               float64 `json:"factor"`
	LowFreqFactor        float64 `json:"low_freq_factor,omitempty"`
	HighFreqFactor       float64 `json:"high_freq_factor,omitempty"`
	OriginalMaxPositions int     `json:"original_max_position_embeddings,omitempty"`
}

// TokenIDs is a list of token ids. In config.json it may also be a single number or
// null.
type TokenIDs []int

// UnmarshalJSON accepts a number, a list of numbers or null.
func (t *TokenIDs) UnmarshalJSON(data []byte) error {
	var one *int
	if json.Unmarshal(data, &one) == nil {
		*t = nil
		if one != nil {
			*t = TokenIDs{*one}
		}
		return nil
	}
	var many []int
	if err := json.Unmarshal(data, &many); err != nil {
		return err
	}
	*t = nil
	if len(many) > 0 {
		*t = many
	}
	return nil
}

// MarshalJSON writes a single id as a number, as most models do.
func (t TokenIDs) MarshalJSON() ([]byte, error) {
	switch len(t) {
	case 0:
		return []byte("null"), nil
	case 1:
		return json.Marshal(t[0])
	}
	return json.Marshal([]int(t))
}

const chooseAnother = "choose another model"

// unsupported returns an error about a valid model that no engine supports.
func unsupported(format string, args ...any) error {
	return fmt.Errorf("model: config.json: "+format+"; "+chooseAnother, args...)
}

// invalid returns an error about an impossible value.
func invalid(format string, args ...any) error {
	return fmt.Errorf("model: config.json: "+format+"; correct the file or fetch it again", args...)
}

// Validate returns an error if a value is impossible or a property is not supported.
func (c Config) Validate() error {
	for _, f := range []struct {
		name     string
		val, max int
	}{
		// The upper bounds prevent integer overflows with malicious files.
		{"hidden_size", c.HiddenSize, 1 << 17}, {"intermediate_size", c.IntermediateSize, 1 << 19},
		{"num_hidden_layers", c.NumLayers, 1 << 10}, {"num_attention_heads", c.NumHeads, 1 << 10},
		{"num_key_value_heads", c.NumKVHeads, 1 << 10}, {"head_dim", c.HeadDim, 1 << 10},
		{"vocab_size", c.VocabSize, 1 << 22}, {"max_position_embeddings", c.MaxPositions, 1 << 24},
	} {
		if f.val < 1 || f.val > f.max {
			return invalid("%s = %d, must be in 1..%d", f.name, f.val, f.max)
		}
	}
	a, err := architectureOf(c.Architectures)
	if err != nil {
		return err
	}
	switch {
	case c.HiddenAct != a.act:
		return unsupported("hidden_act %q is not supported for %s, only %s", c.HiddenAct, a.name, a.act)
	case c.NumHeads%c.NumKVHeads != 0:
		return invalid("num_attention_heads (%d) is not a multiple of num_key_value_heads (%d)", c.NumHeads, c.NumKVHeads)
	case c.HeadDim%2 != 0:
		return invalid("head_dim %d is odd, but rotary embeddings need an even one", c.HeadDim)
	case !(c.RMSNormEps > 0 && c.RMSNormEps < 1):
		return invalid("rms_norm_eps = %g, must be in (0, 1)", c.RMSNormEps)
	case !(c.RopeTheta > 1) || math.IsInf(c.RopeTheta, 0):
		return invalid("rope_theta = %g, must be above 1", c.RopeTheta)
	}
	if err := c.validateLayers(a); err != nil {
		return err
	}
	return c.RopeScaling.validate()
}

// validateLayers checks the settings of sliding windows and of mixed layers.
func (c Config) validateLayers(a architecture) error {
	switch {
	case c.SlidingWindow != nil && !a.windowed && !a.mixed:
		return unsupported("sliding_window is not supported for %s", a.name)
	case c.SlidingWindow != nil && (*c.SlidingWindow < 1 || *c.SlidingWindow > 1<<24):
		return invalid("sliding_window = %d, must be in 1..%d", *c.SlidingWindow, 1<<24)
	case !a.mixed && (len(c.LayerTypes) > 0 || c.RopeLocalTheta != 0 || c.QueryScalar != 0):
		return unsupported("layer_types, rope_local_base_freq and query_pre_attn_scalar are not supported for %s", a.name)
	case !a.mixed:
		return nil
	case len(c.LayerTypes) != c.NumLayers:
		return invalid("layer_types has %d entries for %d layers", len(c.LayerTypes), c.NumLayers)
	case !(c.RopeLocalTheta > 1) || math.IsInf(c.RopeLocalTheta, 0):
		return invalid("rope_local_base_freq = %g, must be above 1", c.RopeLocalTheta)
	case !(c.QueryScalar > 0) || math.IsInf(c.QueryScalar, 0):
		return invalid("query_pre_attn_scalar = %g, must be positive", c.QueryScalar)
	}
	for l, kind := range c.LayerTypes {
		if kind != fullAttention && kind != slidingAttention {
			return unsupported("layer_types[%d] is %q; only %s and %s are supported", l, kind, fullAttention, slidingAttention)
		}
		if kind == slidingAttention && c.SlidingWindow == nil {
			return invalid("layer %d uses a sliding window, but sliding_window is null", l)
		}
	}
	return nil
}

func (r *RopeScaling) validate() error {
	if r == nil {
		return nil
	}
	if r.Kind != "linear" && r.Kind != "llama3" {
		return unsupported("rope_scaling %q is not supported, only linear and llama3", r.Kind)
	}
	if !(r.Factor >= 1) || math.IsInf(r.Factor, 0) {
		return invalid("rope_scaling.factor = %g, must be at least 1", r.Factor)
	}
	if r.Kind == "llama3" && !(r.OriginalMaxPositions > 0 && r.LowFreqFactor > 0 && r.HighFreqFactor > r.LowFreqFactor) {
		return invalid("rope_scaling llama3 needs original_max_position_embeddings and low_freq_factor < high_freq_factor")
	}
	return nil
}
