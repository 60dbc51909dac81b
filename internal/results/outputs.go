package results

import (
	"encoding/json"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
)

// Evaluation is the part of the evaluation stage's output that is shown.
type Evaluation struct {
	contract.Evaluation
	Base    Values   `json:"base"`
	Tuned   Values   `json:"tuned"`
	Answers []Answer `json:"answers"`
}

// Answer is a test sample with the answers of both models.
type Answer struct {
	Input  string `json:"input"`
	Target string `json:"target"`
	Base   string `json:"base"`
	Tuned  string `json:"tuned"`
	// The labels that the models find most likely, only for classification.
	BaseLabel  string `json:"base_label"`
	TunedLabel string `json:"tuned_label"`
}

// Values holds numbers by name, such as the metrics of a model. Other values, such as tables and
// counts, are skipped.
type Values map[string]float64

// UnmarshalJSON implements json.Unmarshaler.
func (s *Values) UnmarshalJSON(data []byte) error {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(data, &fields); err != nil {
		return err
	}
	*s = Values{}
	for name, raw := range fields {
		if name == "completion_tokens" || name == "generated_samples" {
			continue // they say how much was measured
		}
		var v *float64
		if json.Unmarshal(raw, &v) == nil && v != nil {
			(*s)[name] = *v
		}
	}
	return nil
}

// Data says what became of a dataset's rows.
type Data struct {
	Rows       int64            `json:"rows"`
	Train      int64            `json:"train"`
	Validation int64            `json:"validation"`
	Test       int64            `json:"test"`
	Dropped    map[string]int64 `json:"dropped"`
	Redacted   map[string]int64 `json:"redacted"`
}

// EvaluationOf returns the result of a job's evaluation. ok is false if it has none.
func EvaluationOf(stages []api.Stage) (e Evaluation, ok bool) {
	ok = find(stages, "evaluation", &e)
	return e, ok
}

// DataOf returns how a job used its dataset. ok is false if it has not got that far.
func DataOf(stages []api.Stage) (d Data, ok bool) {
	ok = find(stages, "preprocessing", &d)
	return d, ok
}

// TrainingOf returns the numbers that a job's training reported at its end.
func TrainingOf(stages []api.Stage) (v Values, ok bool) {
	ok = find(stages, "training", &v)
	return v, ok
}

// SettingsOf returns the settings that the training stage used, by their names in the config. They
// include those that it chose itself.
func SettingsOf(stages []api.Stage) map[string]any {
	var all map[string]any
	find(stages, "training", &all)
	out := map[string]any{}
	for _, name := range []string{"batch_size", "gradient_accumulation",
		"packing_tokens", "base_precision", "learning_rate", "compute", "engine"} {
		if v, ok := all[name]; ok {
			out["training."+name] = v
		}
	}
	return out
}

// find decodes the value of key from the last stage that has it in its output.
func find(stages []api.Stage, key string, out any) bool {
	for i := len(stages) - 1; i >= 0; i-- {
		var fields map[string]json.RawMessage
		if json.Unmarshal(stages[i].Output, &fields) != nil {
			continue
		}
		if raw, ok := fields[key]; ok && string(raw) != "null" {
			return json.Unmarshal(raw, out) == nil
		}
	}
	return false
}
