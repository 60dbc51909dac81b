package evaluation

import (
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/data/profile"
	"github.com/tunemesh/tunemesh/trainer/data/sample"
	"github.com/tunemesh/tunemesh/trainer/lm/model"
)

// batchTokens is the number of tokens in a batch: enough for efficient matrix products, but few
// enough to fit into the caches.
const batchTokens = 2048

// perSample holds the results of each sample, by index.
type perSample struct {
	nats   []float64 // summed over the correct completion
	tokens []int64   // number of tokens of that completion
	score  []float64 // sort key for extremes; higher is better
	metric string    // name of score
	scored []bool    // nil: all have a score
}

func (p *perSample) has(i int) bool { return p.scored == nil || p.scored[i] }

func (m *inputs) newPerSample(metric string) *perSample {
	n := len(m.samples)
	return &perSample{nats: make([]float64, n), tokens: make([]int64, n), score: make([]float64, n), metric: metric}
}

// score scores a model. It calls done with the number of samples finished.
func (m *inputs) score(ctx context.Context, mod Model, done func(n int)) (measured, error) {
	if m.labels != nil {
		return m.scoreLabels(ctx, mod, done)
	}
	return m.scoreLoss(ctx, mod, done)
}

// scoreLabels predicts a label for each sample. This also gives the loss, because the correct
// completion is one of the labels.
func (m *inputs) scoreLabels(ctx context.Context, mod Model, done func(int)) (measured, error) {
	out := measured{predicted: make([]int, len(m.samples)), perSample: m.newPerSample("margin_nats")}
	for batch := range slices.Chunk(m.samples, mod.AtOnce()) {
		if err := ctx.Err(); err != nil {
			return measured{}, err
		}
		prompts := make([][]int32, len(batch))
		for i, s := range batch {
			prompts[i] = s.Tokens[:s.PromptTokens]
		}
		found, err := mod.Score(prompts, m.labels)
		if err != nil {
			return measured{}, fmt.Errorf("evaluation: score %s: %w", rows(batch[0], len(batch)), err)
		}
		out.logprobs = append(out.logprobs, found...)
		done(len(batch))
	}
	for i, logprobs := range out.logprobs {
		best, other, truth := math.Inf(-1), math.Inf(-1), m.truth[i]
		for label, sum := range logprobs {
			if sum > best {
				out.predicted[i], best = label, sum
			}
			if label != truth {
				other = max(other, sum)
			}
		}
		out.perSample.nats[i], out.perSample.tokens[i] = -logprobs[truth], int64(len(m.labels[truth]))
		if out.perSample.score[i] = logprobs[truth]; len(m.labels) > 1 {
			out.perSample.score[i] -= other
		}
	}
	c, err := Classify(m.summary.Labels, m.truth, out.predicted)
	if err != nil {
		return measured{}, err
	}
	out.scores, err = out.perSample.loss()
	out.scores.Classification = &c
	return out, err
}

// scoreLoss computes the loss of each sample. In preference data, only good answers count.
func (m *inputs) scoreLoss(ctx context.Context, mod Model, done func(int)) (measured, error) {
	out := measured{perSample: m.newPerSample("negative_loss")}
	p := out.perSample
	err := m.losses(ctx, mod, p.nats, p.tokens, func(s *sample.Sample) ([]int32, [][2]int) { return s.Tokens, s.Loss }, done)
	if err != nil {
		return measured{}, err
	}
	for i := range m.samples {
		p.score[i] = -p.nats[i] / float64(max(1, p.tokens[i]))
	}
	if m.summary.Task == profile.Preference {
		if out.preferred, err = m.scorePreference(ctx, mod, p); err != nil {
			return measured{}, err
		}
	}
	out.scores, err = p.loss()
	return out, err
}

// losses computes the loss of a sequence of each sample and its number of tokens with loss.
func (m *inputs) losses(ctx context.Context, mod Model, nats []float64,
	tokens []int64, of func(*sample.Sample) ([]int32, [][2]int), done func(int)) error {
	for i := 0; i < len(m.samples); {
		if err := ctx.Err(); err != nil {
			return err
		}
		var batch []model.Sequence
		first := i
		for n := 0; i < len(m.samples); i++ {
			ids, loss := of(&m.samples[i])
			if n += len(ids); len(batch) > 0 && n > batchTokens {
				break
			}
			w := make([]float32, len(ids))
			for _, r := range loss {
				for j := max(r[0], 1); j < r[1]; j++ { // nothing predicts the first token
					w[j] = 1
					tokens[i]++
				}
			}
			batch = append(batch, model.Sequence{Tokens: ids, Weights: w})
		}
		found, err := mod.Losses(batch)
		if err != nil {
			return fmt.Errorf("evaluation: loss: %w", err)
		}
		copy(nats[first:], found)
		done(len(batch))
	}
	return nil
}

// loss returns the mean loss. It adds in the order of the samples, so that the result is always
// exactly the same.
func (p *perSample) loss() (Scores, error) {
	nats, tokens := 0.0, int64(0)
	for i := range p.nats {
		nats, tokens = nats+p.nats[i], tokens+p.tokens[i]
	}
	loss := nats / float64(max(1, tokens)) // a test set can have only bad answers
	if math.IsNaN(loss) || math.IsInf(loss, 0) {
		return Scores{}, &contract.Error{Class: contract.ClassBadInput, Code: "LOSS_NOT_FINITE",
			Message: fmt.Sprintf("the model's loss is %v", loss), Hint: "the training has diverged; lower training.learning_rate"}
	}
	return Scores{Loss: loss, Perplexity: perplexity(loss), Tokens: tokens}, nil
}

// rows names n samples by the first one.
func rows(first sample.Sample, n int) string {
	if n == 1 {
		return fmt.Sprintf("row %d", first.Row)
	}
	return fmt.Sprintf("row %d and %d others", first.Row, n-1)
}
