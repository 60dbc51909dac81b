package contract_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api/contract"
)

func TestAMistypedSettingIsCorrected(t *testing.T) {
	for document, want := range map[string]string{
		`{"training":{"epoch":3}}`:          "did you mean training.epochs?",
		`{"training":{"Epochs ":3}}`:        "did you mean training.epochs?",
		`{"trainig":{"epochs":3}}`:          "did you mean training?",
		`{"epochs":3}`:                      "did you mean training.epochs?",
		`{"learning_rate":0.1}`:             "did you mean training.learning_rate?",
		`{"training":{"test_fraction":0}}`:  "did you mean preprocessing.test_fraction?",
		`{"training":{"rate":0.1}}`:         "training.learning_rate",
		`{"training":{"lora_r":3}}`:         "did you mean training.rank?",
		`{"lr":0.1}`:                        "did you mean training.learning_rate?",
		`{"num_train_epochs":3}`:            "did you mean training.epochs?",
		`{"training":{"something_else":3}}`: "is not a config field",
		`{"xyz":3}`:                         "is not a config field",
	} {
		_, err := contract.ParseConfig([]byte(document), true)
		var f contract.FieldError
		if !errors.As(err, &f) || !strings.Contains(f.Message, want) {
			t.Errorf("%s: %v, want %q", document, err, want)
		}
		if !strings.Contains(want, "mean") && !strings.Contains(want, "rate") && strings.Contains(err.Error(), "mean") {
			t.Errorf("%s: %v", document, err)
		}
	}
}

// Every name that other programs use leads to a setting that exists.
func TestSuggestedSettingsExist(t *testing.T) {
	var paths []string
	for _, f := range contract.Fields() {
		paths = append(paths, f.Path)
	}
	for _, name := range []string{"lr", "num_train_epochs", "num_epochs", "per_device_train_batch_size",
		"gradient_accumulation_steps", "r", "lora_r", "lora_rank", "lora_alpha", "lora_dropout",
		"lr_scheduler_type", "save_steps", "early_stopping", "max_seq_length",
		"max_seq_len", "cutoff_len", "base_model", "model_name_or_path", "system_prompt"} {
		if got := contract.Suggest(name); len(got) != 1 || !slices.Contains(paths, got[0]) {
			t.Errorf("%s: %v", name, got)
		}
	}
}
