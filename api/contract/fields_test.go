package contract_test

import (
	"testing"

	"github.com/tunemesh/tunemesh/api/contract"
)

func TestFieldsDescribeTheConfig(t *testing.T) {
	fields := map[string]contract.Field{}
	for _, f := range contract.Fields() {
		fields[f.Path] = f
	}
	for path, want := range map[string][2]string{
		"task":                    {"string", "auto"},
		"training.rank":           {"integer", "16"},
		"training.dropout":        {"number", ""},
		"training.load_best":      {"bool", "true"},
		"training.target_modules": {"list of strings", "[all-linear]"},
	} {
		if f := fields[path]; f.Type != want[0] || f.Default != want[1] || f.Doc == "" {
			t.Errorf("%s: %+v, want type %s and default %q", path, f, want[0], want[1])
		}
	}
}

func TestAWrongTypeIsExplained(t *testing.T) {
	for config, want := range map[string]string{
		`{"training":{"epochs":"x"}}`:           "training.epochs: is a string, want an integer",
		`{"training":{"epochs":1.5}}`:           "training.epochs: is 1.5, want an integer",
		`{"training":{"learning_rate":[1]}}`:    "training.learning_rate: is a list, want a number",
		`{"training":3}`:                        "training: is a number, want an object",
		`{"training":{"target_modules":"all"}}`: "training.target_modules: is a string, want a list of strings",
	} {
		if _, err := contract.ParseConfig([]byte(config), true); err == nil || err.Error() != want {
			t.Errorf("%s: %v, want %s", config, err, want)
		}
	}
}
