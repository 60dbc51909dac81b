package watch

import (
	"fmt"
	"math"
	"slices"

	"github.com/tunemesh/tunemesh/api/contract"
)

// Codes of the alarms.
const (
	Diverged           = contract.CodeDiverged
	LossExploding      = contract.CodeLossExploding
	LossFlat           = contract.CodeLossFlat
	ThroughputCollapse = contract.CodeThroughputCollapse
)

// The length of the history and the thresholds for alarms.
const (
	window    = 50  // steps in the median that the last steps are compared with
	atLeast   = 10  // minimum number of steps for a comparison
	recent    = 3   // consecutive steps that must all be conspicuous
	early     = 25  // steps in the median for the loss at the start
	flatSteps = 100 // steps after which the loss must have changed
	quiet     = 100 // steps before the same alarm can be raised again

	// A loss explodes if it exceeds all three of these limits.
	explodes  = 2.0 // times the median
	leastRise = 0.5 // nats above the median
	spread    = 8.0 // times the median deviation above the median

	flatPart = 0.01 // fraction of the initial loss by which a loss must fall
	fitted   = 0.05 // nats; an initial loss below this cannot fall much further
	collapse = 0.25 // fraction of the median tokens per second
	recovers = 0.4  // the same, for a training run that is fast again
	bucket   = 2.0  // seconds per measurement of the speed, so that a short load on the machine raises no alarm
)

// Step holds the measurements of an optimizer step.
type Step struct {
	Number    int     // counted from 1
	Loss      float64 // mean over the targets, nats
	GradNorm  float64
	Tokens    int
	Seconds   float64 // of the step alone; 0 if not measured
	WarmingUp bool    // the learning rate has not reached its peak
	// Skipped is set if the engine skipped the update on purpose; GradNorm means nothing then.
	Skipped bool
}

// Alarm describes a problem with the measured figures.
type Alarm struct {
	Code    string
	Message string
	Figures map[string]any
	// Since is the first conspicuous step.
	Since int
}

// Watch holds the history of a training run. The zero value is empty. It is saved as JSON in
// checkpoints.
type Watch struct {
	First  []float64 `json:"first,omitempty"`  // the first losses after the warm-up
	Losses []float64 `json:"losses,omitempty"` // the last losses, the newest last
	Speeds []float64 `json:"speeds,omitempty"` // the last speeds in tokens per second, one per bucket
	// Tokens and Seconds of the current bucket.
	Tokens  float64 `json:"tokens,omitempty"`
	Seconds float64 `json:"seconds,omitempty"`
	// Usual is the speed before a collapse; 0 if there is none.
	Usual float64 `json:"usual,omitempty"`

	Spikes int            `json:"spikes,omitempty"` // single steps with an unusual loss
	Seen   int            `json:"seen,omitempty"`   // steps after the warm-up
	Raised map[string]int `json:"raised,omitempty"` // step of the last alarm, by code
}

// See adds a step and returns the alarms that it raises. The same alarm is raised again only
// after a while.
func (w *Watch) See(s Step) []Alarm {
	if bad(s.Loss) || bad(s.GradNorm) && !s.Skipped {
		return []Alarm{{Code: Diverged, Since: s.Number,
			Message: fmt.Sprintf("the loss is %v and the gradient norm %v", s.Loss, s.GradNorm),
			Figures: map[string]any{"step": s.Number, "loss": fmt.Sprint(s.Loss), "grad_norm": fmt.Sprint(s.GradNorm)}}}
	}
	var out []Alarm
	raise := func(a Alarm, ok bool) {
		if !ok {
			return
		}
		if at, before := w.Raised[a.Code]; before && s.Number-at < quiet {
			return
		}
		if w.Raised == nil {
			w.Raised = map[string]int{}
		}
		w.Raised[a.Code] = s.Number
		out = append(out, a)
	}
	w.Losses = push(w.Losses, s.Loss)
	raise(w.exploding(s))
	if !s.WarmingUp {
		w.Seen++
		if len(w.First) < early {
			w.First = append(w.First, s.Loss)
		}
		raise(w.flat(s))
	}
	w.Tokens, w.Seconds = w.Tokens+float64(s.Tokens), w.Seconds+s.Seconds
	if w.Seconds >= bucket {
		w.Speeds = push(w.Speeds, w.Tokens/w.Seconds)
		w.Tokens, w.Seconds = 0, 0
		raise(w.collapsed(s))
	}
	return out
}

// maxSpikes is how many single steps with an unusual loss are reported.
const maxSpikes = 20

// Spike reports whether the loss of the next step is far above the median of the last ones. It is no
// alarm. Call it before See.
func (w *Watch) Spike(loss float64) (usual float64, ok bool) {
	if len(w.Losses) < atLeast || bad(loss) || w.Spikes >= maxSpikes {
		return 0, false
	}
	m := median(w.Losses)
	if loss <= max(explodes*m, m+leastRise, m+spread*deviation(w.Losses, m)) {
		return m, false
	}
	w.Spikes++
	return m, true
}

// exploding reports whether the last losses are all far above the median before them.
func (w *Watch) exploding(s Step) (Alarm, bool) {
	before, last := split(w.Losses)
	if len(before) < atLeast {
		return Alarm{}, false
	}
	m := median(before)
	limit := max(explodes*m, m+leastRise, m+spread*deviation(before, m))
	if slices.Min(last) <= limit {
		return Alarm{}, false
	}
	return Alarm{Code: LossExploding, Since: s.Number - recent + 1,
		Message: fmt.Sprintf("the loss has jumped to %.3f: it was above %.3f in the last %d steps, and the median of the %d steps before is %.3f", s.Loss, limit, recent, len(before), m),
		Figures: map[string]any{"step": s.Number, "loss": s.Loss, "median": m, "limit": limit, "steps": recent}}, true
}

// flat reports whether the loss has not fallen after many steps.
func (w *Watch) flat(s Step) (Alarm, bool) {
	if w.Seen != flatSteps || len(w.First) < early {
		return Alarm{}, false
	}
	start, now := median(w.First), median(w.Losses[max(0, len(w.Losses)-early):])
	if start < fitted || now < start*(1-flatPart) || now > start*explodes {
		return Alarm{}, false
	}
	return Alarm{Code: LossFlat, Since: s.Number - flatSteps + 1,
		Message: fmt.Sprintf("the model is not learning: the loss began at %.4f and is %.4f after %d steps at the full learning rate", start, now, flatSteps),
		Figures: map[string]any{"step": s.Number, "loss": now, "first_loss": start, "steps": flatSteps}}, true
}

// collapsed reports whether the last measured speeds are all far below the median before them.
func (w *Watch) collapsed(s Step) (Alarm, bool) {
	before, last := split(w.Speeds)
	if len(before) < atLeast {
		return Alarm{}, false
	}
	m := median(before)
	if slices.Max(last) >= collapse*m {
		return Alarm{}, false
	}
	if w.Usual == 0 {
		w.Usual = m
	}
	return Alarm{Code: ThroughputCollapse, Since: s.Number,
		Message: fmt.Sprintf("training has slowed down to %.0f tokens per second; the median before was %.0f", slices.Max(last), m),
		Figures: map[string]any{"step": s.Number, "tokens_per_sec": slices.Max(last), "median": m, "measurements": recent}}, true
}

// Recovered reports once that the training is fast again after an alarm about its speed.
func (w *Watch) Recovered() bool {
	if _, last := split(w.Speeds); w.Usual == 0 || slices.Min(last) < recovers*w.Usual {
		return false
	}
	w.Usual = 0
	delete(w.Raised, ThroughputCollapse) // the next collapse is news again
	return true
}

// MedianSeconds returns how long a step with this many tokens usually takes, or 0 if there are
// too few measurements.
func (w *Watch) MedianSeconds(tokens int) float64 {
	if len(w.Speeds) < atLeast {
		return 0
	}
	return float64(tokens) / median(w.Speeds)
}

func push(list []float64, v float64) []float64 {
	list = append(list, v)
	return list[max(0, len(list)-window-recent):]
}

// split separates the last steps from those before.
func split(list []float64) (before, last []float64) {
	n := max(0, len(list)-recent)
	return list[:n], list[n:]
}

func bad(v float64) bool { return math.IsNaN(v) || math.IsInf(v, 0) }

func median(list []float64) float64 {
	s := slices.Sorted(slices.Values(list))
	n := len(s)
	if n%2 == 1 {
		return s[n/2]
	}
	return (s[n/2-1] + s[n/2]) / 2
}

// deviation returns the median distance from m.
func deviation(list []float64, m float64) float64 {
	d := make([]float64, len(list))
	for i, v := range list {
		d[i] = math.Abs(v - m)
	}
	return median(d)
}
