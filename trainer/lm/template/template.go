package template

import (
	"errors"
	"fmt"
	"strings"
)

// Roles of a message.
const (
	RoleSystem    = "system"
	RoleUser      = "user"
	RoleAssistant = "assistant"
	RoleTool      = "tool" // the result of a tool call
)

// Message is one message of a conversation.
type Message struct {
	Role    string `json:"role"`
	Content string `json:"content"`

	Reasoning  string `json:"reasoning_content,omitempty"` // of the assistant, before the content
	ToolCalls  string `json:"-"`                           // the assistant's, as in OpenAI's API, but arguments are objects
	ToolCallID string `json:"tool_call_id,omitempty"`      // of a tool: the call that it answers
	Name       string `json:"name,omitempty"`              // of a tool

	// Skip keeps an answer out of the loss. It is then only context for the next ones.
	Skip bool `json:"-"`
}

// Segment is a piece of rendered text. Loss marks text that counts in the training loss: the
// assistant's content and the end of its turn.
type Segment struct {
	Text string
	Loss bool
}

// Template is a chat template with a model's special tokens. It is either built in or the
// model's own.
type Template struct {
	def builtin
	eos string
	own *own // nil for a built-in template
}

// builtin describes a built-in template. Each turn consists of a header, the content and an
// end.
type builtin struct {
	name   string
	header func(role string) string
	// end returns the end of a turn. It may contain {eos} for the model's eos token.
	end func(role string) string
	// learnedEnd is the part of an assistant's end that the model generates itself. The
	// rest ("\n") does not count in the loss.
	learnedEnd string
	trim       bool // remove white space around the content
	needsEOS   bool
	jinja      string
	ollama     string
}

// ErrNoToolCalls is returned for a conversation with tool calls if the template cannot write
// them. Without the calls, the model would learn empty answers.
var ErrNoToolCalls = errors.New("the template cannot write tool calls and their results")

var errNotWritten = errors.New("the template omits a message")

// Names returns the names of the built-in templates: alpaca, chatml, llama, zephyr.
func Names() []string { return []string{"alpaca", "chatml", "llama", "zephyr"} }

// ByName returns a built-in template. eos is the model's end-of-sequence token, for example
// "</s>" or "<|endoftext|>". alpaca and zephyr end a turn with it; the others ignore it.
func ByName(name, eos string) (*Template, error) {
	if name == ToolsName {
		return withTools(eos)
	}
	for _, def := range builtins() {
		if def.name != name {
			continue
		}
		if def.needsEOS && eos == "" {
			return nil, fmt.Errorf("the template %s needs an eos token, but the model has none", name)
		}
		return &Template{def: def, eos: eos}, nil
	}
	return nil, fmt.Errorf("unknown template %q: choose one of %s", name, strings.Join(Names(), ", "))
}

// Name returns the name of the built-in template, or OwnName.
func (t *Template) Name() string { return t.def.name }

// Render renders a complete conversation for training. The concatenated texts equal the output
// of the Jinja template, except that answers keep the white space at their ends, which some
// templates remove. Neighboring segments differ in Loss.
func (t *Template) Render(messages []Message) ([]Segment, error) {
	return t.RenderWithTools(messages, "")
}

// RenderWithTools is like Render for an assistant that can call tools: a JSON list as in OpenAI's
// API, or "". A template that does not write tools ignores them (see Writes).
func (t *Template) RenderWithTools(messages []Message, tools string) ([]Segment, error) {
	if err := t.check(messages); err != nil {
		return nil, fmt.Errorf("template %s: %w", t.def.name, err)
	}
	if t.own != nil {
		segments, err := t.own.render(messages, tools)
		if err != nil {
			return nil, fmt.Errorf("template %s: %w", t.def.name, err)
		}
		return segments, nil
	}
	return t.render(messages, true), nil
}

// render renders a conversation with a built-in template. With exact, answers keep the white
// space at their ends.
func (t *Template) render(messages []Message, exact bool) []Segment {
	var out []Segment
	for _, m := range messages {
		content := m.Content
		if t.def.trim && !(exact && m.Role == RoleAssistant) {
			content = strings.TrimSpace(content)
		}
		end := t.fill(t.def.end(m.Role))
		if m.Role != RoleAssistant || m.Skip {
			out = appendText(out, t.def.header(m.Role)+content+end, false)
			continue
		}
		learned := t.fill(t.def.learnedEnd)
		out = appendText(out, t.def.header(m.Role), false)
		out = appendText(out, content+learned, true)
		out = appendText(out, strings.TrimPrefix(end, learned), false)
	}
	return out
}

// Prompt renders a conversation up to the point where the assistant answers.
func (t *Template) Prompt(messages []Message) (string, error) {
	err, text := t.check(messages), ""
	if err == nil && t.own != nil {
		text, err = t.own.text(messages, "", true)
	}
	if err != nil {
		return "", fmt.Errorf("template %s: %w", t.def.name, err)
	}
	if t.own != nil {
		return text, nil
	}
	var b strings.Builder
	for _, s := range t.render(messages, false) {
		b.WriteString(s.Text)
	}
	b.WriteString(t.def.header(RoleAssistant))
	return b.String(), nil
}

// Stop returns the strings at which generation ends. If the template does not mark the end of
// an answer (see Ends), that is the model's eos token.
func (t *Template) Stop() []string {
	end := t.fill(t.def.learnedEnd)
	if t.own != nil {
		end = t.own.end
	}
	if end = strings.TrimSpace(end); end == "" {
		end = t.eos
	}
	if end == "" {
		return nil
	}
	return []string{end}
}

// Ends reports whether the template marks the end of each answer, so that a model can learn
// to stop.
func (t *Template) Ends() bool { return t.own == nil || strings.TrimSpace(t.own.end) != "" }

// Jinja returns the template as a Hugging Face chat_template.
func (t *Template) Jinja() string {
	if t.own != nil {
		return t.own.source
	}
	return t.def.jinja
}

// Ollama returns the template as the TEMPLATE of an Ollama Modelfile. It returns "" if the
// model's own template cannot be converted. Ollama then uses the template in the GGUF file if
// it supports that. added is the text of the bos token that the tokenizer adds to every prompt,
// or "": the result leaves it out.
func (t *Template) Ollama(added string) string {
	if t.own != nil {
		return t.own.ollama(added)
	}
	return t.fill(t.def.ollama)
}

func (t *Template) fill(s string) string { return strings.ReplaceAll(s, "{eos}", t.eos) }

// check returns an error unless the template can write the conversation: at least one message,
// only known roles, and tool calls only if the template writes them.
func (t *Template) check(messages []Message) error {
	if len(messages) == 0 {
		return fmt.Errorf("the conversation is empty: it needs at least one message")
	}
	for i, m := range messages {
		switch m.Role {
		case RoleSystem, RoleUser, RoleAssistant:
		case RoleTool:
			if !t.Writes().ToolCalls {
				return fmt.Errorf("message %d: %w", i+1, ErrNoToolCalls)
			}
		default:
			return fmt.Errorf("message %d: unknown role %q: use system, user, assistant or tool", i+1, m.Role)
		}
		if m.ToolCalls != "" && !t.Writes().ToolCalls {
			return fmt.Errorf("message %d: %w", i+1, ErrNoToolCalls)
		}
	}
	return nil
}

// appendText appends a segment, or extends the last one if that has the same loss.
func appendText(out []Segment, text string, loss bool) []Segment {
	if text == "" {
		return out
	}
	if n := len(out); n > 0 && out[n-1].Loss == loss {
		out[n-1].Text += text
		return out
	}
	return append(out, Segment{text, loss})
}
