package training

import (
	"fmt"
	"path/filepath"

	"github.com/tunemesh/tunemesh/trainer/data/sample"
)

// capValidation limits the validation set to training.max_eval_samples. The seed
// determines which samples are used, so they are always the same.
func (t *trainer) capValidation() {
	all, most := len(t.validation), t.config.Training.MaxEvalSamples
	if all <= most {
		return
	}
	t.validation = sample.Draw(t.validation, most, t.config.Seed, 0x6576616c)
	t.emit.Info(fmt.Sprintf("the validation loss is computed on %d of the %d validation samples, chosen at random", most, all),
		map[string]any{"samples": most, "of": all, "field": "training.max_eval_samples"})
}

// recordLoss records a validation loss and reports whether it is the best so far. It sets
// Stopped if the loss has not improved for too many evaluations.
func (t *trainer) recordLoss(loss float64) (best bool) {
	s, c := &t.state, t.config.Training
	if s.Best == nil || loss < s.Best.EvalLoss {
		s.Best, best = &Best{Step: s.Step, EvalLoss: loss}, true
	}
	if s.Reference == nil || loss < *s.Reference-c.MinDelta {
		s.Reference, s.Worse = &loss, 0
		return best
	}
	s.Worse++
	if c.Patience > 0 && s.Worse >= c.Patience {
		s.Stopped = true
		t.emit.Info(fmt.Sprintf("training stops early at step %d of %d: in %d evaluations the validation loss has not improved on %.4f by more than %g", s.Step, t.total, s.Worse, *s.Reference, c.MinDelta),
			map[string]any{"step": s.Step, "evaluations": s.Worse, "reference": *s.Reference,
				"eval_loss": loss, "field": "training.early_stopping_patience"})
	}
	return best
}

// loadBest loads the weights to export into the engine and returns their step: those with
// the lowest validation loss if training.load_best is set, otherwise the last ones.
func (t *trainer) loadBest() (step int, err error) {
	last, best := t.state.Step, t.state.Best
	if !t.config.Training.LoadBest || best == nil || best.Step == last {
		return last, nil
	}
	state, err := t.store.check(best.Checkpoint, t.fingerprint)
	if err != nil {
		t.emit.Warn("BEST_CHECKPOINT_MISSING",
			fmt.Sprintf("cannot load the best weights (step %d), so the last ones (step %d) are exported: checkpoint %s: %v", best.Step, last, best.Checkpoint, err), nil)
		return last, nil
	}
	if err := t.engine.LoadState(filepath.Join(t.store.Dir, best.Checkpoint), state.OptimStep); err != nil {
		return 0, fmt.Errorf("training: checkpoint %s: %w", best.Checkpoint, err)
	}
	t.emit.Info(fmt.Sprintf("exporting the weights of step %d, which have the lowest validation loss (%.4f)", best.Step, best.EvalLoss),
		map[string]any{"step": best.Step, "eval_loss": best.EvalLoss, "checkpoint": best.Checkpoint, "field": "training.load_best"})
	return best.Step, nil
}
