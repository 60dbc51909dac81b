package export

import (
	"fmt"
	"math"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/data/sample"
	"github.com/tunemesh/tunemesh/trainer/lm/model"
	"github.com/tunemesh/tunemesh/trainer/lm/weights"
	"github.com/tunemesh/tunemesh/trainer/stage/evaluation"
)

// Parity compares an exported file with the tuned model, that is the base model and the adapter
// in full precision.
type Parity struct {
	Prompts     int     `json:"prompts"`
	Positions   int     `json:"positions"`         // next-token distributions compared
	MaxDelta    float64 `json:"max_delta_logit"`   // largest difference of a logit
	MaxLogit    float64 `json:"max_logit"`         // largest absolute logit of the tuned model
	MaxKL       float64 `json:"max_kl"`            // largest KL divergence, nats
	MeanKL      float64 `json:"mean_kl"`           // mean KL divergence, nats
	SameTop     float64 `json:"same_top"`          // fraction of positions with the same top token
	LimitKL     float64 `json:"limit_kl"`          // largest allowed MaxKL
	LimitMeanKL float64 `json:"limit_mean_kl"`     // largest allowed MeanKL
	Limit       float64 `json:"limit_delta_logit"` // largest allowed MaxDelta
	// TrainedDelta is the largest difference of a logit between the tuned and the base
	// model. MaxDelta should be much smaller.
	TrainedDelta float64 `json:"trained_delta_logit,omitempty"`
	DType        string  `json:"dtype"` // format of the exported matrices
	// Types counts the matrices of a GGUF file by format. Matrices with rows that are not
	// a multiple of the block size have a different format from the rest.
	Types map[string]int `json:"types,omitempty"`
	// WorstRow is the largest relative error (root mean square) of a row of weights in a
	// GGUF file, compared with the merged model. It is in Tensor.
	WorstRow float64 `json:"worst_row_error,omitempty"`
	Tensor   string  `json:"worst_tensor,omitempty"`
	// Judge is the result of the judge program, if the node has one.
	Judge *Judged `json:"judge,omitempty"`
}

// limit holds the largest allowed differences for a number format.
type limit struct {
	delta float64 // of a logit, relative to the largest one
	kl    float64 // nats, at the worst position
	mean  float64 // nats, mean over all positions
}

// limits holds the limits by number format. F32 differs only in the order of summation. BF16 keeps 8
// bits of each weight, which swallow a part of the small changes by an adapter: SmolLM2-135M, tuned on
// 90 conversations, then differs by 0.01 nats on average and by 0.09 at the worst of 40 positions,
// but in F16 by less than 0.00001. A wrong scale and a missing or transposed matrix change the
// average far more. For quantized formats the limits only exclude useless files; errors in single
// weights are found by rowLimits.
//
// In Q8_0, the logits of the tuned tunemesh-mini differ by less than 0.01 of the largest, and those of
// SmolLM2-135M by 0.04. Only a random model with an adapter larger than its weights reached 0.2, because its
// attention amplifies the rounding; llama.cpp's quantizer writes the same bytes for it (see test/gguf).
var limits = map[string]limit{
	weights.F32:  {1e-3, 1e-4, 1e-4},
	weights.F16:  {1e-2, 1e-3, 1e-3},
	weights.BF16: {8e-2, 0.5, 5e-2},
	"Q8_0":       {0.15, 0.2, 0.05},
	"Q4_K_M":     {0.8, 4, 1},
}

// rowLimits holds the largest allowed relative error (root mean square) of a row of weights:
// about twice the error for normally distributed weights.
var rowLimits = map[string]float64{"F32": 1e-6, "F16": 1e-3, "BF16": 8e-3, "Q8_0": 0.02, "Q6_K": 0.05, "Q5_0": 0.12, "Q4_K": 0.2}

// tinyWeight is the size of weights below which errors of rows are ignored. Quantized formats
// store their scales in half precision, which is too coarse there.
const tinyWeight = 1e-4

// wider returns the looser of two limits, for a file that was converted twice.
func wider(a, b limit) limit {
	return limit{max(a.delta, b.delta), max(a.kl, b.kl), max(a.mean, b.mean)}
}

const (
	parityPrompts = 8
	parityTokens  = 4   // of each completion, in addition to the end of the prompt
	promptTokens  = 128 // the last tokens of each prompt
)

// someSamples returns a few samples, evenly spread, of the test set if there is one. It returns none
// if no stage before this one made samples.
func someSamples(in contract.Input) ([]sample.Sample, error) {
	for _, name := range []string{sample.TestFile, sample.ValidationFile, sample.TrainFile} {
		f, err := in.FindName(name)
		if err != nil {
			continue
		}
		samples, err := sample.ReadFile(f.Path, 4096)
		if err != nil {
			return nil, err
		}
		var out []sample.Sample
		for i := range min(len(samples), parityPrompts) {
			out = append(out, samples[i*len(samples)/min(len(samples), parityPrompts)])
		}
		if len(out) > 0 {
			return out, nil
		}
	}
	return nil, nil
}

// probes returns the prompts of samples, or arbitrary tokens if there are none. The check compares
// the predictions after the last token of a prompt and after the first tokens of its completion.
func probes(samples []sample.Sample, cfg model.Config) []model.Probe {
	longest := promptTokens
	if w := cfg.SlidingWindow; w != nil && len(cfg.LayerTypes) == 0 {
		longest = max(1, min(longest, *w-parityTokens)) // GGUF supports this model only within the window
	}
	var out []model.Probe
	for _, s := range samples {
		if len(s.Tokens) > cfg.MaxPositions || s.PromptTokens > len(s.Tokens) {
			continue
		}
		n := s.PromptTokens
		if n == 0 { // plain text: use its beginning as prompt
			n = (len(s.Tokens) + 1) / 2
		}
		if n > 0 {
			from := max(0, n-longest)
			out = append(out, model.Probe{Tokens: s.Tokens[from:min(len(s.Tokens), n+parityTokens)], From: n - 1 - from})
		}
	}
	if len(out) > 0 {
		return out
	}
	var p model.Probe
	for i := range min(32, cfg.MaxPositions) {
		p.Tokens = append(p.Tokens, int32((i*7919+1)%cfg.VocabSize))
	}
	return []model.Probe{p}
}

// compare compares got, the logits of the exported model, with want.
func compare(prompts int, dtype string, bound limit, want, got [][]float32) Parity {
	p := Parity{Prompts: prompts, Positions: len(want), DType: dtype}
	same := 0
	for i := range want {
		bestWant, bestGot := 0, 0
		for j, w := range want[i] {
			g := got[i][j]
			d := math.Abs(float64(w) - float64(g))
			if math.IsNaN(d) {
				d = math.Inf(1)
			}
			p.MaxDelta, p.MaxLogit = max(p.MaxDelta, d), max(p.MaxLogit, math.Abs(float64(w)))
			if w > want[i][bestWant] {
				bestWant = j
			}
			if g > got[i][bestGot] {
				bestGot = j
			}
		}
		if bestWant == bestGot {
			same++
		}
		kl := divergence(want[i], got[i])
		p.MaxKL, p.MeanKL = max(p.MaxKL, kl), p.MeanKL+kl/float64(len(want))
	}
	p.SameTop = float64(same) / float64(max(1, len(want)))
	p.LimitKL, p.LimitMeanKL, p.Limit = bound.kl, bound.mean, bound.delta*max(1, p.MaxLogit)
	return p
}

// check returns an error if the differences exceed the limits.
func (p Parity) check(what string) error {
	if p.within() {
		return nil
	}
	return p.fault(what)
}

func (p Parity) within() bool {
	return p.MaxDelta <= p.Limit && p.MaxKL <= p.LimitKL && p.MeanKL <= p.LimitMeanKL
}

func (p Parity) fault(what string) *contract.Error {
	return differs("%s does not match the tuned model: logits differ by up to %.4g (allowed: %.4g), KL divergence is up to %.4g nats (allowed: %.4g), mean %.4g (allowed: %.4g), over %d positions",
		what, p.MaxDelta, p.Limit, p.MaxKL, p.LimitKL, p.MeanKL, p.LimitMeanKL, p.Positions)
}

func differs(format string, args ...any) *contract.Error {
	return &contract.Error{
		Class: contract.ClassInternal, Code: "EXPORT_DIFFERS", Message: fmt.Sprintf(format, args...),
		Hint: "the adapter is intact and can be used; if its weights are very large, train with a lower learning rate, use an F32 base model, or remove the format from export.gguf",
	}
}

// divergence returns KL(p || q) in nats for two distributions given as logits.
func divergence(p, q []float32) float64 {
	lp, lq := evaluation.LogSum(p), evaluation.LogSum(q)
	sum := 0.0
	for i := range p {
		a, b := float64(p[i])-lp, float64(q[i])-lq
		sum += math.Exp(a) * (a - b)
	}
	if math.IsNaN(sum) {
		return math.Inf(1)
	}
	return max(0, sum)
}
