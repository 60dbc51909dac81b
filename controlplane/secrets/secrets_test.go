package secrets_test

import (
	"testing"

	"github.com/tunemesh/tunemesh/controlplane/secrets"
)

func TestSecretsAreFoundByTheirNames(t *testing.T) {
	for config, want := range map[string]string{
		`{"hf_token": "a", "name": "password"}`:      `{"hf_token": "(hidden)", "name": "password"}`,
		`{"env":{"API-Key":"a\"}"},"n":1}`:           `{"env":{"API-Key":"(hidden)"},"n":1}`,
		`{"credentials":{"user":["a"]},"b":"c"}`:     `{"credentials":"(hidden)","b":"c"}`,
		`{"pass\u0077ord":"a"}`:                      `{"pass\u0077ord":"(hidden)"}`,
		`{"eos_token":"</s>","token":3,"secret":""}`: `{"eos_token":"</s>","token":3,"secret":""}`,
	} {
		got := secrets.Hide([]byte(config))
		if string(got) != want {
			t.Errorf("%s became %s, want %s", config, got, want)
		}
		if faults := secrets.Faults("config", got); (len(faults) == 1) != (config != want) {
			t.Errorf("submitting %s again has the faults %v", got, faults)
		}
	}
}
