package evaluation

import (
	"context"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/data/sample"
)

// preferred holds the log-probabilities that a model gives to the answers of preference data.
type preferred struct {
	answer   []float64 // the chosen one, or the one that was judged
	rejected []float64
}

// scorePreference computes the rest of a preference's scores. It removes bad answers from the loss.
func (m *inputs) scorePreference(ctx context.Context, mod Model, p *perSample) (*preferred, error) {
	n := len(m.samples)
	out := &preferred{answer: make([]float64, n), rejected: make([]float64, n)}
	for i, nats := range p.nats {
		if out.answer[i] = -nats; m.samples[i].Judged == sample.Bad {
			p.nats[i], p.tokens[i] = 0, 0
		}
	}
	err := m.losses(ctx, mod, out.rejected, make([]int64, n), func(s *sample.Sample) ([]int32, [][2]int) {
		if s.Rejected == nil {
			return s.Tokens[:1], nil
		}
		return s.Rejected.Tokens, s.Rejected.Loss
	}, func(int) {})
	for i := range out.rejected {
		out.rejected[i] = -out.rejected[i]
	}
	return out, err
}

// rewards compares how the training has changed the probabilities of good and bad answers. A pair is
// right if the chosen answer has gained more than the rejected one; a single answer, if it has become
// likelier and is good, or has not and is bad. The base model has changed nothing, which is as good as
// tossing a coin.
func (m *inputs) rewards(base, tuned *preferred, units [][]int) []contract.Comparison {
	n, beta := len(m.samples), m.config.Training.Beta
	coin, right, none, margin := make([]float64, n), make([]float64, n), make([]float64, n), make([]float64, n)
	pairs := true
	for i := range m.samples {
		margin[i] = beta * (tuned.answer[i] - base.answer[i] - tuned.rejected[i] + base.rejected[i])
		if m.samples[i].Judged == sample.Bad {
			margin[i] = -margin[i]
		}
		pairs = pairs && m.samples[i].Judged == ""
		switch coin[i] = 0.5; {
		case margin[i] > 0:
			right[i] = 1
		case margin[i] == 0:
			right[i] = 0.5
		}
	}
	out := []contract.Comparison{compare("reward_accuracy", units, m.config.Seed, mean(coin), mean(right), nil)}
	if pairs {
		out = append(out, compare("reward_margin", units, m.config.Seed, mean(none), mean(margin), nil))
	}
	return out
}
