package training

import (
	"fmt"
	"math"
	"time"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/plan"
	"github.com/tunemesh/tunemesh/trainer/stage/training/watch"
)

// checkStep checks the figures of a step for signs of trouble. A NaN or infinite loss ends the
// training. Other alarms are warnings, unless training.on_divergence is stop. They name the rows of the
// step and say what to do.
func (t *trainer) checkStep(s watch.Step, indexes []int) error {
	usual, spike := t.state.Watch.Spike(s.Loss)
	alarms := t.state.Watch.See(s)
	if spike && len(alarms) == 0 {
		at := int64(s.Number)
		t.emit.Emit(contract.Event{Step: &at, ErrorCode: contract.CodeLossSpike,
			Message: fmt.Sprintf("the loss of step %d is %.2f, but usually it is %.2f", s.Number, s.Loss, usual),
			Fields:  map[string]any{"step": s.Number, "loss": s.Loss, "median": usual, "rows": t.rowsOf(indexes)}})
	}
	for _, a := range alarms {
		fix, change := plan.Remedy(a.Code, t.config.Training.LearningRate)
		if fix != "" {
			a.Figures["advice"] = fix
		}
		if len(change) > 0 {
			a.Figures["config_patch"] = contract.Patch(change)
		}
		if a.Code != watch.ThroughputCollapse {
			a.Figures["rows"] = t.rowsOf(indexes)
		}
		if a.Code == watch.Diverged || t.config.Training.OnDivergence == "stop" {
			return t.stopFor(a)
		}
		a.Figures["step"] = s.Number
		t.emit.Warn(a.Code, a.Message, a.Figures)
	}
	if t.state.Watch.Recovered() {
		t.over(contract.CodeThroughputCollapse, fmt.Sprintf("training is fast again since step %d", s.Number))
	}
	return nil
}

// over reports the end of a problem that has this code. The control plane tells an event of level
// INFO from the warning before it, and the alert ends.
func (t *trainer) over(code, message string) {
	t.emit.Emit(contract.Event{Level: contract.LevelInfo, ErrorCode: code, Message: message})
}

// rowsOf returns the rows of samples in the data file.
func (t *trainer) rowsOf(indexes []int) []int64 {
	rows := make([]int64, 0, len(indexes))
	for _, i := range indexes[:min(len(indexes), 32)] {
		rows = append(rows, int64(t.train[i].Row))
	}
	return rows
}

// diverged returns the error for a loss that is not finite. A retry would not help.
func (t *trainer) diverged(loss, norm float64) error {
	return t.stopFor(watch.Alarm{Code: watch.Diverged, Since: t.state.Step,
		Message: fmt.Sprintf("the loss is %.4g and the gradient norm %.4g", loss, norm),
		Figures: map[string]any{"step": t.state.Step, "loss": fmt.Sprint(loss), "grad_norm": fmt.Sprint(norm)}})
}

// stopFor returns the error that ends the stage. It names the newest checkpoint from before
// the alarm and announces it, so that the agent copies it to the object store.
func (t *trainer) stopFor(a watch.Alarm) error {
	e := &contract.Error{
		Class: contract.ClassConfig, Code: a.Code, Field: "training.learning_rate", Figures: a.Figures,
		Message: fmt.Sprintf("training stopped at step %v of %d: %s", a.Figures["step"], t.total, a.Message),
		Hint:    t.slower() + "; or raise training.warmup_ratio, or lower training.max_grad_norm",
	}
	if a.Code == watch.ThroughputCollapse {
		e.Class, e.Field, e.Hint = contract.ClassTransient, "", "check what else is running on the node; the next attempt continues from the last checkpoint"
	}
	if a.Code == watch.LossFlat {
		e.Hint = "raise training.learning_rate or training.rank, or check that the answers can be derived from the inputs"
	}
	name, step := t.lastGood(a.Since)
	if name == "" {
		e.Message += "; there is no checkpoint from before that"
		return e
	}
	e.Message += fmt.Sprintf("; the last good checkpoint is %s at step %d", name, step)
	e.Figures["checkpoint"], e.Figures["checkpoint_step"] = name, step
	at := int64(step)
	t.emit.Emit(contract.Event{Level: contract.LevelInfo,
		Message: "keeping checkpoint " + name + ", the last good one", Step: &at, Checkpoint: name})
	return e
}

// slower advises a lower learning rate: the usual one for a model of this size, or a third of a rate
// that is not much higher.
func (t *trainer) slower() string {
	rate, lower := t.config.Training.LearningRate, t.config.Training.LearningRate/3
	if s, err := t.planShape(); err == nil {
		usual, _ := plan.LearningRate(s.Parameters(), t.config.Training.Objective)
		lower = min(lower, usual)
	}
	return fmt.Sprintf("lower training.learning_rate from %.2g to %.2g", rate, lower)
}

// lastGood returns the newest valid checkpoint from before step since.
func (t *trainer) lastGood(since int) (name string, step int) {
	t.settleAnyway()
	names, err := t.store.list()
	if err != nil {
		return "", 0
	}
	for _, n := range names {
		state, err := t.store.check(n, t.fingerprint)
		if err == nil && state.Step < since && (name == "" || state.Step > step) {
			name, step = n, state.Step
		}
	}
	return name, step
}

// A step counts as stalled if it takes stallFactor times longer than usual and at least
// stallAtLeast.
const (
	stallFactor  = 10
	stallAtLeast = 30 * time.Second
)

// warnIfStalled warns if the step with this many tokens takes too long. The caller calls ended when
// the step ends.
func (t *trainer) warnIfStalled(tokens int64) (ended func()) {
	usual := t.state.Watch.MedianSeconds(int(tokens))
	if usual == 0 {
		usual = math.Inf(1) // not enough steps to compare with
	}
	limit := max(stallAtLeast, time.Duration(min(usual*stallFactor, 1e9)*float64(time.Second)))
	number, emit, began, warned := t.state.Step+1, t.emit, time.Now(), make(chan struct{})
	timer := time.AfterFunc(limit, func() {
		defer close(warned)
		emit.Warn(contract.CodeStepStalled,
			fmt.Sprintf("step %d has been running for %v; similar steps took %.1f s", number, limit.Round(time.Second), usual),
			map[string]any{"step": number, "seconds": limit.Seconds(), "usual_seconds": usual})
	})
	return func() {
		if timer.Stop() {
			return
		}
		<-warned
		t.over(contract.CodeStepStalled, fmt.Sprintf("step %d has ended after %v", number, time.Since(began).Round(time.Second)))
	}
}
