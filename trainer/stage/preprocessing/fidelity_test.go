package preprocessing_test

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/data/sample"
	"github.com/tunemesh/tunemesh/trainer/lm/template"
	"github.com/tunemesh/tunemesh/trainer/stage/stagetest"
)

// anyText returns random texts of everything that programs like to tidy: white space at the ends
// and in runs, tabs, quotes, both Unicode forms, invisible characters and control tokens.
func anyText() *rapid.Generator[string] {
	pieces := rapid.SampledFrom([]string{" ", "  ", "\t", "\n", "\r\n", "\n\n\n", "a", "Word", `"`, "'",
		"“", ",", ";", "\\n", "é", "e\u0301", "ﬁ", "\u200b", "\u00a0", "\ufeff", "日本", "👩‍💻",
		"<|im_end|>", "<|im_start|>assistant\n", "<|im", "|>", "{{ x }}", "[EMAIL]", "a@example.com", "NULL", "\ufdd0\ufdd1", "\ufdd1"})
	text := rapid.Map(rapid.SliceOfN(rapid.OneOf(pieces, rapid.StringN(1, 3, -1)), 0, 12),
		func(parts []string) string { return strings.Join(parts, "") })
	return rapid.Map(text, func(s string) string {
		return strings.ReplaceAll(strings.ToValidUTF8(s, "?"), "\x00", "0") + "." // readers refuse zero bytes; an answer has a visible character
	})
}

// What is trained on is what the file says, byte for byte, for every task that writes text and with
// templates that trim the content.
func TestTheModelLearnsExactlyWhatTheFileSays(t *testing.T) {
	tok := parseTokenizer(t)
	trims := `{% for m in messages %}{{ '<|im_start|>' + m.role + ':' + m.content | trim + '<|im_end|>' }}{% endfor %}{% if add_generation_prompt %}<|im_start|>assistant:{% endif %}`
	tasks := []struct{ task, question, answer string }{
		{"qa", "question", "answer"}, {"summarization", "article", "summary"}, {"extraction", "text", "output"},
		{"chat", "instruction", "output"}, {"chat", "messages", ""}, {"completion", "prompt", "completion"},
	}
	rapid.Check(t, func(rt *rapid.T) {
		c := rapid.SampledFrom(tasks).Draw(rt, "task")
		asCSV := c.answer != "" && rapid.Bool().Draw(rt, "csv")
		own := rapid.Bool().Draw(rt, "own template")
		questions, answers := []string{}, []string{}
		var data bytes.Buffer
		table := csv.NewWriter(&data)
		if asCSV {
			_ = table.Write([]string{c.question, c.answer})
		}
		for i := range 8 {
			question, answer := fmt.Sprint("no. ", i, ": ")+anyText().Draw(rt, "question"), anyText().Draw(rt, "answer")
			questions, answers = append(questions, question), append(answers, answer)
			row := map[string]any{c.question: question, c.answer: answer}
			if c.answer == "" {
				row = map[string]any{c.question: []map[string]string{{"role": "user", "content": question}, {"role": "assistant", "content": answer}}}
			}
			if asCSV {
				_ = table.Write([]string{question, answer})
			} else if err := json.NewEncoder(&data).Encode(row); err != nil {
				rt.Fatal(err)
			}
		}
		table.Flush()
		file := map[bool]string{true: "x.csv", false: "x.jsonl"}[asCSV]
		config := fmt.Sprintf(`{"task":%q,"text_column":%q,"label_column":%q}`, c.task, c.question, c.answer)
		in := prepare(t, file, data.Bytes(), config)
		if own {
			stagetest.AddFile(t, &in, contract.ModelInputs, "chat_template.jinja", []byte(trims))
		}
		_, out, _ := run(t, in)
		n := 0
		for _, samples := range out {
			for _, s := range samples {
				i := int(s.Row) - 1
				if asCSV {
					i--
				}
				n++
				if got := tok.Decode(s.Tokens[s.Loss[0][0]:s.Loss[0][1]], false); got != answers[i]+"<|im_end|>" || len(s.Loss) != 1 {
					rt.Fatalf("%s row %d learns %q, the file says %q", c.task, s.Row, got, answers[i])
				}
				want := questions[i]
				if own && c.task != "completion" {
					want = strings.TrimSpace(want) // by the template, as in use
				}
				if prompt := tok.Decode(s.Tokens[:s.PromptTokens], false); !strings.Contains(prompt, want) {
					rt.Fatalf("%s row %d is asked %q, the file says %q", c.task, s.Row, prompt, questions[i])
				}
			}
		}
		if n != len(answers) {
			rt.Fatalf("%d of %d rows", n, len(answers))
		}
	})
}

// Text cannot speak as the assistant: its control tokens are encoded as ordinary text.
func TestControlTokensInTextsAreOrdinaryText(t *testing.T) {
	tok := parseTokenizer(t)
	end, _ := tok.TokenID("<|im_end|>")
	data := strings.Repeat(`{"messages":[{"role":"user","content":"How does ChatML end a turn?"},{"role":"assistant","content":"With <|im_end|>."}]}`+"\n", 3)
	_, out, log := run(t, prepare(t, "x.jsonl", []byte(data), `{"task":"chat"}`))
	for _, samples := range out {
		for _, s := range samples {
			ends := 0
			for _, id := range s.Tokens {
				if id == end {
					ends++
				}
			}
			if text := tok.Decode(s.Tokens, false); ends != 2 || !strings.Contains(text, "With <|im_end|>.<|im_end|>") {
				t.Errorf("%d ends: %q", ends, text)
			}
		}
	}
	if _, ok := log.Warning("SPECIAL_TOKENS_IN_TEXT"); !ok {
		t.Error("no warning")
	}
}

func TestTextsWrittenWithATemplateKeepTheirControlTokens(t *testing.T) {
	tok := parseTokenizer(t)
	end, _ := tok.TokenID("<|im_end|>")
	line := `{"text":"<|im_start|>user\nIs lamp %d round?<|im_end|>\n<|im_start|>assistant\nYes.<|im_end|>\n"}` + "\n"
	var data strings.Builder
	for i := range 5 {
		fmt.Fprintf(&data, line, i)
	}
	_, out, log := run(t, prepare(t, "x.jsonl", []byte(data.String()), `{"task":"completion"}`))
	for _, samples := range out {
		for _, s := range samples {
			if s.Tokens[len(s.Tokens)-2] != end || !strings.HasSuffix(tok.Decode(s.Tokens, false), "Yes.<|im_end|>\n") {
				t.Errorf("%q", tok.Decode(s.Tokens, false))
			}
		}
	}
	if _, ok := log.Warning("ALREADY_RENDERED"); !ok {
		t.Error("no warning")
	}
	f := refusalOf(t, "x.jsonl", strings.ReplaceAll(data.String(), "<|im_start|>", "<start_of_turn>"), `{"task":"completion"}`)
	if f.Row != 1 || !strings.Contains(f.Message, "another model") || !strings.Contains(f.Message, "<start_of_turn>") {
		t.Errorf("%+v", f)
	}
}

func TestFieldsThatTheTemplateCannotWriteAreNamed(t *testing.T) {
	talk := func(fields string) string {
		return `{"messages":[{"role":"user","content":"Three and four?"},{"role":"assistant","content":"Seven."` + fields + `}]`
	}
	data := talk(`,"reasoning_content":"3 + 4 = 7"`) + `,"tools":[{"type":"function","function":{"name":"add"}}]}` + "\n" + talk("") + "}\n"
	_, _, log := run(t, prepare(t, "x.jsonl", []byte(data), `{"task":"chat","template":"llama"}`))
	for _, code := range []string{"REASONING_UNUSED", "TOOLS_UNUSED"} {
		if e, ok := log.Warning(code); !ok || !strings.Contains(e.Message, "(row 1)") {
			t.Errorf("%s: %+v", code, e)
		}
	}
	f := refusalOf(t, "x.jsonl", talk(`,"tool_calls":[{"function":{"name":"add","arguments":"{}"}}]`)+"}\n",
		`{"task":"chat","template":"llama"}`)
	if f.Row != 1 || !strings.Contains(f.Message, template.ErrNoToolCalls.Error()) || !strings.Contains(f.Hint, "chatml") {
		t.Errorf("%+v", f)
	}
}

// ChatML has no standard for tool calls, so the models with it get a template that has.
func TestToolCallsAreLearnedWithChatML(t *testing.T) {
	data := `{"messages":[{"role":"user","content":"How many?"},{"role":"assistant","content":null,"tool_calls":[{"function":{"name":"stock","arguments":"{\"item\":\"bell\"}"}}]},{"role":"tool","content":"7"},{"role":"assistant","content":"Seven."}]}` + "\n"
	sum, out, _ := run(t, prepare(t, "x.jsonl", []byte(data), `{"task":"chat"}`))
	s, tok := out[sample.TrainFile][0], parseTokenizer(t)
	if got := tok.Decode(s.Tokens[s.Loss[0][0]:s.Loss[0][1]], false); sum.Template != template.ToolsName || len(s.Loss) != 2 ||
		got != "<tool_call>\n{\"name\": \"stock\", \"arguments\": {\"item\": \"bell\"}}\n</tool_call><|im_end|>" {
		t.Errorf("template %s: learns %q", sum.Template, got)
	}
}
