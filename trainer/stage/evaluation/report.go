package evaluation

import (
	"encoding/json"
	"math"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/internal/human"
)

// OutputKey is the key of Report in the stage's output.
const OutputKey = "evaluation"

// MetricsFile is the name of the artifact with the report.
const MetricsFile = "metrics.json"

// Report is the result of the evaluation.
type Report struct {
	contract.Evaluation

	Task string `json:"task"`
	// LeftOut is the number of samples left out because their prompt and the longest label
	// exceed the model's context.
	LeftOut int      `json:"left_out,omitempty"`
	Base    Scores   `json:"base"`
	Tuned   Scores   `json:"tuned"`
	Answers []Answer `json:"answers"`
	// Extremes are the samples with the worst and the best results of the tuned model, as
	// in SamplesFile.
	Extremes []Extreme `json:"worst_and_best,omitempty"`
}

// Scores holds the metrics of a model.
type Scores struct {
	*Classification // classification only
	*Generation     // other tasks only

	Loss       float64 `json:"loss"`       // mean over the tokens of the completions, nats
	Perplexity float64 `json:"perplexity"` // exp(loss)
	Tokens     int64   `json:"completion_tokens"`
}

// Generation holds the metrics of the greedy answers: means over Generated samples.
type Generation struct {
	ExactMatch float64 `json:"exact_match"`
	TokenF1    float64 `json:"token_f1"`
	Rouge              // without stemming
	Stemmed    *Rouge  `json:"rouge_stemmed,omitempty"` // with Porter's stemmer, only for English
	// RougeTokenizer is rouge_score, or unicode if rouge_score would lose a tenth or more
	// of the letters.
	RougeTokenizer string  `json:"rouge_tokenizer"`
	BLEU           float64 `json:"bleu"`          // 0 to 100, over all answers
	SentenceBLEU   float64 `json:"sentence_bleu"` // mean over the scores of the answers, with effective order
	BLEUSignature  string  `json:"bleu_signature"`
	Generated      int     `json:"generated_samples"`
}

// Answer is a test sample with the greedy answers of both models. For a classification it also
// has the predicted labels, which can differ from the answers.
type Answer struct {
	Row        int64  `json:"row"` // in the source file
	Input      string `json:"input"`
	Target     string `json:"target"`
	Base       string `json:"base"`
	Tuned      string `json:"tuned"`
	BaseLabel  string `json:"base_label,omitempty"`
	TunedLabel string `json:"tuned_label,omitempty"`
}

// perplexity returns exp(loss), but never infinity, which JSON cannot represent.
func perplexity(loss float64) float64 { return min(math.Exp(loss), math.MaxFloat64) }

// Limits for the stage's output, which the contract limits to 64 KiB.
const (
	outputBytes  = 48 << 10
	outputLabels = 24 // with more labels, the tables are only in the artifact
	answerBytes  = 1200
)

// brief returns the report for the stage's output, with long texts shortened and without large
// tables.
func (r Report) brief() Report {
	room := answerBytes
	if n := len(r.Answers); n > 0 {
		room = min(room, outputBytes/2/(6*n))
	}
	answers := make([]Answer, len(r.Answers))
	for i, a := range r.Answers {
		for _, text := range []*string{&a.Input, &a.Target, &a.Base, &a.Tuned, &a.BaseLabel, &a.TunedLabel} {
			*text = human.Clip(*text, room)
		}
		answers[i] = a
	}
	r.Answers, r.Extremes = answers, nil
	data, err := json.Marshal(r)
	for _, s := range []*Scores{&r.Base, &r.Tuned} {
		if c := s.Classification; c != nil && (len(c.Labels) > outputLabels || err != nil || len(data) > outputBytes) {
			small := *c
			small.PerClass, small.Labels, small.Confusion = nil, nil, nil
			s.Classification = &small
		}
	}
	return r
}
