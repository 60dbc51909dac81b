package contract

import (
	"encoding/json"
	"strconv"
	"strings"
)

// Epochs in the advice of the evaluation and of the assistant.
const (
	DefaultEpochs = 4
	MostEpochs    = 15 // worth advising for little data; beyond that, more data help
)

// TwoDigits rounds a setting that is advised, such as a learning rate, to two digits.
func TwoDigits(v float64) float64 {
	out, err := strconv.ParseFloat(strconv.FormatFloat(v, 'g', 2, 64), 64)
	if err != nil {
		return v
	}
	return out
}

// Patch returns settings as a document to merge into a job's config. Keys are the paths of settings,
// such as training.rank.
func Patch(settings map[string]any) json.RawMessage {
	if len(settings) == 0 {
		return nil
	}
	root := map[string]any{}
	for path, value := range settings {
		at := root
		parts := strings.Split(path, ".")
		for _, name := range parts[:len(parts)-1] {
			next, ok := at[name].(map[string]any)
			if !ok {
				next = map[string]any{}
				at[name] = next
			}
			at = next
		}
		at[parts[len(parts)-1]] = value
	}
	data, err := json.Marshal(root)
	if err != nil {
		return nil // cannot happen: the values are numbers, words and null
	}
	return data
}
