package assistant

import (
	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
)

// disappointing words a bad result of the evaluation. It returns "" for others.
func (r Run) disappointing() string {
	return map[contract.Outcome]string{
		contract.OutcomeCollapsed: "the tuned model has collapsed: it gives the same answer to everything, or repeats itself",
		contract.OutcomeWorse:     "the tuned model is worse than without training",
		contract.OutcomeNotBetter: "the training run has not improved the model",
	}[r.Result.Outcome]
}

// weigh puts a bad result of the evaluation before the reading of the curves: a loss can fall smoothly
// although the model has learned nothing useful, and then it is no praise.
func (r Run) weigh(findings []api.AdviceFinding) []api.AdviceFinding {
	what := r.disappointing()
	if what == "" {
		return findings
	}
	f := api.AdviceFinding{Rule: string(r.Result.Outcome), Message: what,
		Fix: r.Result.Cause, Confidence: 0.95, ConfigPatch: contract.Patch(r.Result.Settings)}
	for _, n := range r.Notes {
		if n.Code == contract.CodeModelCollapsed {
			f.Evidence.Events = events(n.Event)
		}
	}
	out := []api.AdviceFinding{f}
	for _, f := range findings {
		if f.Rule == "converged" { // fewer epochs would not help
			f.Fix, f.ConfigPatch = "", nil
		}
		if f.Rule != "learning" {
			out = append(out, f)
		}
	}
	return out
}
