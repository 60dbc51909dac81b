package assistant

import (
	"fmt"
	"math"
	"slices"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/internal/human"
	"github.com/tunemesh/tunemesh/trainer/plan"
)

// Run is what is known of a training run.
type Run struct {
	JobID          string
	Loss, EvalLoss []api.MetricPoint
	Notes          []Note
	Settings       Settings
	Finished       bool
	Result         contract.Verdict // of the evaluation; the zero value if there is none yet
}

// Note is a warning or an error that the training stage has logged.
type Note struct {
	Code, Message string
	Event         uint64
	Step          int64
	Rows          []int64 // of the batch, or with the problem
	Share         float64 // of all rows that have the problem
}

// enoughPoints is how many losses a reading needs.
const enoughPoints = 6

// Explain reads the curves of a training run. The most important finding comes first; steps with a high loss
// from which it recovered come last. before is an earlier training run on the same data, or nil.
func Explain(r Run, before *Run) []api.AdviceFinding {
	train, eval := curveOf(r.Loss), curveOf(r.EvalLoss)
	short := len(train.points)+len(eval.points) < enoughPoints
	var out []api.AdviceFinding
	if f, ok := r.tooFast(train, eval); ok {
		out = append(out, f)
	}
	if f, ok := r.stuck(train, eval); ok && len(out) == 0 {
		out = append(out, f)
	}
	if len(out) == 0 {
		outcome := "went well and has converged"
		if r.disappointing() != "" {
			outcome = "has converged"
		}
		if f, ok := r.noisy(); ok {
			out, outcome = append(out, f), "has converged"
		}
		switch {
		case !short:
			out = append(out, r.fit(train, eval, outcome))
		case len(out) == 0:
			out = append(out, r.tooEarly(len(train.points)+len(eval.points)))
		}
	}
	if f, ok := r.compare(eval, before); ok && out[0].Rule != "too_early" {
		out = append(out, f)
	}
	if f, ok := r.spiked(train); ok {
		out = append(out, f)
	}
	return r.weigh(slices.DeleteFunc(out, func(f api.AdviceFinding) bool { return f.Rule == "" }))
}

// tooEarly says that there are too few losses to read.
func (r Run) tooEarly(n int) api.AdviceFinding {
	f := api.AdviceFinding{Rule: "too_early", Confidence: 0.95, Message: "there are no measurements yet"}
	switch {
	case n > 0 && r.Finished:
		f.Message = fmt.Sprintf("the training run has only %s, too few to judge it", human.Plural(n, "measurement"))
	case n > 0:
		f.Message = fmt.Sprintf("the training run has only %s so far, too few to judge it", human.Plural(n, "measurement"))
	case r.Finished:
		f.Message = "the training run has no measurements"
	}
	return f
}

// tooFast recognizes a learning rate that is too high: the loss is not a number, or has risen for a
// while instead of falling.
func (r Run) tooFast(train, eval curve) (api.AdviceFinding, bool) {
	fix, settings := plan.Remedy(contract.CodeDiverged, r.Settings.LearningRate)
	f := api.AdviceFinding{Rule: "learning_rate_too_high", Confidence: 0.9, Fix: fix, ConfigPatch: contract.Patch(settings)}
	for _, n := range r.Notes {
		if n.Code == contract.CodeDiverged || n.Code == contract.CodeLossExploding {
			f.Message = "the learning rate is too high: " + n.Message
			f.Evidence = api.AdviceEvidence{Events: events(n.Event), Steps: steps(n.Step), Rows: few(n.Rows)}
			return f, true
		}
	}
	for _, p := range r.Loss {
		if math.IsNaN(p.Value) || math.IsInf(p.Value, 0) {
			f.Message, f.Evidence = fmt.Sprintf("the learning rate is too high: the loss is no longer a number at step %d", p.Step), at(p)
			return f, true
		}
	}
	if len(train.points) < enoughPoints {
		return f, false
	}
	if n := len(eval.points); n >= 2 { // the same samples each time, so the comparison is fair
		// A model that learns its rows by heart gets worse there, too, but not on the rows themselves.
		if first, last := eval.points[0], eval.points[n-1]; last.Value > 1.03*first.Value && train.end > 0.9*first.Value {
			f.Message, f.Evidence = fmt.Sprintf("the learning rate is too high: the model has become worse, with a validation loss of %.2f %s and %.2f at the end",
				first.Value, moment(first), last.Value), at(first, last)
			return f, true
		}
	}
	least := 1.4
	if eval.healthy() { // then a rise of the training loss can be noise
		least = 2.5
	}
	if times, by, top := train.climb(); times > least && by > 0.2*train.start {
		p := train.points[top]
		f.Message, f.Evidence = fmt.Sprintf("the learning rate is too high: the loss rose to %.2f at step %d, %.1f times its lowest value before", train.smooth[top], p.Step, times), at(p)
		f.Confidence = round2(min(0.6+0.15*times, 0.95))
		return f, true
	}
	first := 0.0
	if len(eval.points) > 0 {
		first = eval.points[0].Value
	}
	if top := train.peak(first); top >= 0 && len(train.spikes()) == 0 {
		p := train.points[top]
		f.Message, f.Evidence = fmt.Sprintf("the learning rate is too high: the loss first rose from %.2f to %.2f at step %d",
			train.points[0].Value, p.Value, p.Step), at(p)
		f.Confidence = 0.75
		return f, true
	}
	if train.rough() > 0.3 && train.drop() < 0.25 {
		f.Message, f.Evidence = fmt.Sprintf("the learning rate is probably too high: the loss jumps up and down around %.2f and does not fall", train.end),
			at(train.points[len(train.points)-1])
		f.Confidence = 0.6
		return f, true
	}
	return f, false
}

// stuck recognizes a loss that has not fallen.
func (r Run) stuck(train, eval curve) (api.AdviceFinding, bool) {
	f := api.AdviceFinding{Rule: "plateau", Fix: "raise the learning rate; if that does not help, the answers may not follow from the texts",
		Confidence: 0.85, ConfigPatch: contract.Patch(r.Settings.faster())}
	for _, n := range r.Notes {
		if n.Code == contract.CodeLossFlat {
			f.Message, f.Evidence = "the training run has reached a plateau: "+n.Message,
				api.AdviceEvidence{Events: events(n.Event), Steps: steps(n.Step)}
			return f, true
		}
	}
	if len(train.points)+len(eval.points) < enoughPoints {
		return f, false
	}
	flat := len(train.points) >= enoughPoints && math.Abs(train.drop()) < 0.04
	if len(eval.points) >= 2 { // the same samples each time, so small changes are real
		first, last := eval.points[0].Value, eval.points[len(eval.points)-1].Value
		flat = (flat || len(train.points) < enoughPoints || math.Abs(train.drop()) < max(0.15, 1.2*train.rough())) &&
			math.Abs(first-last) < 0.01*first
	}
	if !flat {
		return f, false
	}
	c := train
	if len(c.points) < 2 {
		c = eval
	}
	last := c.points[len(c.points)-1]
	if len(eval.points) >= 2 {
		c, last = eval, eval.points[len(eval.points)-1]
	}
	f.Message = fmt.Sprintf("the training run is on a plateau: the loss was %.3f at the beginning and is %.3f after %d steps", c.first(), c.end, last.Step)
	f.Evidence = at(c.points[0], last)
	return f, true
}

// spiked recognizes single steps with a very high loss.
func (r Run) spiked(train curve) (api.AdviceFinding, bool) {
	f := api.AdviceFinding{Rule: "spike", Fix: "look at the rows of that step: often one of them is damaged, very long or in another language", Confidence: 0.85}
	for _, n := range r.Notes {
		if n.Code != contract.CodeLossSpike {
			continue
		}
		if f.Message == "" {
			f.Message = n.Message
		}
		f.Evidence.Events, f.Evidence.Steps = few(append(f.Evidence.Events, n.Event)), few(append(f.Evidence.Steps, n.Step))
		if len(f.Evidence.Rows) == 0 {
			f.Evidence.Rows = n.Rows
		}
	}
	if f.Message != "" {
		return f, true
	}
	list := train.spikes()
	if len(list) == 0 || len(list)*8 > len(train.points) { // many are the usual roughness
		return f, false
	}
	top := slices.MaxFunc(list, func(a, b api.MetricPoint) int { return int(math.Copysign(1, a.Value-b.Value)) })
	f.Message = fmt.Sprintf("the loss jumped to %.2f at step %d and was normal again afterwards", top.Value, top.Step)
	if len(list) > 1 {
		f.Message += fmt.Sprintf("; there are %d such steps", len(list))
	}
	f.Evidence = at(few(list)...)
	return f, true
}

// noisy recognizes labels that contradict each other. The curve alone cannot tell them from a hard task:
// what counts is how often a text that occurs again has another label.
func (r Run) noisy() (api.AdviceFinding, bool) {
	same := 0.0
	for _, n := range r.Notes {
		if n.Code == "DUPLICATE_ROWS" {
			same = n.Share
		}
	}
	for _, n := range r.Notes {
		if n.Code != "CONFLICTING_LABELS" || n.Share < fewConflicts {
			continue
		}
		if other := n.Share / (n.Share + same); other >= noisyShare {
			return api.AdviceFinding{Rule: "noisy_labels", Confidence: round2(min(0.6+other, 0.95)),
				Evidence: api.AdviceEvidence{Events: events(n.Event), Rows: few(n.Rows)},
				Message:  fmt.Sprintf("the labels are noisy, which limits what the model can learn: %s, that is %.0f %% of the texts that occur again", n.Message, 100*other),
				Fix:      "tunemesh dataset clean --suggest shows the labels that are probably wrong"}, true
		}
	}
	return api.AdviceFinding{}, false
}

// Labels count as noisy if at least fewConflicts of all rows contradict an earlier one, and at least
// noisyShare of the rows whose text has occurred before.
const (
	fewConflicts = 0.015
	noisyShare   = 0.15
)

// moment says when a point was measured.
func moment(p api.MetricPoint) string {
	if p.Epoch > 0 {
		return fmt.Sprintf("after epoch %.3g", p.Epoch)
	}
	return fmt.Sprintf("at step %d", p.Step)
}

// compare tells how the training run did compared with an earlier one.
func (r Run) compare(eval curve, before *Run) (api.AdviceFinding, bool) {
	if before == nil || len(before.EvalLoss) < 2 || len(eval.points) < 2 {
		return api.AdviceFinding{}, false
	}
	best := func(points []api.MetricPoint) api.MetricPoint {
		return slices.MinFunc(points[1:], func(a, b api.MetricPoint) int { return int(math.Copysign(1, a.Value-b.Value)) })
	}
	now, then := best(eval.points), best(curveOf(before.EvalLoss).points)
	change := (now.Value - then.Value) / max(then.Value, 1e-9)
	f := api.AdviceFinding{Rule: "compared", Confidence: 0.9, Evidence: at(now)}
	f.Evidence.Jobs = []string{before.JobID}
	switch {
	case math.Abs(change) < 0.02:
		f.Message = fmt.Sprintf("the best validation loss is %.3f, about as good as in job %s (%.3f)", now.Value, before.JobID, then.Value)
	case change < 0:
		f.Message = fmt.Sprintf("the best validation loss is %.3f, better than in job %s (%.3f)", now.Value, before.JobID, then.Value)
	default:
		f.Message = fmt.Sprintf("the best validation loss is %.3f, worse than in job %s (%.3f)", now.Value, before.JobID, then.Value)
		f.Fix = "see what was different: tunemesh job diff " + before.JobID + " " + r.JobID
	}
	return f, true
}

// at cites points of a curve.
func at(points ...api.MetricPoint) (e api.AdviceEvidence) {
	for _, p := range points {
		e.Steps = append(e.Steps, p.Step)
		if p.Event > 0 {
			e.Events = append(e.Events, p.Event)
		}
	}
	return e
}

func events(n uint64) []uint64 {
	if n == 0 {
		return nil
	}
	return []uint64{n}
}

func steps(n int64) []int64 {
	if n == 0 {
		return nil
	}
	return []int64{n}
}

func (s Settings) faster() map[string]any {
	if s.OwnRate {
		return map[string]any{"training.learning_rate": nil}
	}
	return plan.HigherRate(s.LearningRate)
}
