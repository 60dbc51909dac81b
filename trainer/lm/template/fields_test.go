package template_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/trainer/lm/template"
)

func learnedBy(t *testing.T, tmpl *template.Template, tools string, messages ...template.Message) (learned []string, whole string) {
	t.Helper()
	segments, err := tmpl.RenderWithTools(messages, tools)
	if err != nil {
		t.Fatalf("%s: %v", tmpl.Name(), err)
	}
	for _, s := range segments {
		if s.Loss {
			learned = append(learned, s.Text)
		}
	}
	return learned, join(segments)
}

// Many templates trim the content of messages. In code, that white space has a meaning.
func TestAnswersKeepTheWhiteSpaceAtTheirEnds(t *testing.T) {
	const first, last = "\tcc -o app app.o\n\n", "  indented\n"
	all := map[string]*template.Template{}
	for name := range learned {
		tmpl, err := own(t, name)
		if err != nil {
			t.Fatal(err)
		}
		all[name] = tmpl
	}
	for _, name := range template.Names() {
		all[name] = builtin(t, name)
	}
	for name, tmpl := range all {
		got, _ := learnedBy(t, tmpl, "", template.Message{Role: "user", Content: "a"}, template.Message{Role: "assistant", Content: first},
			template.Message{Role: "user", Content: "b"}, template.Message{Role: "assistant", Content: last})
		if end := tmpl.Stop()[0]; len(got) != 2 || got[0] != first+end || !strings.HasSuffix(got[1], last+end) {
			t.Errorf("%s learns %q", name, got)
		}
	}
}

const stockTool = `[{"type":"function","function":{"name":"stock","description":"Count items","parameters":{"type":"object","properties":{"item":{"type":"string"}}}}}]`

var stockTalk = []template.Message{
	{Role: "user", Content: "How many bells are left?"},
	{Role: "assistant", ToolCalls: `[{"id":"call00001","type":"function","function":{"name":"stock","arguments":{"item":"bell","all":true}}}]`},
	{Role: "tool", Content: "7", Name: "stock", ToolCallID: "call00001"},
	{Role: "assistant", Content: "Seven bells are left."},
}

func TestToolCallsAreWrittenByTheModelsTemplate(t *testing.T) {
	for name, want := range map[string][]string{
		"qwen2_5":  {"<tool_call>\n{\"name\": \"stock\", \"arguments\": {\"item\": \"bell\", \"all\": true}}\n</tool_call><|im_end|>", "Seven bells are left.<|im_end|>"},
		"qwen3":    {"<tool_call>\n{\"name\": \"stock\", \"arguments\": {\"item\": \"bell\", \"all\": true}}\n</tool_call><|im_end|>", "<think>\n\n</think>\n\nSeven bells are left.<|im_end|>"},
		"llama3_2": {`{"name": "stock", "parameters": {"item": "bell", "all": true}}<|eot_id|>`, "Seven bells are left.<|eot_id|>"},
	} {
		tmpl, err := own(t, name)
		if err != nil {
			t.Fatal(err)
		}
		got, whole := learnedBy(t, tmpl, stockTool, stockTalk...)
		if !slices.Equal(got, want) || !strings.Contains(whole, `"description": "Count items"`) || !tmpl.Writes().Tools {
			t.Errorf("%s learns %q of %q", name, got, whole)
		}
	}
	tmpl := builtin(t, template.ToolsName)
	call := "<tool_call>\n{\"name\": \"stock\", \"arguments\": {\"item\": \"bell\", \"all\": true}}\n</tool_call><|im_end|>"
	if got, whole := learnedBy(t, tmpl, stockTool, stockTalk...); !slices.Equal(got, []string{call, "Seven bells are left.<|im_end|>"}) ||
		!strings.Contains(whole, `"description": "Count items"`) {
		t.Errorf("%s learns %q of %q", template.ToolsName, got, whole)
	}
	for _, name := range []string{"smollm2", "gemma", "phi3_5"} {
		tmpl, err := own(t, name)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := tmpl.Render(stockTalk); !errors.Is(err, template.ErrNoToolCalls) || tmpl.Writes() != (template.Writes{}) {
			t.Errorf("%s: %v, writes %+v", name, err, tmpl.Writes())
		}
	}
}

func TestReasoningIsLearnedIfTheTemplateWritesIt(t *testing.T) {
	talk := []template.Message{{Role: "user", Content: "Three and four?"}, {Role: "assistant", Reasoning: "3 + 4 = 7", Content: "Seven."}}
	qwen, err := own(t, "qwen3")
	if err != nil {
		t.Fatal(err)
	}
	if got, _ := learnedBy(t, qwen, "", talk...); !qwen.Writes().Reasoning ||
		!slices.Equal(got, []string{"<think>\n3 + 4 = 7\n</think>\n\nSeven.<|im_end|>"}) {
		t.Errorf("learned %q", got)
	}
	if builtin(t, "chatml").Writes().Reasoning {
		t.Error("chatml writes no reasoning")
	}
}

func TestASkippedAnswerIsOnlyContext(t *testing.T) {
	talk := []template.Message{{Role: "user", Content: "Two and two?"}, {Role: "assistant", Content: "Five.", Skip: true},
		{Role: "user", Content: "Sure?"}, {Role: "assistant", Content: "Four."}}
	qwen, err := own(t, "qwen2_5")
	if err != nil {
		t.Fatal(err)
	}
	for _, tmpl := range []*template.Template{qwen, builtin(t, "chatml")} {
		if got, whole := learnedBy(t, tmpl, "", talk...); !slices.Equal(got, []string{"Four.<|im_end|>"}) ||
			!strings.Contains(whole, "Five.<|im_end|>") {
			t.Errorf("%s learns %q of %q", tmpl.Name(), got, whole)
		}
	}
}

func TestWithoutToolsTheTemplateForToolsIsChatML(t *testing.T) {
	talk := []template.Message{{Role: "system", Content: " S\n"}, {Role: "user", Content: "Q\n\n"},
		{Role: "assistant", Content: "\tA"}, {Role: "user", Content: ""}, {Role: "assistant", Content: "B "}}
	tools, chatml := builtin(t, template.ToolsName), builtin(t, "chatml")
	for _, messages := range [][]template.Message{talk, talk[1:], talk[:3]} {
		got, err := tools.Render(messages)
		want, _ := chatml.Render(messages)
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("%v:\n got %v\nwant %v", err, got, want)
		}
	}
	if again, err := template.ForModel(model(t, tools.Jinja())); err != nil || again.Name() != template.ToolsName || again.Ollama("") == "" {
		t.Errorf("an exported model has the template %+v, %v", again, err)
	}
}
