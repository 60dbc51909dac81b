package training

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/engine"
	"github.com/tunemesh/tunemesh/trainer/lm/preference"
	"github.com/tunemesh/tunemesh/trainer/stage/progress"
	"github.com/tunemesh/tunemesh/trainer/stage/training/history"
	"github.com/tunemesh/tunemesh/trainer/stage/training/watch"
)

// loop runs the remaining steps. If ctx ends, it saves a checkpoint and returns ctx's error.
func (t *trainer) loop(ctx context.Context) error {
	t.began, t.startTokens, t.startSamples = time.Now(), t.state.Tokens, t.state.Samples
	t.saved = t.began
	err := t.steps(ctx)
	if err == nil {
		return t.settle()
	}
	if ctx.Err() == nil || !errors.Is(err, ctx.Err()) || t.state.Step == 0 {
		return err
	}
	t.settleAnyway()
	if failure := t.checkpoint("step_"+strconv.Itoa(t.state.Step), true); failure != nil {
		t.warnUnsaved(failure)
	}
	t.settleAnyway()
	return err
}

func (t *trainer) steps(ctx context.Context) error {
	perEpoch := t.order.StepsPerEpoch()
	if t.state.Step == 0 && len(t.state.Log.Evaluations) == 0 {
		loss, ok, err := t.evaluate(ctx) // the loss before the training
		if err != nil {
			return err
		}
		if ok {
			t.state.Reference = &loss
		}
	}
	if t.state.Unevaluated { // the last attempt was stopped during an evaluation
		t.state.Unevaluated = false
		if err := t.milestones(ctx, perEpoch, t.state.Step == t.total); err != nil {
			return err
		}
	}
	t.report = progress.NewLong(t.emit, "steps", int64(t.state.Step), int64(t.total), time.Now)
	var steps [][]int
	epoch := -1
	window := t.newWindow()
	for t.state.Step < t.total && !t.state.Stopped {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err := t.settled(); err != nil {
			return err
		}
		if e := t.state.Step / perEpoch; e != epoch {
			epoch, steps = e, t.order.Epoch(e)
		}
		norm, rate, err := t.step(ctx, steps[t.state.Step%perEpoch])
		if err != nil {
			return err
		}
		t.state.Step++
		t.state.Epoch = float64(t.state.Step) / float64(perEpoch)
		last := t.state.Step == t.total
		if t.state.Step%t.config.Training.LoggingSteps == 0 || last {
			t.log(window, norm, rate)
			window = t.newWindow()
		} else {
			t.report.At(int64(t.state.Step))
		}
		if err := t.milestones(ctx, perEpoch, last); err != nil {
			return err
		}
	}
	return nil
}

// milestones evaluates and saves a checkpoint if either is due.
func (t *trainer) milestones(ctx context.Context, perEpoch int, last bool) error {
	c := t.config.Training
	within := t.state.Step % perEpoch
	// part returns how many evaluations are due up to a step.
	part := func(step int) int { return step * c.EvaluationsPerEpoch / perEpoch }
	name, announce := "", false
	switch {
	case within == 0:
		name, announce = "epoch_"+strconv.Itoa(t.state.Step/perEpoch), true
	case last: // max_steps ends the training within an epoch
		name, announce = "epoch_"+strconv.Itoa(t.state.Step/perEpoch+1), true
	case t.checkpointDue():
		name = "step_" + strconv.Itoa(t.state.Step)
	}
	if last || part(t.state.Step) != part(t.state.Step-1) {
		loss, ok, err := t.evaluate(ctx)
		if err != nil {
			t.state.Unevaluated = true
			return err
		}
		if ok && t.recordLoss(loss) {
			if name == "" {
				name = "step_" + strconv.Itoa(t.state.Step)
			}
			announce = true
			t.state.Best.Checkpoint = name
		}
		if t.state.Stopped && name == "" {
			name, announce = "step_"+strconv.Itoa(t.state.Step), true
		}
	}
	if name == "" {
		return nil
	}
	return t.checkpoint(name, announce)
}

// step runs one optimizer step on the samples with these indexes. If ctx ends before that, the
// step has no effect.
func (t *trainer) step(ctx context.Context, indexes []int) (norm, rate float64, err error) {
	before := t.state
	step := engine.Step{FirstMicro: t.state.Micro, Rate: t.rate.At(t.state.Step), MaxNorm: t.config.Training.MaxGradNorm}
	micros := t.micros(indexes)
	for _, i := range indexes {
		t.state.Tokens += int64(t.order.Lengths[i])
	}
	t.state.Micro += uint64(len(micros))
	t.state.Samples += int64(len(indexes))
	step.Between = func(done int) error {
		t.report.Within(int64(t.state.Step), float64(done)/float64(len(micros)))
		return ctx.Err()
	}
	tokens := t.state.Tokens - before.Tokens
	ended, steady := t.warnIfStalled(tokens), t.report.Steady()
	began := time.Now()
	u, rewards, err := t.update(ctx, step, micros)
	seconds := time.Since(began).Seconds()
	ended()
	steady()
	if err != nil && ctx.Err() != nil && errors.Is(err, ctx.Err()) {
		t.state = before
		return 0, 0, err
	}
	if err != nil {
		return 0, 0, fmt.Errorf("training: step %d: %w", t.state.Step+1, err)
	}
	if err := t.count(u); err != nil {
		return 0, 0, err
	}
	if err := t.checkStep(watch.Step{
		Number: t.state.Step + 1, Loss: u.LossSum / float64(u.Targets), GradNorm: u.Norm, Tokens: int(tokens), Seconds: seconds,
		WarmingUp: t.state.Step < t.rate.Warmup, Skipped: u.Skipped,
	}, indexes); err != nil {
		return 0, 0, err
	}
	t.state.WindowLoss += u.LossSum
	t.state.WindowTargets += int64(u.Targets)
	t.state.WindowRewards.Merge(rewards)
	if t.state.Step == 0 {
		t.state.FirstLoss = u.LossSum / float64(u.Targets)
	}
	return u.Norm, step.Rate, nil
}

// update runs the optimizer step on these micro-batches. For preference training, the loss that it
// returns is that of the objective, and its targets are the samples.
func (t *trainer) update(ctx context.Context, step engine.Step, micros [][]int) (engine.Update, preference.Tally, error) {
	if t.prefers() {
		result, err := t.compare(ctx, &step, micros)
		if err != nil {
			return engine.Update{}, result.tally, err
		}
		u, err := t.engine.Step(step)
		u.LossSum, u.Targets = result.loss, len(result.scores)
		return u, result.tally, err
	}
	for _, micro := range micros {
		step.Micro = append(step.Micro, sequences(t.train, micro))
	}
	u, err := t.engine.Step(step)
	return u, preference.Tally{}, err
}

// maxSkips is the number of consecutive steps that can overflow in half precision. The loss
// scale is halved each time, from 2^16 down to 1.
const maxSkips = 20

func (t *trainer) count(u engine.Update) error {
	if !u.Skipped {
		t.state.OptimStep++
		t.skipped = 0
		return nil
	}
	t.skipped++
	if t.skipped > maxSkips {
		return t.diverged(u.LossSum/float64(u.Targets), u.Norm)
	}
	return nil
}

func bad(v float64) bool { return math.IsNaN(v) || math.IsInf(v, 0) }

// window holds the time and the counters at the last line of the log.
type window struct {
	at              time.Time
	samples, tokens int64
}

func (t *trainer) newWindow() window { return window{time.Now(), t.state.Samples, t.state.Tokens} }

// log adds a step to the log and emits a metric event.
func (t *trainer) log(w window, norm, rate float64) {
	loss := t.state.WindowLoss / float64(t.state.WindowTargets)
	rewards := t.state.WindowRewards.Rewards()
	t.state.WindowLoss, t.state.WindowTargets, t.state.WindowRewards = 0, 0, preference.Tally{}
	t.state.Log.Steps = append(t.state.Log.Steps, history.Step{
		Step: t.state.Step, Epoch: t.state.Epoch, Loss: loss, LearningRate: rate, GradNorm: norm, Tokens: t.state.Tokens, Rewards: rewards,
	})
	spent := max(time.Since(w.at).Seconds(), 1e-9)
	step, epoch := int64(t.state.Step), t.state.Epoch
	samples, tokens := float64(t.state.Samples-w.samples)/spent, float64(t.state.Tokens-w.tokens)/spent
	t.emit.Emit(contract.Event{
		Level: contract.LevelMetric, Step: &step, Epoch: &epoch, Loss: &loss, LearningRate: &rate, GradNorm: &norm,
		SamplesPerSec: &samples, TokensPerSec: &tokens,
		Progress: t.report.Progress(step), Fields: rewardFields("", rewards),
	})
}

// evaluate computes the loss on the validation set.
func (t *trainer) evaluate(ctx context.Context) (loss float64, ok bool, err error) {
	if len(t.validation) == 0 {
		return 0, false, nil
	}
	report := progress.New(t.emit, "validation samples", int64(len(t.validation)), time.Now)
	defer report.Steady()()
	loss, rewards, err := t.validationLoss(ctx, func(seen int) { report.At(int64(seen)) }) // silent for the first half second
	if err != nil {
		return 0, false, err
	}
	if bad(loss) {
		return 0, false, t.diverged(loss, 0)
	}
	// After a resume, this evaluation may already be in the log.
	if e := t.state.Log.Evaluations; len(e) == 0 || e[len(e)-1].Step != t.state.Step {
		t.state.Log.Evaluations = append(e, history.Evaluation{Step: t.state.Step, Epoch: t.state.Epoch, EvalLoss: loss, Rewards: rewards})
	}
	step, epoch := int64(t.state.Step), t.state.Epoch
	t.emit.Emit(contract.Event{Level: contract.LevelMetric, Step: &step,
		Epoch: &epoch, EvalLoss: &loss, Fields: rewardFields("eval_", rewards)})
	return loss, true, nil
}

// validationLoss computes the mean loss on the validation set. It calls at with the number of samples
// seen.
func (t *trainer) validationLoss(ctx context.Context, at func(seen int)) (float64, *preference.Rewards, error) {
	batches := t.batches(t.lengths(t.validation))
	if t.prefers() {
		result, err := t.judge(ctx, t.validation, t.reference.Validation, batches, at)
		return result.loss / float64(len(t.validation)), result.tally.Rewards(), err
	}
	var sum float64
	var targets, seen int
	for _, indexes := range batches {
		if ctx.Err() != nil {
			return 0, nil, ctx.Err()
		}
		at(seen)
		seen += len(indexes)
		s, n, err := t.engine.Loss(sequences(t.validation, indexes))
		if err != nil {
			return 0, nil, fmt.Errorf("training: evaluation at step %d: %w", t.state.Step, err)
		}
		sum, targets = sum+s, targets+n
	}
	return sum / float64(targets), nil, nil
}
