package preprocessing

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/data/profile"
	"github.com/tunemesh/tunemesh/trainer/data/records"
	"github.com/tunemesh/tunemesh/trainer/lm/template"
)

// mostLabels is the largest number of labels that the default instruction lists. A longer
// list would take more tokens than the text.
const mostLabels = 40

// prompter builds the text of a sample.
type prompter struct {
	task        string
	model       *baseModel
	labels      []string
	instruction string // from the config
}

// newPrompter returns a prompter with the instruction for the task.
func newPrompter(c contract.Config, m *baseModel, s *survey) *prompter {
	p := &prompter{task: c.Task, model: m, labels: s.labels(), instruction: c.Instruction}
	if p.instruction == "" && len(p.labels) > mostLabels {
		p.instruction = manyLabels
	}
	return p
}

// segments returns the text of a sample, divided into parts with and without loss. Control tokens
// in the texts are marked: see template.Split.
func (p *prompter) segments(r *records.Record, target string, n *notes) ([]template.Segment, error) {
	if p.task == "completion" {
		return p.completion(r, target, n)
	}
	plain := func(text string) string {
		marked, found := p.model.plain(text)
		n.add(controlTokens, r.Row, found)
		return marked
	}
	marked := *r
	marked.Input, marked.Context, marked.Tools = plain(r.Input), plain(r.Context), plain(r.Tools)
	if p.task != "classification" { // the evaluation encodes labels by themselves
		target = plain(target)
	}
	marked.Messages = slices.Clone(r.Messages)
	reasoning := false
	for i := range marked.Messages {
		m := &marked.Messages[i]
		m.Content, m.Reasoning, m.ToolCalls = plain(m.Content), plain(m.Reasoning), plain(m.ToolCalls)
		reasoning = reasoning || m.Reasoning != ""
	}
	writes := p.model.template.Writes()
	n.add(toolsUnused, r.Row, r.Tools != "" && !writes.Tools)
	n.add(reasoningUnused, r.Row, reasoning && !writes.Reasoning)
	segments, err := p.model.template.RenderWithTools(p.messages(&marked, target), marked.Tools)
	if err != nil {
		return nil, err
	}
	n.add(textChanged, r.Row, !contains(segments, &marked))
	return segments, nil
}

// completion returns a prompt and the text that continues it, joined as they are.
func (p *prompter) completion(r *records.Record, target string, n *notes) ([]template.Segment, error) {
	prompt, end := r.Input, p.model.eos
	rendered, err := p.model.rendered(prompt + target)
	if err != nil {
		return nil, err
	}
	if n.add(alreadyRendered, r.Row, rendered); rendered {
		if p.model.ended(target) {
			end = ""
		}
	} else {
		var inPrompt, inTarget bool
		prompt, inPrompt = p.model.plain(prompt)
		target, inTarget = p.model.plain(target)
		n.add(controlTokens, r.Row, inPrompt || inTarget)
	}
	n.add(wordsJoined, r.Row, joinsWords(prompt, target))
	if p.instruction != "" {
		prompt = p.instruction + "\n\n" + prompt
	}
	return template.Completion(prompt, target, end), nil
}

// joinsWords reports whether two texts without a space between them form one word.
func joinsWords(a, b string) bool {
	last, _ := utf8.DecodeLastRuneInString(a)
	first, _ := utf8.DecodeRuneInString(b)
	spaced := func(r rune) bool {
		return unicode.In(r, unicode.Latin, unicode.Greek, unicode.Cyrillic) || unicode.IsDigit(r)
	}
	return a != "" && b != "" && (spaced(last) || strings.ContainsRune(",.;:!?", last)) && spaced(first)
}

// contains reports whether all messages of a conversation are in its rendered text. A template can
// leave out a system message, or the reasoning in earlier answers.
func contains(segments []template.Segment, r *records.Record) bool {
	for _, m := range r.Messages {
		text := strings.TrimSpace(m.Content)
		if !slices.ContainsFunc(segments, func(s template.Segment) bool { return strings.Contains(s.Text, text) }) {
			return false
		}
	}
	return true
}

// messages returns the conversation of a sample.
func (p *prompter) messages(r *records.Record, target string) []template.Message {
	switch {
	case p.task == "chat", p.task == profile.Preference:
		return p.conversation(r)
	case p.instruction != "":
		return []template.Message{
			{Role: template.RoleUser, Content: p.instruction + "\n\n" + p.body(r)},
			{Role: template.RoleAssistant, Content: target},
		}
	}
	switch p.task {
	case "summarization":
		return template.Summarization(r.Input, target)
	case "qa":
		return template.QA(r.Context, r.Input, target)
	case "extraction":
		return template.Extraction(r.Input, target)
	}
	return template.Classification(r.Input, p.labels, target)
}

func (p *prompter) conversation(r *records.Record) []template.Message {
	var turns []template.Message
	if p.instruction != "" && len(r.Messages) > 0 && r.Messages[0].Role != template.RoleSystem {
		turns = append(turns, template.Message{Role: template.RoleSystem, Content: p.instruction})
	}
	for _, m := range r.Messages {
		turns = append(turns, template.Message(m))
	}
	return turns
}

// body returns the text below a custom instruction, in the same form as package template
// writes it below the default ones.
func (p *prompter) body(r *records.Record) string {
	switch {
	case p.task == "qa" && r.Context != "":
		return "Context: " + r.Context + "\n\nQuestion: " + r.Input
	case p.task == "qa":
		return "Question: " + r.Input
	}
	return "Text: " + r.Input
}

// effective returns the instruction in use, which can be the default one.
func (p *prompter) effective() string {
	if p.instruction != "" || p.task == "completion" || p.task == "chat" || p.task == profile.Preference {
		return p.instruction
	}
	text := p.messages(&records.Record{Input: "x"}, "")[0].Content
	if at := strings.LastIndex(text, "\n\n"); at >= 0 {
		return text[:at]
	}
	return text
}

// manyLabels is the default instruction for a classification with more than mostLabels
// labels.
const manyLabels = "Classify the text. Answer with its label and nothing else."
