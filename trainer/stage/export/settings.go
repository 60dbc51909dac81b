package export

import (
	"cmp"
	"encoding/json"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/data/profile"
	"github.com/tunemesh/tunemesh/trainer/data/sample"
	"github.com/tunemesh/tunemesh/trainer/stage/training"
)

// readTrained decodes the output of the training stage, if there is one.
func readTrained(output json.RawMessage) (done training.Summary, ok bool) {
	if output == nil || json.Unmarshal(output, &done) != nil {
		return training.Summary{}, false
	}
	return done, true
}

// auto is the config value that leaves the choice to a stage.
const auto = "auto"

// crossEntropy is the objective of every training run that does not compare answers.
const crossEntropy = "cross_entropy"

// effectiveSettings returns the job's config with the values that the stages chose for the
// settings that it leaves open.
func effectiveSettings(c contract.Config, profile *profile.Profile, prepared *sample.Summary, done *training.Summary) contract.Config {
	if profile != nil {
		choose(&c.Dataset.Format, profile.Format.Kind)
	}
	if prepared != nil {
		if choose(&c.Template, prepared.Template); c.Template == auto {
			c.Template = "" // plain texts have no template
		}
		choose(&c.Task, prepared.Task)
		choose(&c.TextColumn, prepared.InputColumn)
		choose(&c.LabelColumn, prepared.LabelColumn)
		choose(&c.Instruction, prepared.Instruction)
		choose(&c.Preprocessing.MaxLength, prepared.TokenLimit)
	}
	t := &c.Training
	if done != nil {
		choose(&t.Engine, done.Engine)
		choose(&t.Objective, cmp.Or(done.Objective, crossEntropy))
		choose(&t.LearningRate, done.LearningRate)
		choose(&t.BatchSize, done.BatchSize)
		choose(&t.GradientAccum, done.GradientAccum)
		choose(&t.PackingTokens, done.PackingTokens)
		choose(&t.BasePrecision, done.BasePrecision)
		choose(&t.Compute, done.Compute)
		if a := done.Continued; a != nil {
			t.InitAdapter, t.Rank, t.Alpha, t.RSLoRA, t.TargetModules = a.From, a.Rank, a.Alpha, a.RSLoRA, a.TargetModules
		}
		if t.Engine != "native" && t.Compute == auto {
			t.Compute = "" // only for the engine native
		}
	}
	if t.Objective == crossEntropy {
		t.Beta = 0 // only for preferences
	}
	if t.OnDivergence == auto {
		t.OnDivergence = "warn"
	}
	// The inference settings are not about how the model was made.
	c.Inference = contract.InferenceConfig{}
	return c
}

// choose sets a setting that is empty or auto to the chosen value, if that is known.
func choose[T comparable](at *T, chosen T) {
	var none T
	if chosen != none && (*at == none || any(*at) == any(auto)) {
		*at = chosen
	}
}
