package template_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	gotemplate "text/template"

	"github.com/tunemesh/tunemesh/trainer/lm/template"
)

// askings has the instructions of all tasks, with characters that a template could misread.
var askings = map[string]template.Asking{
	"classification": template.AskingFor("classification", "Say \"a\", 'b' or {{ c }}:\\ %}\nGröße?"),
	"summarization":  template.AskingFor("summarization", "Summarize the text."),
	"extraction":     template.AskingFor("extraction", "Extract the information from the text. Answer with JSON and nothing else."),
	"qa":             template.AskingFor("qa", "Answer the question."),
	"chat":           template.AskingFor("chat", "Be brief."),
	"none":           template.AskingFor("chat", ""),
}

// A question gets exactly what package template adds in training. A question that has it already
// stays as it is.
func TestAQuestionGetsWhatTheTrainingAdded(t *testing.T) {
	labels := []string{"a", "b"}
	classify := template.Classification("my box", labels, "")
	instruction, _, _ := strings.Cut(classify[0].Content, "\n\n")
	for _, c := range []struct {
		task, instruction, question string
		want                        []template.Message
	}{
		{"classification", instruction, "my box", classify},
		{"summarization", "Summarize the text.", "my box", template.Summarization("my box", "")},
		{"extraction", "Extract the information from the text. Answer with JSON and nothing else.", "my box", template.Extraction("my box", "")},
		{"qa", "Answer the question.", "Where?", template.QA("", "Where?", "")},
		{"qa", "Answer the question.", "Context: a box\n\nQuestion: Where?", template.QA("a box", "Where?", "")},
		{"qa", "In one word!", "Context: a box\n\nQuestion: Where?",
			[]template.Message{{Role: "user", Content: "In one word!\n\nContext: a box\n\nQuestion: Where?"}}},
		{"chat", "Be brief.", "Hi", []template.Message{{Role: "system", Content: "Be brief."}, {Role: "user", Content: "Hi"}}},
		{"completion", "A poem:", "Roses", []template.Message{{Role: "user", Content: "A poem:\n\nRoses"}}},
		{"chat", "", "Hi", []template.Message{{Role: "user", Content: "Hi"}}},
	} {
		a := template.AskingFor(c.task, c.instruction)
		got := a.Messages([]template.Message{{Role: "user", Content: c.question}})
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: %+v, want %+v", c.task, got, c.want)
		}
		if again := a.Messages(got); !slices.Equal(again, got) {
			t.Errorf("%s: the instruction is added twice: %+v", c.task, again)
		}
		if back := a.Question(got[len(got)-1].Content); back != c.question {
			t.Errorf("%s: the question of %+v is %+v, want %+v", c.task, got, back, c.question)
		}
	}
}

// The Jinja and Ollama forms of every template add the same as Messages, and training finds the
// original template again.
func TestEveryTemplateAsksAsInTraining(t *testing.T) {
	sources := map[string]string{}
	for _, name := range template.Names() {
		sources[name] = builtin(t, name).Jinja()
	}
	for _, name := range []string{"gemma3", "llama3_2", "qwen2_5", "qwen3", "smollm2", "tinyllama"} {
		data, err := os.ReadFile(filepath.Join("testdata", "jinja", name+".jinja"))
		if err != nil {
			t.Fatal(err)
		}
		sources[name] = string(data)
	}
	for name, source := range sources {
		plain, err := template.ForModel(model(t, source))
		if err != nil {
			t.Fatal(err)
		}
		for task, a := range askings {
			dir := model(t, a.Jinja(source))
			if trained, err := template.ForModel(dir); err != nil || trained.Jinja() != source || trained.Name() != plain.Name() {
				t.Errorf("%s, %s: training sees another template: %v", name, task, err)
			}
			asked, err := template.ForUse(dir, "")
			if err != nil {
				t.Fatalf("%s, %s: %v", name, task, err)
			}
			ollama, err := gotemplate.New("").Parse(a.Ollama(plain.Ollama("")))
			if err != nil {
				t.Fatalf("%s, %s: %v", name, task, err)
			}
			for _, question := range []string{"my box", "Context: a\n\nQuestion: b", "Answer the question.\n\nQuestion: c", "Größe {{ x }}"} {
				for _, messages := range [][]template.Message{
					{{Role: "user", Content: question}},
					{{Role: "system", Content: "s"}, {Role: "user", Content: question},
						{Role: "assistant", Content: "yes"}, {Role: "user", Content: "more"}},
				} {
					want, err := plain.Prompt(a.Messages(messages))
					if err != nil {
						t.Fatal(err)
					}
					if got, err := asked.Prompt(messages); err != nil || got != want {
						t.Errorf("%s, %s: %v\n got %q\nwant %q", name, task, err, got, want)
					}
					var b strings.Builder
					system := template.Asking{System: a.System} // SYSTEM in the Modelfile
					if err := ollama.Execute(&b, map[string]any{"Messages": system.Messages(messages)}); err != nil || b.String() != want {
						t.Errorf("%s, %s, Ollama: %v\n got %q\nwant %q", name, task, err, b.String(), want)
					}
				}
			}
		}
	}
}
