package plan

import "github.com/tunemesh/tunemesh/api/contract"

// highestRate is the highest automatic learning rate.
const highestRate = 0.002

// Remedy returns what to do about an alarm of a training run with this learning rate, and the settings to
// change, keyed by path. It returns nothing for other codes. A rate of 0 means that it is unknown.
func Remedy(code string, rate float64) (fix string, settings map[string]any) {
	slower := "lower the learning rate to a third"
	if rate > highestRate {
		slower = "use the automatic learning rate"
	}
	switch code {
	case contract.CodeDiverged, contract.CodeLossExploding, "LOSS_IS_NAN", "LOSS_NOT_FINITE":
		return slower, LowerRate(rate)
	case contract.CodeModelCollapsed:
		return "the model answers the same to everything: " + slower + ", and check that the labels are balanced", LowerRate(rate)
	case contract.CodeLossFlat:
		return "raise the learning rate, or check that the answers can be derived from the texts", HigherRate(rate)
	case contract.CodeThroughputCollapse, contract.CodeStepStalled:
		return "see what else runs on the node: tunemesh node load NODE", nil
	}
	return "", nil
}

// LowerRate returns the setting that divides a learning rate by three. If the rate is far off, the automatic one
// takes its place.
func LowerRate(rate float64) map[string]any {
	switch {
	case rate > highestRate:
		return map[string]any{"training.learning_rate": nil}
	case rate <= 0:
		return map[string]any{"training.learning_rate": 0.0001}
	}
	return map[string]any{"training.learning_rate": contract.TwoDigits(rate / 3)}
}

// HigherRate returns the setting that triples a learning rate, or nil if the rate is unknown.
func HigherRate(rate float64) map[string]any {
	if rate <= 0 {
		return nil
	}
	return map[string]any{"training.learning_rate": contract.TwoDigits(rate * 3)}
}
