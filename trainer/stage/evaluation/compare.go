package evaluation

import (
	"strings"

	"github.com/tunemesh/tunemesh/api/contract"
)

// comparisons compares the models and the baseline by all metrics of the task. The first one
// decides the verdict: accuracy for a classification, reward accuracy for preferences, ROUGE-L for
// answers, the loss for plain texts. With fresh, it leaves out the samples that the model knows from the training.
func (m *inputs) comparisons(base, tuned measured, b baseline, fresh bool) []contract.Comparison {
	var out []contract.Comparison
	all, seed := m.units(nil, fresh), m.config.Seed
	if m.labels != nil {
		k := len(m.labels)
		out = append(out,
			compare("accuracy", all, seed, mean(hits(m.truth, base.predicted)),
				mean(hits(m.truth, tuned.predicted)), mean(hits(m.truth, b.predicted))),
			compare("macro_f1", all, seed, macroF1Of(k, m.truth, base.predicted),
				macroF1Of(k, m.truth, tuned.predicted), macroF1Of(k, m.truth, b.predicted)))
	}
	if base.preferred != nil {
		out = m.rewards(base.preferred, tuned.preferred, all)
	}
	if x, y, z := base.answered, tuned.answered, b.answered; x != nil && y != nil && z != nil {
		units := m.units(x.which, fresh)
		add := func(metric string, statistic func(*answerScores) Statistic) {
			out = append(out, compare(metric, units, seed, statistic(x), statistic(y), statistic(z)))
		}
		rouge := func(pick func(Rouge) float64) func(*answerScores) Statistic {
			return func(a *answerScores) Statistic { return mean(a.rouges(pick)) }
		}
		add("rouge_l", rouge(func(r Rouge) float64 { return r.RougeL }))
		add("rouge_lsum", rouge(func(r Rouge) float64 { return r.RougeLsum }))
		add("rouge_1", rouge(func(r Rouge) float64 { return r.Rouge1 }))
		add("rouge_2", rouge(func(r Rouge) float64 { return r.Rouge2 }))
		add("exact_match", func(a *answerScores) Statistic { return mean(a.exact) })
		add("token_f1", func(a *answerScores) Statistic { return mean(a.f1) })
		add("bleu", func(a *answerScores) Statistic { return bleuOf(a.bleu) })
	}
	var guessed Statistic
	if b.nats != nil {
		guessed = perToken(b.nats, tuned.perSample.tokens)
	}
	loss := compare("loss", all, seed, perToken(base.perSample.nats, base.perSample.tokens),
		perToken(tuned.perSample.nats, tuned.perSample.tokens), guessed)
	loss.LowerBetter = true
	return append(out, loss)
}

// which returns the samples that a metric was computed on, or nil for all.
func (m *measured) which(metric string) []int {
	if m.answered == nil || metric == "loss" || strings.HasPrefix(metric, "reward_") {
		return nil
	}
	return m.answered.which
}

func hits(truth, predicted []int) []float64 {
	out := make([]float64, len(truth))
	for i := range truth {
		if truth[i] == predicted[i] {
			out[i] = 1
		}
	}
	return out
}

// rank makes extremes sort by the answers instead of the loss.
func (m *measured) rank(samples int) {
	p, a := m.perSample, m.answered
	p.metric, p.scored, p.score = "rouge_l", make([]bool, samples), make([]float64, samples)
	for i, which := range a.which {
		p.scored[which] = true
		p.score[which] = a.l[i]
	}
}
