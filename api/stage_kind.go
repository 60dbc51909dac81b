package api

import "slices"

// Kinds of stages.
const (
	KindDataset       = "dataset"
	KindValidation    = "validation"
	KindPreprocessing = "preprocessing"
	KindTraining      = "training"
	KindEvaluation    = "evaluation"
	KindExport        = "export"
	KindInference     = "inference" // serves the job's model until the job is cancelled
	KindCustom        = "custom"    // runs the user's own command
)

// StageKind holds what the API, the scheduler and the node agent need to know about a kind
// of built-in stage. A new kind is a row in StageKinds and one in trainer/builtin.
type StageKind struct {
	Name string
	// InDefaultPipeline is true if a job without its own pipeline runs this stage.
	InDefaultPipeline bool
	// NeedsModel is true if the stage reads the base model.
	NeedsModel bool
	// Engine is required of the node unless the stage names another one.
	Engine string
	// MaxDisconnect is how long the stage keeps running while its node is unreachable,
	// unless the stage says otherwise. Empty means not at all.
	MaxDisconnect string
	// OnePerNode is true if a node runs only one such stage at a time on its CPU.
	OnePerNode bool
}

// StageKinds lists the built-in kinds in the order in which a job runs them.
var StageKinds = []StageKind{
	{Name: KindDataset, InDefaultPipeline: true},
	{Name: KindValidation, InDefaultPipeline: true},
	{Name: KindPreprocessing, InDefaultPipeline: true, NeedsModel: true},
	{Name: KindTraining, InDefaultPipeline: true, NeedsModel: true, Engine: "native", MaxDisconnect: "10m", OnePerNode: true},
	{Name: KindEvaluation, InDefaultPipeline: true, NeedsModel: true, Engine: "native", OnePerNode: true},
	{Name: KindExport, InDefaultPipeline: true, NeedsModel: true, Engine: "native"},
	{Name: KindInference, NeedsModel: true, Engine: "native"},
}

// KindNamed returns the built-in kind with this name. For any other name, custom included,
// it returns false and a StageKind that requires nothing.
func KindNamed(name string) (StageKind, bool) {
	i := slices.IndexFunc(StageKinds, func(k StageKind) bool { return k.Name == name })
	if i < 0 {
		return StageKind{Name: name}, false
	}
	return StageKinds[i], true
}

// KindNames lists the names of the built-in kinds.
func KindNames() []string {
	names := make([]string, len(StageKinds))
	for i, k := range StageKinds {
		names[i] = k.Name
	}
	return names
}
