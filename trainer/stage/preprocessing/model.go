package preprocessing

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/lm/template"
	"github.com/tunemesh/tunemesh/trainer/lm/tokenizer"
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
	unusable := func(err error) error {
		return &contract.Error{Class: contract.ClassUnsupported, Code: "UNUSABLE_MODEL", Message: err.Error(), Field: "model", Hint: "choose another base model, or fix this one"}
	}
	raw, err := os.ReadFile(filepath.Join(dir, "tokenizer.json"))
	if err != nil {
		return nil, unusable(fmt.Errorf("cannot read the base model's tokenizer: %w", err))
	}
	tok, err := tokenizer.Parse(raw)
	if err != nil {
		return nil, unusable(fmt.Errorf("cannot read the base model's tokenizer: %w", err))
	}
	sum := sha256.Sum256(raw)
	m := &baseModel{encoder: tok, sha256: hex.EncodeToString(sum[:])}
	m.special = template.ControlTokens(tok)
	var config struct {
		Context int `json:"max_position_embeddings"`
	}
	if err := readJSON(filepath.Join(dir, "config.json"), &config); err != nil {
		return nil, unusable(err)
	}
	m.context = config.Context
	if m.eos, err = eosToken(dir); err != nil {
		return nil, unusable(err)
	}
	switch {
	case c.Task == "completion":
	default:
		m.template, err = template.Open(dir, c.Template)
	}
	if err != nil {
		return nil, &contract.Error{Class: contract.ClassConfig, Code: "NO_TEMPLATE", Message: err.Error(), Field: "template", Hint: "set template in the job's config to one of " + strings.Join(template.Names(), ", ")}
	}
	return m, nil
}

func readJSON(path string, v any) error {
	data, err := os.ReadFile(path)
	if os.IsNotExist(err) {
		return nil
	}
	if err != nil {
		return err
	}
	if err := json.Unmarshal(data, v); err != nil {
		return fmt.Errorf("%s: %w", filepath.Base(path), err)
	}
	return nil
}

// eosToken reads the model's end token from tokenizer_config.json, where it is a string or
// an object with the field content. It returns "" if there is none.
func eosToken(dir string) (string, error) {
	var c struct {
		EOS json.RawMessage `json:"eos_token"`
	}
	if err := readJSON(filepath.Join(dir, "tokenizer_config.json"), &c); err != nil {
		return "", err
	}
	var text string
	if json.Unmarshal(c.EOS, &text) == nil {
		return text, nil
	}
	var token struct {
		Content string `json:"content"`
	}
	_ = json.Unmarshal(c.EOS, &token) // a missing or null token leaves Content empty
	return token.Content, nil
}
