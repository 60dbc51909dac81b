package preprocessing

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/lm/template"
	"github.com/tunemesh/tunemesh/trainer/lm/tokenizer"
	"github.com/tunemesh/tunemesh/trainer/tuned"
)

// baseModel holds the parts of the base model that preprocessing needs: no weights.
type baseModel struct {
	encoder  *tokenizer.Tokenizer
	template *template.Template // nil for the task completion
	eos      string
	context  int // length of the context in tokens; 0: unknown
	sha256   string
	special  []string // control tokens, which a user's text must not produce
}

// loadModel reads the base model from the stage's inputs.
func loadModel(in contract.Input, c contract.Config) (*baseModel, error) {
	dir, err := in.Dir(contract.ModelInputs, "")
	if err != nil {
		return nil, err
	}
	return readModel(dir, c)
}

func readModel(dir string, c contract.Config) (*baseModel, error) {
	tok, sum, err := tuned.Tokenizer(dir)
	if err != nil {
		return nil, err
	}
	// Any architecture will do, and so will a folder without a config.
	var config struct {
		Context int `json:"max_position_embeddings"`
	}
	data, err := os.ReadFile(filepath.Join(dir, "config.json"))
	if err == nil {
		err = json.Unmarshal(data, &config)
	}
	if err != nil && !os.IsNotExist(err) {
		return nil, tuned.Unusable(fmt.Errorf("config.json: %w", err))
	}
	m := &baseModel{encoder: tok, sha256: sum, special: template.ControlTokens(tok), context: config.Context}
	if _, m.eos, err = template.Source(dir); err != nil {
		return nil, tuned.Unusable(err)
	}
	if c.Task == "completion" {
		return m, nil
	}
	if m.template, err = template.Open(dir, c.Template); err != nil {
		return nil, &contract.Error{Class: contract.ClassConfig, Code: "NO_TEMPLATE", Message: err.Error(),
			Field: "template", Hint: "set template in the job's config to one of " + strings.Join(template.Names(), ", ")}
	}
	return m, nil
}
