package template

import (
	"fmt"
	"slices"
	"strings"
)

// Asking holds what the training added to a user's text in every prompt. Whoever asks the tuned
// model must add the same. The zero value adds nothing.
type Asking struct {
	System   string    // system message of conversations that have none
	Openings []Opening // texts before a user's message: the first one that fits applies
	BOS      string    // text before the prompt, for programs whose tokenizer does not add it
}

// Opening is the text that is added before a user's message that begins with If.
type Opening struct{ If, Add string }

// AskingFor returns what preprocessing adds for a task with an instruction. A message that
// already begins with the instruction stays as it is.
func AskingFor(task, instruction string) Asking {
	below := "\n\nText: "
	switch {
	case instruction == "":
		return Asking{}
	case task == "chat", task == "preference":
		return Asking{System: instruction}
	case task == "completion":
		below = "\n\n"
	case task == "qa":
		below = "\n\nQuestion: "
		withContext := instruction
		if instruction == firstParagraph(QA("", "?", "")) {
			withContext = firstParagraph(QA("?", "?", ""))
		}
		return Asking{Openings: slices.Compact([]Opening{{If: instruction}, {If: withContext},
			{If: "Context: ", Add: withContext + "\n\n"}, {Add: instruction + below}})}
	}
	return Asking{Openings: []Opening{{If: instruction}, {Add: instruction + below}}}
}

// plain is the chat template of models that continue texts: it prints only the texts.
const plain = "{% for message in messages %}{{ message['content'] }}{% endfor %}"

// TunedJinja returns the chat template with which a model is asked that was trained for a task
// with an instruction. dir is the base model's folder and name the template used in training, ""
// for plain texts.
func TunedJinja(dir, name, task, instruction string) (string, error) {
	source := plain
	if name != "" {
		t, err := Open(dir, name)
		if err != nil {
			return "", err
		}
		source = t.Jinja()
	}
	return AskingFor(task, instruction).Jinja(source), nil
}

// SingleQuestions reports whether the template is that of a model trained on single questions, or on
// texts to continue, rather than on conversations.
func (t *Template) SingleQuestions() bool {
	return t.own != nil && (original(t.own.source) == plain || strings.HasPrefix(t.own.source, askingBegin+askingOpenings))
}

func firstParagraph(m []Message) string {
	text, _, _ := strings.Cut(m[0].Content, "\n\n")
	return text
}

// Empty reports whether nothing is added.
func (a Asking) Empty() bool { return a.System == "" && a.BOS == "" && len(a.Openings) == 0 }

// Messages returns the conversation as the training had it.
func (a Asking) Messages(messages []Message) []Message {
	out := slices.Clone(messages)
	for i, m := range out {
		if m.Role == RoleUser {
			out[i].Content = a.opening(m.Content) + m.Content
		}
	}
	if a.System != "" && (len(out) == 0 || out[0].Role != RoleSystem) {
		out = append([]Message{{Role: RoleSystem, Content: a.System}}, out...)
	}
	return out
}

func (a Asking) opening(text string) string {
	for _, o := range a.Openings {
		if strings.HasPrefix(text, o.If) {
			return o.Add
		}
	}
	return ""
}

// Question returns what a user has to write so that the training's prompt has this user message.
func (a Asking) Question(message string) string {
	for _, o := range a.Openings {
		if rest, ok := strings.CutPrefix(message, o.Add); ok && o.Add != "" && a.opening(rest) == o.Add {
			return rest
		}
	}
	return message
}

// Marks around the part that Jinja adds to a model's template. They are Jinja comments.
const (
	askingBegin = "{#- Tunemesh: this asks the model as in its training. -#}\n"
	askingEnd   = "{#- Tunemesh: end. #}\n"

	askingOpenings = "{%- set asked = namespace(messages=[], add='') -%}\n"
)

// Jinja adds the same texts to a Hugging Face chat_template, so that every program that uses the
// template asks the model as in its training. Model folders keep the original template below the
// addition, and training finds it there.
func (a Asking) Jinja(source string) string {
	if a.Empty() {
		return source
	}
	var b strings.Builder
	b.WriteString(askingBegin)
	if len(a.Openings) > 0 {
		b.WriteString(askingOpenings + "{%- for m in messages -%}\n" +
			"{%- if m['role'] != 'user' or m['content'] is not string -%}{%- set asked.add = '' -%}\n")
		for _, o := range a.Openings {
			condition := "{%- else -%}"
			if o.If != "" {
				condition = fmt.Sprintf("{%%- elif m['content'].startswith(%s) -%%}", jinjaString(o.If))
			}
			fmt.Fprintf(&b, "%s{%%- set asked.add = %s -%%}\n", condition, jinjaString(o.Add))
		}
		b.WriteString("{%- endif -%}\n{%- if asked.add -%}{%- set asked.messages = asked.messages + [{'role': 'user', 'content': asked.add + m['content']}] -%}\n" +
			"{%- else -%}{%- set asked.messages = asked.messages + [m] -%}{%- endif -%}\n{%- endfor -%}\n{%- set messages = asked.messages -%}\n")
	}
	if a.System != "" {
		fmt.Fprintf(&b, "{%%- if not messages or messages[0]['role'] != 'system' -%%}{%%- set messages = [{'role': 'system', 'content': %s}] + messages -%%}{%%- endif -%%}\n", jinjaString(a.System))
	}
	if a.BOS != "" {
		fmt.Fprintf(&b, "{{- %s -}}\n", jinjaString(a.BOS))
	}
	b.WriteString(askingEnd)
	return b.String() + original(source)
}

// original returns a chat_template without the addition of Jinja.
func original(source string) string {
	if strings.HasPrefix(source, askingBegin) {
		if _, rest, ok := strings.Cut(source, askingEnd); ok {
			return rest
		}
	}
	return source
}

// jinjaString quotes a text. It uses only the escapes that all implementations of Jinja know.
func jinjaString(s string) string {
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\r", `\r`, "\t", `\t`).Replace(s) + `"`
}

// Ollama adds the same texts to the TEMPLATE of an Ollama Modelfile, except for the system
// message, for which Modelfiles have SYSTEM.
func (a Asking) Ollama(text string) string {
	if len(a.Openings) == 0 {
		return text
	}
	// These are the names of a user's text in our templates, and the conditions for other roles.
	for content, other := range map[string]string{"$m.Content": `ne $m.Role "user"`, ".Content": `ne .Role "user"`, ".Prompt": "false"} {
		var b strings.Builder
		fmt.Fprintf(&b, "{{ if %s }}", other)
		for _, o := range a.Openings {
			if o.If == "" {
				b.WriteString("{{ else }}")
			} else {
				fmt.Fprintf(&b, "{{ else if and (ge (len %s) %d) (eq (slice %s 0 %d) %q) }}", content, len(o.If), content, len(o.If), o.If)
			}
			b.WriteString(escapeGo(o.Add))
		}
		print := "{{ " + content + " }}"
		text = strings.ReplaceAll(text, print, b.String()+"{{ end }}"+print)
	}
	return text
}
