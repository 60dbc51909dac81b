package template

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/tunemesh/tunemesh/internal/human"
	"github.com/tunemesh/tunemesh/trainer/lm/template/jinja"
)

// OwnName is the Name of a model's own template.
const OwnName = "own"

// fixedDay is the date that strftime_now returns, so that the tokens do not change from day to
// day within a job. It is the default date in Llama 3.1's template.
var fixedDay = time.Date(2024, time.July, 26, 0, 0, 0, 0, time.UTC)

// own is a model's own chat template.
type own struct {
	source string
	parsed *jinja.Template
	tokens map[string]any // special tokens such as bos_token, by name
	writes Writes
	tail   string // the text after the last answer of a conversation
	end    string // the part of tail that ends every answer and counts in the loss
}

// Contents of test messages. They do not occur in templates.
const (
	probeSystem = "zqSYSTEMqz"
	probeUser   = "zqUSERqz"
	probeAnswer = "zqANSWERqz"
)

// newOwn parses a template and checks that it can be used for training: the prompt must be a
// prefix of the conversation with its answer, and the answer must occur in it exactly once.
func newOwn(source string, tokens map[string]any) (*own, error) {
	parsed, err := jinja.Parse(source)
	if err != nil {
		return nil, err
	}
	o := &own{source: source, parsed: parsed, tokens: tokens}
	user, answer := Message{Role: RoleUser, Content: probeUser}, Message{Role: RoleAssistant, Content: probeAnswer}
	whole, err := o.text([]Message{user, answer}, "", false)
	if err != nil {
		return nil, err
	}
	prompt, err := o.text([]Message{user}, "", true)
	if err != nil {
		return nil, err
	}
	if strings.Count(whole, probeAnswer) != 1 || strings.Count(whole, probeUser) != 1 {
		return nil, fmt.Errorf("it renders a question %d times and an answer %d times instead of once",
			strings.Count(whole, probeUser), strings.Count(whole, probeAnswer))
	}
	if !strings.HasPrefix(whole, prompt) {
		return nil, &PrefixError{Prompt: prompt, Whole: whole}
	}
	_, o.tail, _ = strings.Cut(whole, probeAnswer)
	o.end = strings.TrimRightFunc(o.tail, unicode.IsSpace)
	// Some templates add text at the end of a conversation, for example Phi-3.5 another
	// token. That is not part of the answer. The end of an answer is the part that also
	// occurs when another turn follows.
	if longer, err := o.text([]Message{user, answer, {Role: RoleUser, Content: probeSystem}}, "", false); err == nil {
		if _, after, ok := strings.Cut(longer, probeAnswer); ok {
			o.end = strings.TrimRightFunc(wholeMarks(commonPrefix(o.tail, after)), unicode.IsSpace)
		}
	}
	o.writes = o.probe()
	return o, nil
}

// PrefixError is returned when a template renders the text before an answer differently once
// the answer is there. The model would be trained with other prompts than it gets in use.
type PrefixError struct {
	Prompt, Whole string
	Turn          int // index of the answer's message; 0 if it happens with every answer
}

func (e *PrefixError) Error() string {
	n := len(commonPrefix(e.Prompt, e.Whole))
	return fmt.Sprintf("the prompt ends with %q, but the conversation with the answer has %q there: training and inference would use different prompts",
		human.Clip(e.Prompt[n:], 63), human.Clip(e.Whole[n:], 63))
}

func commonPrefix(a, b string) string {
	n := 0
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return strings.ToValidUTF8(a[:n], "")
}

// wholeMarks removes an incomplete mark such as <|end|> or [INST] from the end of s.
func wholeMarks(s string) string {
	for _, pair := range []string{"<>", "[]"} {
		if at := strings.LastIndexByte(s, pair[0]); at > strings.LastIndexByte(s, pair[1]) {
			s = s[:at]
		}
	}
	return s
}

// text renders messages like Hugging Face's apply_chat_template. With prompt, the text ends
// where an answer would begin.
func (o *own) text(messages []Message, tools string, prompt bool) (string, error) {
	list := make([]any, len(messages))
	for i, m := range messages {
		list[i] = variables(m)
	}
	vars := map[string]any{"messages": list, "add_generation_prompt": prompt, "tools": nil, "documents": nil}
	if tools != "" {
		vars["tools"] = jinja.JSON(tools)
	}
	for name, token := range o.tokens {
		vars[name] = token
	}
	text, err := o.parsed.Render(vars, fixedDay)
	var refused *jinja.RefusedError
	if errors.As(err, &refused) && slices.ContainsFunc(messages, func(m Message) bool { return m.Role == RoleSystem }) {
		return "", fmt.Errorf("%w (perhaps it does not support a system message there: remove it, or move it into the question)", err)
	}
	return text, err
}

// variables returns a message as templates expect it: with the keys that it has.
func variables(m Message) map[string]any {
	v := map[string]any{"role": m.Role, "content": m.Content}
	if m.ToolCalls != "" {
		v["tool_calls"] = jinja.JSON(m.ToolCalls)
	}
	for key, text := range map[string]string{"reasoning_content": m.Reasoning, "tool_call_id": m.ToolCallID, "name": m.Name} {
		if text != "" {
			v[key] = text
		}
	}
	return v
}

// render splits a conversation into segments. The part that counts in the loss starts at the
// end of the prompt and includes the end of the turn.
func (o *own) render(messages []Message, tools string) ([]Segment, error) {
	whole, err := o.text(messages, tools, false)
	if err != nil {
		return nil, err
	}
	var out []Segment
	done := 0
	for i, m := range messages {
		if m.Role != RoleAssistant || m.Skip {
			continue
		}
		prompt := ""
		if i > 0 {
			if prompt, err = o.text(messages[:i], tools, true); err != nil {
				return nil, fmt.Errorf("message %d: the prompt before it: %w", i+1, err)
			}
		}
		end, err := o.endOf(messages, i, tools, whole)
		if err != nil {
			return nil, fmt.Errorf("message %d: %w", i+1, err)
		}
		if !strings.HasPrefix(whole, prompt) || len(prompt) < done || len(prompt) > end || i == 0 {
			return nil, fmt.Errorf("message %d: %w", i+1, &PrefixError{Prompt: prompt, Whole: whole, Turn: i})
		}
		answer, err := o.exact(messages[:i+1], tools, prompt, whole[len(prompt):end])
		if err != nil {
			return nil, fmt.Errorf("message %d: %w", i+1, err)
		}
		out = appendText(out, whole[done:len(prompt)], false)
		out = appendText(out, answer, true)
		done = end
	}
	return appendText(out, whole[done:], false), nil
}

// endOf returns the offset in whole where the turn of answer i ends.
func (o *own) endOf(messages []Message, i int, tools, whole string) (int, error) {
	if messages[i].ToolCalls != "" {
		return o.endOfCalls(messages, i, tools, whole)
	}
	after := o.tail
	if i < len(messages)-1 || !strings.HasSuffix(whole, o.tail) {
		text, err := o.text(probed(messages, i), tools, false)
		if err != nil {
			return 0, err
		}
		at := strings.Index(text, probeAnswer)
		if at < 0 || strings.Count(text, probeAnswer) != 1 {
			return 0, fmt.Errorf("the template omits this answer or renders it several times")
		}
		after = text[at+len(probeAnswer):]
	}
	at := len(whole) - len(after)
	if at < 0 || !strings.HasSuffix(whole, after) || !strings.HasPrefix(whole[at:], o.end) {
		return 0, fmt.Errorf("cannot find the end of this answer: the text after it depends on the answer")
	}
	return at + len(o.end), nil
}

// endOfCalls is like endOf for an answer with tool calls, which the template writes after its
// content. The texts with these and with other calls are the same from the end of the last call on.
func (o *own) endOfCalls(messages []Message, i int, tools, whole string) (int, error) {
	other := slices.Clone(messages)
	other[i].ToolCalls = `[{"id":"call00000","type":"function","function":{"name":"` +
		probeUser + `","arguments":{"` + probeUser + `":"` + probeAnswer + `"}}}]`
	text, err := o.text(other, tools, false)
	if err != nil {
		return 0, err
	}
	same := 0
	for same < min(len(whole), len(text)) && whole[len(whole)-1-same] == text[len(text)-1-same] {
		same++
	}
	at := len(whole) - same
	n := strings.Index(whole[at:], o.end)
	if n < 0 || o.end == "" {
		return 0, fmt.Errorf("cannot find the end of this tool call: the template does not mark it")
	}
	return at + n + len(o.end), nil
}

// probed returns messages with probeAnswer as the content of message i.
func probed(messages []Message, i int) []Message {
	out := slices.Clone(messages)
	out[i].Content = probeAnswer
	return out
}

// exact returns the text of the last message, which is an answer after a prompt, with the white
// space at the ends of its content. Many templates remove that, but in code it has a meaning.
func (o *own) exact(messages []Message, tools, prompt, answer string) (string, error) {
	last := len(messages) - 1
	content := messages[last].Content
	core := strings.TrimSpace(content)
	if core == content || core == "" || messages[last].ToolCalls != "" || strings.HasSuffix(answer, content+o.end) {
		return answer, nil
	}
	text, err := o.text(probed(messages, last), tools, false)
	if err != nil {
		return "", err
	}
	before, _, _ := strings.Cut(strings.TrimPrefix(text, prompt), probeAnswer)
	rendered, ok := strings.CutPrefix(strings.TrimSuffix(answer, o.end), before)
	if !ok || strings.TrimSpace(rendered) != core {
		return answer, nil // the template changes more than white space
	}
	return before + content + o.end, nil
}
