package template

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// tokenizerConfig has the keys of tokenizer_config.json that a template needs. A token is a
// string or an object with the key content. chat_template is a string or a list of named
// templates.
type tokenizerConfig struct {
	BOS          json.RawMessage `json:"bos_token"`
	EOS          json.RawMessage `json:"eos_token"`
	UNK          json.RawMessage `json:"unk_token"`
	PAD          json.RawMessage `json:"pad_token"`
	ChatTemplate json.RawMessage `json:"chat_template"`
}

// FileName is the name of a file with a chat template. It takes precedence over the one in
// tokenizer_config.json.
const FileName = "chat_template.jinja"

// Auto makes Open choose the template like ForModel.
const Auto = "auto"

// Open returns a template for the model in the Hugging Face folder dir. name is a built-in
// template, OwnName for the model's own, or Auto (see ForModel).
func Open(dir, name string) (*Template, error) {
	jinja, c, err := read(dir)
	switch {
	case err != nil:
		return nil, err
	case name == Auto || name == "":
		return c.open(original(jinja))
	case name != OwnName:
		return ByName(name, tokenContent(c.EOS))
	case jinja == "":
		return nil, errors.New("the model has no chat template of its own")
	}
	return c.own(original(jinja))
}

// ForModel returns the template for the model in the Hugging Face folder dir. If the model has
// no chat_template, that is chatml. If the model's template equals the Jinja form of a
// built-in one, it is the built-in one. Otherwise it is the model's own.
//
// ForModel returns an error if it cannot render the model's template, or if prompts in
// training would differ from those in use (PrefixError).
func ForModel(dir string) (*Template, error) { return Open(dir, Auto) }

// ForUse returns the template with which a tuned model is asked: the chat_template.jinja in the
// folder tuned, which the training writes, or that of the base model in dir. Unlike ForModel, it
// also adds what the training added to each question (see Asking). tuned can be "".
func ForUse(dir, tuned string) (*Template, error) {
	jinja, c, err := read(dir)
	if err != nil {
		return nil, err
	}
	if tuned != "" {
		trained, err := readOptional(filepath.Join(tuned, FileName))
		if err != nil {
			return nil, fmt.Errorf("read the chat template: %w", err)
		}
		if trained != nil {
			jinja = string(trained)
		}
	}
	return c.open(jinja)
}

// FromConfig is like ForUse for the content of a tokenizer_config.json.
func FromConfig(raw []byte) (*Template, error) {
	var c tokenizerConfig
	if err := json.Unmarshal(raw, &c); err != nil {
		return nil, fmt.Errorf("tokenizer_config.json: %w", err)
	}
	jinja, err := templateOf(c.ChatTemplate)
	if err != nil {
		return nil, fmt.Errorf("tokenizer_config.json: %w", err)
	}
	return c.open(jinja)
}

// open returns the template with a source: a built-in one if the sources are equal.
func (c tokenizerConfig) open(jinja string) (*Template, error) {
	eos := tokenContent(c.EOS)
	switch jinja {
	case "":
		return ByName("chatml", eos)
	case toolsJinja:
		return ByName(ToolsName, eos)
	}
	for _, def := range builtins() {
		if def.jinja == jinja {
			return ByName(def.name, eos)
		}
	}
	return c.own(jinja)
}

func (c tokenizerConfig) own(source string) (*Template, error) {
	tokens := map[string]any{}
	for name, raw := range map[string]json.RawMessage{"bos_token": c.BOS, "eos_token": c.EOS, "unk_token": c.UNK, "pad_token": c.PAD} {
		if token := tokenContent(raw); token != "" {
			tokens[name] = token
		}
	}
	o, err := newOwn(source, tokens)
	if err != nil {
		return nil, fmt.Errorf("the model's chat template cannot be used for training: %w; choose a builtin template (%s) in the job's config",
			err, strings.Join(Names(), ", "))
	}
	return &Template{def: builtin{name: OwnName}, eos: tokenContent(c.EOS), own: o}, nil
}

// Source returns the chat_template and the eos token in the Hugging Face folder dir, without
// checking the template. Missing values are "".
func Source(dir string) (jinja, eos string, err error) {
	jinja, c, err := read(dir)
	return jinja, tokenContent(c.EOS), err
}

func read(dir string) (jinja string, c tokenizerConfig, err error) {
	raw, err := readOptional(filepath.Join(dir, "tokenizer_config.json"))
	if err != nil {
		return "", c, fmt.Errorf("read the chat template: %w", err)
	}
	if raw != nil {
		if err := json.Unmarshal(raw, &c); err != nil {
			return "", c, fmt.Errorf("tokenizer_config.json: %w", err)
		}
	}
	// Newer models have the template in a separate file, which takes precedence.
	file, err := readOptional(filepath.Join(dir, FileName))
	if err != nil {
		return "", c, fmt.Errorf("read the chat template: %w", err)
	}
	if file != nil {
		return string(file), c, nil
	}
	if jinja, err = templateOf(c.ChatTemplate); err != nil {
		return "", c, fmt.Errorf("tokenizer_config.json: %w", err)
	}
	return jinja, c, nil
}

func readOptional(path string) ([]byte, error) {
	const limit = 16 << 20
	st, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if st.Size() > limit {
		return nil, fmt.Errorf("%s is %d bytes, more than %d", path, st.Size(), limit)
	}
	return os.ReadFile(path)
}

func tokenContent(raw json.RawMessage) string {
	var s string
	if json.Unmarshal(raw, &s) == nil {
		return s
	}
	var o struct {
		Content string `json:"content"`
	}
	_ = json.Unmarshal(raw, &o) // on an error, the model has no such token
	return o.Content
}

func templateOf(raw json.RawMessage) (string, error) {
	if len(raw) == 0 || string(raw) == "null" {
		return "", nil
	}
	var s string
	if json.Unmarshal(raw, &s) == nil {
		return s, nil
	}
	var named []struct {
		Name     string `json:"name"`
		Template string `json:"template"`
	}
	if err := json.Unmarshal(raw, &named); err != nil {
		return "", errors.New("chat_template is neither a string nor a list of named templates")
	}
	for _, n := range named {
		if n.Name == "default" {
			return n.Template, nil
		}
	}
	return "", errors.New("chat_template is a list without a default")
}
