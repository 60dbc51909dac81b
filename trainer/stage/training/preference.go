package training

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"time"

	"github.com/tunemesh/tunemesh/trainer/data/sample"
	"github.com/tunemesh/tunemesh/trainer/engine"
	"github.com/tunemesh/tunemesh/trainer/lm/model"
	"github.com/tunemesh/tunemesh/trainer/lm/preference"
	"github.com/tunemesh/tunemesh/trainer/stage/progress"
)

// referenceName is the file of a checkpoint with the reference of preference training.
const referenceName = "reference.json"

// logProbs are the log-probabilities of the two answers of a sample (see answers).
type logProbs [2]float64

// reference holds what the model thought of all answers before the first step. Checkpoints keep it, so
// that a continued training run compares with the same numbers.
type reference struct {
	Train      []logProbs `json:"train"`
	Validation []logProbs `json:"validation"`
}

// refer reads the reference from the checkpoint, or computes it.
func (t *trainer) refer(ctx context.Context) error {
	if !t.prefers() || t.config.Training.Objective == preference.ORPO {
		return nil
	}
	if t.found != "" {
		data, err := os.ReadFile(filepath.Join(t.store.Dir, t.found, referenceName))
		if err == nil {
			err = json.Unmarshal(data, &t.reference)
		}
		if err == nil && (len(t.reference.Train) != len(t.train) || len(t.reference.Validation) != len(t.validation)) {
			err = fmt.Errorf("it has %d and %d samples, want %d and %d",
				len(t.reference.Train), len(t.reference.Validation), len(t.train), len(t.validation))
		}
		if err != nil {
			return fmt.Errorf("training: checkpoint %s: %s: %w", t.found, referenceName, err)
		}
		return nil
	}
	report := progress.New(t.emit, "samples scored before the training", int64(len(t.train)+len(t.validation)), time.Now)
	defer report.Steady()()
	done := 0
	for _, part := range []struct {
		list []sample.Sample
		to   *[]logProbs
	}{{t.train, &t.reference.Train}, {t.validation, &t.reference.Validation}} {
		found, err := t.logProbs(ctx, part.list, t.batches(t.lengths(part.list)), func(n int) { report.At(int64(done + n)) })
		if err != nil {
			return err
		}
		*part.to, done = found, done+len(part.list)
	}
	return nil
}

// saveReference adds the reference to a checkpoint.
func (t *trainer) saveReference(dir string) error {
	if t.reference.Train == nil {
		return nil
	}
	data, err := json.Marshal(t.reference)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, referenceName), data, 0o644)
}

// logProbs returns the log-probabilities of the samples with these indexes, in this order. It calls at
// with the number of finished ones.
func (t *trainer) logProbs(ctx context.Context, list []sample.Sample, batches [][]int, at func(done int)) ([]logProbs, error) {
	var out []logProbs
	for _, batch := range batches {
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		at(len(out))
		from := len(out)
		out = append(out, make([]logProbs, len(batch))...)
		var sequences [2][]model.Sequence
		for _, i := range batch {
			a, b := t.answers(list, i)
			sequences[0], sequences[1] = append(sequences[0], a), append(sequences[1], b)
		}
		for k, answers := range sequences { // one after the other, because both may not fit into memory
			losses, err := t.engine.Losses(answers)
			if err != nil {
				return nil, fmt.Errorf("training: comparing answers at step %d: %w", t.state.Step, err)
			}
			for j, loss := range losses {
				out[from+j][k] = -loss
			}
		}
	}
	return out, nil
}

// judged is the result of an objective for some samples.
type judged struct {
	scores []preference.Score
	loss   float64 // sum
	tally  preference.Tally
}

// judge scores the samples with these indexes.
func (t *trainer) judge(ctx context.Context, list []sample.Sample, before []logProbs, batches [][]int, at func(done int)) (judged, error) {
	now, err := t.logProbs(ctx, list, batches, at)
	if err != nil {
		return judged{}, err
	}
	examples := make([]preference.Example, 0, len(now))
	for _, batch := range batches {
		for _, i := range batch {
			s, p := &list[i], now[len(examples)]
			e := preference.Example{Bad: s.Judged == sample.Bad}
			e.Answer = preference.Answer{LogProb: p[0], Tokens: s.LossTokens()}
			e.Other.LogProb = p[1]
			if s.Rejected != nil {
				e.Other.Tokens = s.Rejected.LossTokens()
			}
			if before != nil {
				e.Answer.Reference, e.Other.Reference = before[i][0], before[i][1]
			}
			examples = append(examples, e)
		}
	}
	c := t.config.Training
	out := judged{scores: preference.Scores(c.Objective, c.Beta, examples)}
	for _, s := range out.scores {
		out.loss += s.Loss
	}
	out.tally.Add(c.Objective, examples, out.scores)
	return out, nil
}

// compare prepares a step that makes good answers likelier than bad ones: each answer gets the
// derivative of the objective as its weight. The scores are computed without dropout.
func (t *trainer) compare(ctx context.Context, step *engine.Step, micros [][]int) (judged, error) {
	result, err := t.judge(ctx, t.train, t.reference.Train, micros, func(int) {})
	if err != nil {
		return result, err
	}
	scores := result.scores
	for _, micro := range micros {
		var batch []model.Sequence
		for _, i := range micro {
			a, b := t.answers(t.train, i)
			batch = append(batch, weighted(a, -scores[0].Slope))
			if t.train[i].Rejected != nil {
				batch = append(batch, weighted(b, -scores[0].OtherSlope))
			}
			scores = scores[1:]
		}
		step.Micro = append(step.Micro, batch)
	}
	step.Divisor = len(result.scores)
	return result, nil
}

// rewardFields returns the metrics of an event.
func rewardFields(prefix string, r *preference.Rewards) map[string]any {
	if r == nil {
		return nil
	}
	short := func(v float64) float64 { return math.Round(v*1e4) / 1e4 }
	return map[string]any{prefix + "reward_margin": short(r.Margin), prefix + "reward_accuracy": short(r.Accuracy),
		prefix + "reward_chosen": short(r.Chosen), prefix + "reward_rejected": short(r.Rejected)}
}
