package contract

// Codes of the events that report a training run in trouble. Metrics and alerts use
// these names.
const (
	CodeDiverged           = "DIVERGED" // the loss is NaN or infinite
	CodeLossExploding      = "LOSS_EXPLODING"
	CodeLossFlat           = "LOSS_FLAT"
	CodeThroughputCollapse = "THROUGHPUT_COLLAPSE"
	CodeStepStalled        = "STEP_STALLED"
)

// CodeLossSpike is the code of the event for a single step with an unusual loss. It names the rows of
// the step and is no alarm.
const CodeLossSpike = "LOSS_SPIKE"

// CodeModelCollapsed is the code of the event for a model whose answers do not depend on the input.
const CodeModelCollapsed = "MODEL_COLLAPSED"

// DivergenceCodes lists the codes of a training run in trouble.
var DivergenceCodes = []string{CodeDiverged, CodeLossExploding, CodeLossFlat, CodeThroughputCollapse, CodeStepStalled}
