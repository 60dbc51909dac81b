package evaluation

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"slices"

	"github.com/tunemesh/tunemesh/internal/human"
)

// SamplesFile is the name of the artifact with the worst and the best samples, one JSON object
// per line, the worst first.
const SamplesFile = "evaluation_samples.jsonl"

// Limits for the samples in the report: number of worst and of best ones, and bytes per text.
const (
	keptSamples = 20
	keptBytes   = 4000
)

// Extreme is a sample with one of the worst or best results of the tuned model.
type Extreme struct {
	Rank   int    `json:"rank"` // 1 is the very worst or the very best
	End    string `json:"end"`  // worst or best
	Row    int64  `json:"row"`
	Prompt string `json:"prompt"` // exact input of the model
	Target string `json:"target"`
	// Answer is the greedy answer or the predicted label. It is empty for plain texts.
	Answer     string `json:"answer,omitempty"`
	BaseAnswer string `json:"base_answer,omitempty"`
	// Score determines the order; higher is better. It is the lead of the true label over
	// the best other label in nats (classification), ROUGE-L over words of any script
	// (answers), or the negative loss per token (plain texts).
	Score     float64 `json:"score"`
	BaseScore float64 `json:"base_score"`
	Metric    string  `json:"metric"`
}

// extremes sorts the samples by the tuned model's score and returns the worst and the best ones.
// No sample is in both groups.
func (m *inputs) extremes(base, tuned measured) []Extreme {
	var list []int
	score := tuned.perSample.score
	for i := range score {
		if tuned.perSample.has(i) {
			list = append(list, i)
		}
	}
	slices.SortStableFunc(list, func(a, b int) int { return cmp.Compare(score[a], score[b]) })
	n := min(keptSamples, (len(list)+1)/2)
	var out []Extreme
	add := func(end string, rank, i int) {
		sm := &m.samples[i]
		e := Extreme{
			Rank: rank, End: end, Row: sm.Row, Prompt: human.Clip(m.tok.Decode(sm.Tokens[:sm.PromptTokens], false), keptBytes),
			Target: human.Clip(m.want(sm), keptBytes),
			Score:  score[i], BaseScore: base.perSample.score[i], Metric: tuned.perSample.metric,
		}
		if m.labels != nil {
			e.Answer, e.BaseAnswer = m.summary.Labels[tuned.predicted[i]], m.summary.Labels[base.predicted[i]]
		} else {
			e.Answer, e.BaseAnswer = human.Clip(tuned.answers[i], keptBytes), human.Clip(base.answers[i], keptBytes)
		}
		out = append(out, e)
	}
	for i := range n {
		add("worst", i+1, list[i])
	}
	for i := range min(keptSamples, len(list)-n) {
		add("best", i+1, list[len(list)-1-i])
	}
	return out
}

func writeExtremes(path string, list []Extreme) error {
	var lines bytes.Buffer
	enc := json.NewEncoder(&lines)
	enc.SetEscapeHTML(false)
	for _, e := range list {
		if err := enc.Encode(e); err != nil {
			return fmt.Errorf("evaluation: samples: %w", err)
		}
	}
	return os.WriteFile(path, lines.Bytes(), 0o644)
}
