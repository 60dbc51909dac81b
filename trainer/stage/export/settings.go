package export

import (
	"cmp"
	"encoding/json"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/data/profile"
	"github.com/tunemesh/tunemesh/trainer/data/sample"
)

// trained holds the parts of the training stage's output that the card uses.
type trained struct {
	Engine        string   `json:"engine"`
	Objective     string   `json:"objective"`
	Steps         int      `json:"steps"`
	Epochs        float64  `json:"epochs"` // passes over the data
	ExportedStep  int      `json:"exported_step"`
	EarlyStopped  bool     `json:"early_stopped"`
	LearningRate  float64  `json:"learning_rate"`
	BatchSize     int      `json:"batch_size"`
	GradientAccum int      `json:"gradient_accumulation"`
	PackingTokens int      `json:"packing_tokens"`
	BasePrecision string   `json:"base_precision"`
	Compute       string   `json:"compute"`
	Bits          []string `json:"bits"` // how the steps were computed

	Continued *continued `json:"continued_adapter"`
}

// continued is the adapter from which the training continued, with its settings.
type continued struct {
	From          string   `json:"from"` // job id or folder name
	SHA256        string   `json:"sha256"`
	Rank          int      `json:"rank"`
	Alpha         float64  `json:"alpha"`
	RSLoRA        bool     `json:"use_rslora"`
	TargetModules []string `json:"target_modules"`
}

// readTrained decodes the output of the training stage, if there is one.
func readTrained(output json.RawMessage) (done trained, ok bool) {
	if output == nil || json.Unmarshal(output, &done) != nil {
		return trained{}, false
	}
	return done, true
}

// auto is the config value that leaves the choice to a stage.
const auto = "auto"

// crossEntropy is the objective of every training that does not compare answers.
const crossEntropy = "cross_entropy"

// effectiveSettings returns the job's config with the values that the stages chose for the
// settings that it leaves open.
func effectiveSettings(c contract.Config, profile *profile.Profile, prepared *sample.Summary, done *trained) contract.Config {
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
