package export

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	gotemplate "text/template"

	"github.com/tunemesh/tunemesh/trainer/data/sample"
	"github.com/tunemesh/tunemesh/trainer/lm/template"
	"github.com/tunemesh/tunemesh/trainer/lm/tokenizer"
	"github.com/tunemesh/tunemesh/trainer/lm/weights/gguf"
	"github.com/tunemesh/tunemesh/trainer/tuned"
)

// question is a question with the prompt that the training made of it. Every exported file must
// make the same prompt of it when a user asks in the usual way.
type question struct {
	text    string  // what the user writes
	message string  // the user's message in the prompt, with the instruction
	prompt  []int32 // tokens
}

// askAsTrained sets the chat template of the exported files and the questions to check it with.
func (e *exporter) askAsTrained(p *reference, samples []sample.Sample) error {
	jinja, eos, err := template.Source(e.files.Base)
	if err != nil {
		return tuned.Unusable(err)
	}
	p.jinja, p.stops, p.plain = jinja, stopTexts(e.template, eos), e.template == nil
	if e.template != nil {
		first, err := e.template.Prompt([]template.Message{{Role: template.RoleUser, Content: "?"}})
		if err != nil {
			return tuned.Unusable(err)
		}
		if bos := p.bos(); !strings.HasPrefix(first, bos) {
			e.asking.BOS = bos // transformers and vLLM do not add it to a chat
		}
		p.jinja = e.asking.Jinja(e.template.Jinja())
	}
	for _, s := range samples {
		if q, ok := e.questionOf(p, s); ok {
			p.questions = append(p.questions, q)
		}
	}
	if len(p.questions) == 0 && e.template != nil { // long conversations, for example
		messages := e.asking.Messages([]template.Message{{Role: template.RoleUser, Content: "Hello"}})
		text, err := e.template.Prompt(messages)
		if err != nil {
			return tuned.Unusable(err)
		}
		ids, _ := template.Tokens(p.tok, []template.Segment{{Text: text}})
		p.questions = []question{{text: "Hello", message: messages[len(messages)-1].Content, prompt: ids}}
	}
	return nil
}

// bos returns the text of the token that the tokenizer adds before a text, or "".
func (p *reference) bos() string { return p.tok.Decode(p.tok.Prefix(), false) }

// questionOf recovers the question from the prompt of a sample. It reports false for samples with
// several questions or with a system message of their own.
func (e *exporter) questionOf(p *reference, s sample.Sample) (question, bool) {
	if s.PromptTokens == 0 || s.PromptTokens > len(s.Tokens) {
		return question{}, false
	}
	q := question{prompt: slices.Clone(s.Tokens[:s.PromptTokens])}
	text, frame, mark := p.tok.Decode(q.prompt, false), "zqQUESTIONqz", "zqQUESTIONqz"
	if e.template != nil {
		system := template.Asking{System: e.asking.System}
		var err error
		if frame, err = e.template.Prompt(system.Messages([]template.Message{{Role: template.RoleUser, Content: mark}})); err != nil {
			return question{}, false
		}
	}
	if !strings.HasPrefix(frame, p.bos()) {
		text = strings.TrimPrefix(text, p.bos())
	}
	before, after, _ := strings.Cut(frame, mark)
	rest, begins := strings.CutPrefix(text, before)
	message, ends := strings.CutSuffix(rest, after)
	if !begins || !ends {
		return question{}, false
	}
	special := map[int32]bool{}
	for _, t := range p.tok.AddedTokens() {
		special[t.ID] = t.Special
	}
	if slices.ContainsFunc(p.tok.Encode(message, false), func(id int32) bool { return special[id] }) {
		return question{}, false // more than one turn
	}
	q.text, q.message = e.asking.Question(message), message
	again, _ := template.Tokens(p.tok, []template.Segment{{Text: text}})
	return q, slices.Equal(again, q.prompt)
}

// checkQuestions sends all questions through ask, which returns the prompt that a program makes of
// a question with the file name.
func (p *reference) checkQuestions(name string, ask func(question) ([]int32, error)) error {
	for _, q := range p.questions {
		got, err := ask(q)
		if err != nil {
			return differs("%s cannot be asked %.60q: %v", name, q.text, err)
		}
		if !slices.Equal(got, q.prompt) {
			return differs("%s makes another prompt of %.60q than the training: got %.300q, want %.300q",
				name, q.text, p.tok.Decode(got, false), p.tok.Decode(q.prompt, false))
		}
	}
	return nil
}

// user returns a conversation with one question.
func user(text string) []template.Message {
	return []template.Message{{Role: template.RoleUser, Content: text}}
}

// askFolder asks the merged model as transformers and vLLM do: the chat template writes all special
// tokens. Models that continue texts have no such template; their prompt is the plain text.
func (p *reference) askFolder(dir string, tok *tokenizer.Tokenizer) error {
	if p.plain {
		return p.checkQuestions(filepath.Base(dir), func(q question) ([]int32, error) { return tok.Encode(q.message, true), nil })
	}
	t, err := template.ForUse(dir, "")
	if err != nil {
		return differs("%s has an invalid chat template: %v", filepath.Base(dir), err)
	}
	return p.checkQuestions(filepath.Base(dir), func(q question) ([]int32, error) {
		text, err := t.Prompt(user(q.text))
		return tok.Encode(text, false), err
	})
}

// askFile asks a GGUF file as llama.cpp does: it adds the bos token if the file says so and the
// chat template has not written it.
func (p *reference) askFile(name string, src *gguf.Source, tok *tokenizer.Tokenizer) error {
	if p.plain {
		return p.checkQuestions(name, func(q question) ([]int32, error) { return tok.Encode(q.message, true), nil })
	}
	config, err := src.TokenizerConfigJSON()
	if err != nil {
		return err
	}
	t, err := template.FromConfig(config)
	if err != nil {
		return differs("%s has an invalid chat template: %v", name, err)
	}
	return p.checkQuestions(name, func(q question) ([]int32, error) {
		text, err := t.Prompt(user(q.text))
		ids, _ := template.Tokens(tok, []template.Segment{{Text: text}})
		return ids, err
	})
}

// askAdapter asks the base model with the adapter as `tunemesh chat` does. Adapters of other
// programs lack the chat template of their training; there is nothing to check then.
func (e *exporter) askAdapter(p *reference) error {
	if _, err := os.Stat(filepath.Join(e.files.Adapter, template.FileName)); err != nil {
		return nil
	}
	t, err := template.ForUse(e.files.Base, e.files.Adapter)
	if err != nil {
		return differs("the adapter has an invalid chat template: %v", err)
	}
	return p.checkQuestions(tuned.AdapterFolder, func(q question) ([]int32, error) {
		text, err := t.Prompt(user(q.text))
		ids, _ := template.Tokens(p.tok, []template.Segment{{Text: text}})
		return ids, err
	})
}

// askOllama asks with the TEMPLATE and SYSTEM of a Modelfile. Ollama always adds the bos token if
// the GGUF file says so.
func (p *reference) askOllama(text, system string) error {
	t, err := gotemplate.New(ModelfileName).Parse(text)
	if err != nil {
		return fmt.Errorf("export: %s: TEMPLATE: %w", ModelfileName, err)
	}
	return p.checkQuestions(ModelfileName, func(q question) ([]int32, error) {
		var b strings.Builder
		err := t.Execute(&b, map[string]any{"Messages": template.Asking{System: system}.Messages(user(q.text)), "Prompt": q.text})
		return append(p.tok.Prefix(), p.tok.Encode(b.String(), false)...), err
	})
}
