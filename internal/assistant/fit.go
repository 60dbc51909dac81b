package assistant

import (
	"fmt"
	"math"
	"slices"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
)

// Limits for the readings of a healthy curve.
const (
	risen      = 0.08 // of the best validation loss: beyond this, the model learns its rows by heart
	unfinished = 0.09 // part of the whole fall that happens at the end of a training run that stopped too early
	fewSteps   = 40   // in which a model seldom learns all it can
)

// fit tells whether the model has learned too little, enough, or the rows by heart. outcome is what to say
// about a training run that has learned enough.
func (r Run) fit(train, eval curve, outcome string) api.AdviceFinding {
	evals := eval.points
	if len(evals) > 1 && evals[0].Step == 0 {
		evals = evals[1:] // the first one is from before the training
	}
	best := api.MetricPoint{Value: math.Inf(1)}
	for _, p := range evals {
		if p.Value < best.Value {
			best = p
		}
	}
	if len(evals) >= 3 || len(evals) == 2 && len(eval.points) == 3 {
		last := evals[len(evals)-1]
		if rise := (last.Value - best.Value) / max(best.Value, 1e-9); rise > risen && last.Value-best.Value > 0.01*eval.start {
			f := api.AdviceFinding{Rule: "overfitting", Confidence: round2(min(0.65+rise, 0.97)), Evidence: at(best, last),
				Message: fmt.Sprintf("the model has learned its rows by heart (overfitting): the validation loss was lowest (%.3f) %s and rose to %.3f", best.Value, moment(best), last.Value),
				Fix:     "train for fewer epochs, or add more and more varied rows"}
			if best.Epoch > 0 {
				f.ConfigPatch = contract.Patch(map[string]any{"training.epochs": int(math.Ceil(best.Epoch)), "training.load_best": true})
			}
			return f
		}
	}
	left, c := train.unfinished()/1.4, train // rough curves seem to fall a little longer
	if n := len(eval.points); n >= 2 && eval.points[0].Value > eval.points[n-1].Value {
		first, untrained := eval.points[0].Value, eval.points[0].Step == 0
		if !untrained {
			first = max(first, train.start) // most of the fall may have come before
		}
		whole := first - eval.points[n-1].Value
		k := max(1, (n-1)/4) // the last quarter, at least one evaluation
		switch {
		case untrained && !eval.settled() &&
			(whole < 0.06*first || eval.points[n-1].Step < fewSteps && whole < 0.3*first): // it has hardly begun to learn
			left = 0.25
		case n >= 3 || !untrained:
			left = (eval.points[n-1-k].Value - eval.points[n-1].Value) / whole
		}
	}
	if len(c.points) < 2 {
		c = eval
	}
	if len(c.points) == 0 {
		return api.AdviceFinding{}
	}
	if c.end >= c.start && len(eval.points) >= 2 { // noise hides the fall
		c = eval
	}
	last := c.points[len(c.points)-1]
	if left > unfinished && r.Finished {
		f := api.AdviceFinding{Rule: "underfitting", Confidence: round2(min(0.6+left, 0.95)), Evidence: at(c.points[0], last),
			Message: fmt.Sprintf("the training run ended too early (underfitting): the loss fell from %.3f to %.3f and was still falling", c.first(), c.end),
			Fix:     "train for more epochs"}
		settings := map[string]any{"training.epochs": 2 * max(r.Settings.Epochs, 1)}
		if limit := r.Settings.MaxSteps; limit > 0 && r.lastStep() >= int64(limit) { // more epochs would change nothing
			settings, f.Fix = map[string]any{"training.max_steps": nil}, "raise or remove training.max_steps, which ended it"
		} else if r.Settings.OwnRate {
			settings = map[string]any{"training.learning_rate": nil}
			f.Fix = "use the automatic learning rate, or train for more epochs"
		}
		f.ConfigPatch = contract.Patch(settings)
		return f
	}
	if left > unfinished {
		return api.AdviceFinding{Rule: "learning", Confidence: 0.85, Evidence: at(c.points[0], last),
			Message: fmt.Sprintf("the training run is going well: the loss has fallen from %.3f to %.3f and is still falling", c.first(), c.end)}
	}
	f := api.AdviceFinding{Rule: "converged", Confidence: round2(min(0.9-left, 0.95)), Evidence: at(c.points[0], last),
		Message: fmt.Sprintf("the training run %s: the loss fell from %.3f to %.3f and has become flat", outcome, c.first(), c.end)}
	// From which evaluation on was nothing gained?
	for _, p := range evals {
		if p.Value <= best.Value*1.01 && p.Epoch > 0 && p.Epoch <= last.Epoch-0.9 {
			f.Fix = fmt.Sprintf("%s the validation loss was as good as at the end, so fewer epochs would do", moment(p))
			f.ConfigPatch = contract.Patch(map[string]any{"training.epochs": int(math.Ceil(p.Epoch))})
			break
		}
	}
	return f
}

func (r Run) lastStep() (step int64) {
	for _, p := range slices.Concat(r.Loss, r.EvalLoss) {
		step = max(step, p.Step)
	}
	return step
}
