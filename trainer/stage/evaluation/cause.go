package evaluation

import (
	"fmt"
	"math"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/plan"
	"github.com/tunemesh/tunemesh/trainer/stage/training"
)

// fewSteps is the number of steps below which a bad result is no surprise.
const fewSteps = 50

// imbalanced is the share of the most frequent label from which a model easily learns only that
// label.
const imbalanced = 0.6

// cause returns the likely cause of a bad result with what to do about it, and the settings that do it.
// It returns "" if there is no sign of one. t is the zero value if the pipeline has no training stage of
// Tunemesh.
func (m *inputs) cause(t training.Summary, collapsed bool) (string, map[string]any) {
	var share float64
	var label int
	if m.labels != nil {
		label, share = m.topLabel()
	}
	first, last, what := t.FirstEvalLoss, t.FinalEvalLoss, "validation loss"
	if first == 0 {
		first, last, what = t.FirstLoss, t.FinalLoss, "loss"
	}
	rate := t.LearningRate
	usual, _ := plan.LearningRate(t.BaseParams, t.Objective)
	imbalance := func() string {
		return fmt.Sprintf("Likely cause: imbalanced labels, because %.0f %% of the rows are %s. Add rows with other labels, or remove some of these.", 100*share, quoted(m.summary.Labels[label]))
	}
	automatic, lower := map[string]any{"training.learning_rate": nil}, map[string]any{"training.learning_rate": contract.TwoDigits(rate / 3)}
	switch {
	case t.Steps == 0:
		return "", nil
	case share >= skewed:
		return imbalance(), nil
	case t.Steps < fewSteps:
		how, settings := m.longer(t)
		return fmt.Sprintf("Likely cause: too few training steps (%d). Train longer: %s.", t.Steps, how), settings
	case tooFast(t) != "":
		return tooFast(t), automatic
	case last > first:
		return fmt.Sprintf("Likely cause: the learning rate of %.2g is too high, because the %s rose from %.3f to %.3f. Set training.learning_rate to %.2g.", rate, what, first, last, rate/3), lower
	case rate <= usual/5 && last > first/2:
		return fmt.Sprintf("Likely cause: the learning rate of %.2g is too low. For a model of this size, set training.learning_rate to %.2g or leave it out.", rate, usual), automatic
	case share >= imbalanced:
		return imbalance(), nil
	case collapsed && t.Epochs > 0 && t.Epochs < contract.DefaultEpochs/2:
		how, settings := m.longer(t)
		return fmt.Sprintf("Likely cause: too few epochs (%.2g). Train longer: %s.", t.Epochs, how), settings
	case collapsed:
		return fmt.Sprintf("Likely cause: the learning rate of %.2g is too high for this data. Set training.learning_rate to %.2g.", rate, rate/3), lower
	}
	return "", nil
}

// tooFast names a learning rate far above the usual one as the cause.
func tooFast(t training.Summary) string {
	usual, _ := plan.LearningRate(t.BaseParams, t.Objective)
	if t.Steps == 0 || t.LearningRate < 1.5*usual {
		return ""
	}
	return fmt.Sprintf("Likely cause: the learning rate of %.2g is too high. For a model of this size, set training.learning_rate to %.2g or leave it out.", t.LearningRate, usual)
}

// longer says how to train for enough steps, and returns the setting.
func (m *inputs) longer(t training.Summary) (string, map[string]any) {
	if m.config.Training.MaxSteps > 0 {
		return "raise or remove training.max_steps", map[string]any{"training.max_steps": nil}
	}
	if t.Steps == 0 || t.Epochs == 0 {
		return "raise training.epochs", nil
	}
	need := int(math.Ceil(2 * fewSteps * t.Epochs / float64(t.Steps)))
	epochs := max(min(need, contract.MostEpochs), int(math.Ceil(2*t.Epochs)), contract.DefaultEpochs)
	return fmt.Sprintf("set training.epochs to %d", epochs), map[string]any{"training.epochs": epochs}
}
