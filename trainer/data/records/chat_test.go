package records_test

import (
	"context"
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/data/records"
	"github.com/tunemesh/tunemesh/trainer/stage/dataset"
	"github.com/tunemesh/tunemesh/trainer/stage/stagetest"
)

// chats returns the records of a JSONL file with conversations.
func chats(t *testing.T, data, config string) ([]records.Record, error) {
	t.Helper()
	in := stagetest.Input(t, "dataset", "x.jsonl", []byte(data), config)
	r, _, err := stagetest.Run(context.Background(), t, dataset.Run, in)
	if err != nil {
		return nil, err
	}
	s, err := records.New(stagetest.Next(t, in, r, "validation"))
	if err != nil {
		t.Fatal(err)
	}
	var all []records.Record
	err = records.Map(context.Background(), s,
		func(batch []records.Record) ([]records.Record, error) { return batch, nil }, func(batch []records.Record) error {
			all = append(all, batch...)
			return nil
		})
	return all, err
}

func system(text string) records.Message { return records.Message{Role: "system", Content: text} }

func user(text string) records.Message { return records.Message{Role: "user", Content: text} }

func assistant(text string) records.Message {
	return records.Message{Role: "assistant", Content: text}
}

func TestEveryFieldOfAConversationIsUsed(t *testing.T) {
	const calls = `[{"id":"c1","type":"function","function":{"name":"stock","arguments":{"item":"bell", "n":1.50}}}]`
	for name, c := range map[string]struct {
		data string
		want []records.Message
	}{
		"ShareGPT": {`{"conversations":[{"from":"system","value":"S"},{"from":"human","value":" Q\t"},{"from":"gpt","value":"\tA\n"}]}`,
			[]records.Message{system("S"), user(" Q\t"), assistant("\tA\n")}},
		"a system column before system messages": {`{"system":"One.","messages":[{"role":"developer","content":"Two."},{"role":"system","content":"Three."},{"role":"user","content":"Q"},{"role":"system","content":"Later."},{"role":"assistant","content":"A"}]}`,
			[]records.Message{system("One.\n\nTwo.\n\nThree."), user("Q"), system("Later."), assistant("A")}},
		"the same system message twice": {`{"system":"One.","messages":[{"role":"system","content":"One."},{"role":"user","content":"Q"},{"role":"assistant","content":"A"}]}`,
			[]records.Message{system("One."), user("Q"), assistant("A")}},
		"weights": {`{"messages":[{"role":"user","content":"Q"},{"role":"assistant","content":"no","weight":0},{"role":"user","content":"Sure?"},{"role":"assistant","content":"yes","weight":1}]}`,
			[]records.Message{user("Q"), {Role: "assistant", Content: "no", Skip: true}, user("Sure?"), assistant("yes")}},
		"reasoning": {`{"messages":[{"role":"user","content":"Q"},{"role":"assistant","reasoning_content":"hm","content":"A"}]}`,
			[]records.Message{user("Q"), {Role: "assistant", Content: "A", Reasoning: "hm"}}},
		"parts of a text": {`{"messages":[{"role":"user","content":[{"type":"text","text":"One"},{"type":"text","text":"two"}]},{"role":"assistant","content":["A"]}]}`,
			[]records.Message{user("One\ntwo"), assistant("A")}},
		"Gemini's parts": {`{"contents":[{"role":"user","parts":[{"text":"Q"}]},{"role":"model","parts":[{"text":"A"}]}]}`,
			[]records.Message{user("Q"), assistant("A")}},
		"text instead of value": {`{"conversation":[{"from":"human","text":"Q"},{"from":"bing","text":"A"}]}`,
			[]records.Message{user("Q"), assistant("A")}},
		"a refusal": {`{"messages":[{"role":"user","content":"Q"},{"role":"assistant","content":null,"refusal":"No."}]}`,
			[]records.Message{user("Q"), assistant("No.")}},
		"tool calls": {`{"messages":[{"role":"user","content":"Q"},{"role":"assistant","content":null,"tool_calls":[{"id":"c1","type":"function","function":{"name":"stock","arguments":"{\"item\":\"bell\", \"n\":1.50}"}}]},{"role":"tool","tool_call_id":"c1","content":"7"},{"role":"assistant","content":"A"}]}`,
			[]records.Message{user("Q"), {Role: "assistant", ToolCalls: calls}, {Role: "tool", Content: "7", ToolCallID: "c1"}, assistant("A")}},
		"Anthropic's blocks": {`{"messages":[{"role":"user","content":"Q"},{"role":"assistant","content":[{"type":"text","text":"Let me look."},{"type":"tool_use","id":"c1","name":"stock","input":{"item":"bell", "n":1.50}}]},{"role":"user","content":[{"type":"tool_result","tool_use_id":"c1","content":[{"type":"text","text":"7"}]},{"type":"text","text":"Well?"}]},{"role":"assistant","content":[{"type":"text","text":"A"}]}]}`,
			[]records.Message{user("Q"), {Role: "assistant", Content: "Let me look.", ToolCalls: calls},
				{Role: "tool", Content: "7", ToolCallID: "c1"}, user("Well?"), assistant("A")}},
		"several calls in ShareGPT": {`{"conversations":[{"from":"human","value":"Q"},{"from":"function_call","value":"[{\"name\":\"a\",\"arguments\":{}}, {\"name\":\"b\",\"arguments\":{}}]"},{"from":"observation","value":"7"},{"from":"gpt","value":"A"}]}`,
			[]records.Message{user("Q"), {Role: "assistant", ToolCalls: `[{"id":"call00000","type":"function","function":{"name":"a","arguments":{}}},{"id":"call00001","type":"function","function":{"name":"b","arguments":{}}}]`},
				{Role: "tool", Content: "7"}, assistant("A")}},
		"capital letters": {`{"messages":[{"Role":"User","Content":"Q"},{"Role":"Assistant","Content":"A"}]}`,
			[]records.Message{user("Q"), assistant("A")}},
		"a call of a function": {`{"messages":[{"role":"user","content":"Q"},{"role":"assistant","content":null,"function_call":{"name":"stock","arguments":"{\"item\":\"bell\", \"n\":1.50}"}},{"role":"function","name":"stock","content":"7"},{"role":"assistant","content":"A"}]}`,
			[]records.Message{user("Q"), {Role: "assistant", ToolCalls: strings.Replace(calls, "c1", "call00000", 1)},
				{Role: "tool", Content: "7", Name: "stock"}, assistant("A")}},
		"ShareGPT's call": {`{"conversations":[{"from":"human","value":"Q"},{"from":"function_call","value":"{\"name\":\"stock\",\"arguments\":{\"item\":\"bell\", \"n\":1.50}}"},{"from":"observation","value":"7"},{"from":"gpt","value":"A"}]}`,
			[]records.Message{user("Q"), {Role: "assistant", ToolCalls: strings.Replace(calls, "c1", "call00000", 1)},
				{Role: "tool", Content: "7"}, assistant("A")}},
		"an answer column": {`{"messages":[{"role":"user","content":"Q"}],"answer":" A "}`,
			[]records.Message{user("Q"), assistant(" A ")}},
		"an answer column with messages": {`{"messages":[{"role":"user","content":"Q"}],"completion":[{"role":"assistant","content":"A"}]}`,
			[]records.Message{user("Q"), assistant("A")}},
		"Alpaca with history": {`{"instruction":"And in blue?","input":"Bells.","output":"Two.","system":"S","history":[["How many red bells?","Seven."]]}`,
			[]records.Message{system("S"), user("How many red bells?"), assistant("Seven."), user("And in blue?\n\nBells."), assistant("Two.")}},
		"a last question without an answer": {`{"messages":[{"role":"user","content":"Q"},{"role":"assistant","content":"A"},{"role":"user","content":"Thanks"}]}`,
			[]records.Message{user("Q"), assistant("A")}},
		"LLaMA-Factory's parts": {`{"messages":[{"role":"user","content":[{"type":"text","value":"Q"}],"loss_weight":0.0},{"role":"assistant","content":[{"type":"reasoning","value":"hm"},{"type":"tool_call","value":"{\"id\":\"c1\",\"name\":\"stock\",\"arguments\":{\"item\":\"bell\", \"n\":1.50}}"}],"loss_weight":1.0},{"role":"tool","content":[{"type":"text","value":"7"}]},{"role":"assistant","content":[{"type":"text","value":"A"}],"loss_weight":1.0}]}`,
			[]records.Message{user("Q"), {Role: "assistant", Reasoning: "hm", ToolCalls: calls}, {Role: "tool", Content: "7"}, assistant("A")}},
		"an answer column with one message": {`{"conversations":[{"from":"human","value":"Q"}],"chosen":{"from":"gpt","value":"A"},"rejected":{"from":"gpt","value":"B"}}`,
			[]records.Message{user("Q"), assistant("A")}},
		"a greeting": {`{"messages":[{"role":"assistant","content":"Hi"},{"role":"user","content":"Q"},{"role":"assistant","content":"A"}]}`,
			[]records.Message{{Role: "assistant", Content: "Hi", Skip: true}, user("Q"), assistant("A")}},
	} {
		all, err := chats(t, c.data, `{"task":"chat"}`)
		if err != nil || len(all) != 1 || !reflect.DeepEqual(all[0].Messages, c.want) {
			t.Errorf("%s: %v\n got %+v\nwant %+v", name, err, all, c.want)
			continue
		}
		if r := all[0]; r.NoInput || r.NoTarget ||
			(len(r.Unused) > 0) != slices.Contains([]string{"a greeting", "a last question without an answer"}, name) {
			t.Errorf("%s: %+v", name, r)
		}
	}
}

// The arguments of a call have other names in other programs.
func TestNoArgumentIsLost(t *testing.T) {
	for _, name := range []string{"arguments", "args", "input", "parameters"} {
		all, err := chats(t, `{"messages":[{"role":"user","content":"Q"},{"role":"assistant","tool_calls":[{"name":"f","`+name+`":{"x":1}}]}]}`, `{"task":"chat"}`)
		if err != nil || !strings.Contains(all[0].Messages[1].ToolCalls, `"arguments":{"x":1}`) {
			t.Errorf("%s: %v, %+v", name, err, all)
		}
	}
}

// Earlier turns do not make up for a missing question or answer.
func TestAMissingQuestionOrAnswerIsNamed(t *testing.T) {
	data := `{"instruction":"Q one","output":"A","history":[]}
{"instruction":" ","output":"A","history":[["Q","B"]]}
{"instruction":"Q two","output":null,"history":[["Q","B"]]}`
	all, err := chats(t, data, `{"task":"chat"}`)
	if err != nil || all[0].NoInput || all[0].NoTarget || !all[1].NoInput || all[1].NoTarget || all[2].NoInput || !all[2].NoTarget {
		t.Errorf("%v, %+v", err, all)
	}
	all, err = chats(t, `{"messages":[{"role":"user","content":"Q"},{"role":"assistant","content":"A"}]}
{"messages":[]}`, `{"task":"chat"}`)
	if err != nil || all[0].NoInput || !all[1].NoInput || !all[1].NoTarget {
		t.Errorf("%v, %+v", err, all)
	}
}

func TestToolsAreAListInOpenAIsFormat(t *testing.T) {
	talk := `"messages":[{"role":"user","content":"Q"},{"role":"assistant","content":"A"}]`
	for data, want := range map[string]string{
		`"tools":[{"type":"function","function":{"name":"b","a":1}}]`: `[{"type":"function","function":{"name":"b","a":1}}]`,
		`"functions":[{"name":"b","a":1}]`:                            `[{"type":"function","function":{"name":"b","a":1}}]`,
		`"tools":"[{\"name\":\"b\"}]"`:                                `[{"type":"function","function":{"name":"b"}}]`,
		`"tools":["{\"name\":\"b\"}"]`:                                `[{"type":"function","function":{"name":"b"}}]`,
		`"tools":[]`:                                                  "",
	} {
		all, err := chats(t, "{"+talk+","+data+"}", `{"task":"chat"}`)
		if err != nil || all[0].Tools != want {
			t.Errorf("%s: %v, %+v", data, err, all)
		}
	}
}

func TestWrongToolsAreRefusedWithTheirFormat(t *testing.T) {
	_, err := chats(t, `{"messages":[{"role":"user","content":"Q"},{"role":"assistant","content":"A"}],"tools":"search, buy"}`, `{"task":"chat"}`)
	if f := contract.AsError(err); f.Column != "tools" || !strings.Contains(f.Hint, "parameters") {
		t.Errorf("%+v", f)
	}
}

func TestConversationsWithoutAUseAreRefusedWithTheReason(t *testing.T) {
	answer := `,{"role":"assistant","content":"A"}]}`
	for want, data := range map[string]string{
		`message 1 of 2 contains "image_url", but only text`: `{"messages":[{"role":"user","content":[{"type":"image_url","image_url":{"url":"x"}}]}` + answer,
		`message 1 of 2 contains "image", but only text`: `{"messages":[{"role":"user","content":[{"image":"x.png"},{"text":"Q"}]}` +
			answer,
		`message 1 of 2 contains "functionCall", but only text`: `{"contents":[{"role":"user","parts":[{"functionCall":{"name":"f"}}]}` +
			answer,
		`message 1 of 2 contains "images", but only text`:             `{"messages":[{"role":"user","content":"Q","images":["x.png"]}` + answer,
		`message 1 of 2 has the unknown role "narrator"`:              `{"messages":[{"role":"narrator","content":"Q"}` + answer,
		`message 2 of 3 has the weight 0.5; want 0 (not trained on)`:  `{"messages":[{"role":"user","content":"Q"},{"role":"assistant","content":"B","weight":0.5}` + answer,
		"message 1 of 2 has a content that is not text: 7":            `{"messages":[{"role":"user","content":7}` + answer,
		"message 2 of 3 calls f with arguments that are not JSON: {a": `{"messages":[{"role":"user","content":"Q"},{"role":"assistant","tool_calls":[{"function":{"name":"f","arguments":"{a"}}]}` + answer,
		"no message is from the assistant":                            `{"messages":[{"role":"user","content":"Q"}]}`,
		"turn 1 of 1 has 1 texts, want a question and its answer":     `{"instruction":"Q","output":"A","history":[["x"]]}`,
	} {
		_, err := chats(t, data, `{"task":"chat"}`)
		if f := contract.AsError(err); err == nil || f.Code != "BAD_MESSAGES" ||
			f.Row != 1 || f.Column == "" || !strings.HasPrefix(f.Message, want) {
			t.Errorf("%s: %v", want, err)
		}
	}
}

func TestFieldsWithoutEffectAreNamed(t *testing.T) {
	all, err := chats(t, `{"messages":[{"role":"user","content":"Q","name":"Ann","mask":true},{"role":"assistant","content":"A"}],"answer":"B"}`, `{"task":"chat"}`)
	if want := []string{`"mask"`, `"name"`, `the column "answer", because the conversation has its own last answer`}; err != nil ||
		!reflect.DeepEqual(all[0].Unused, want) {
		t.Errorf("%v, %+v", err, all)
	}
}

// The same value gets the same placeholder in questions, answers and tool calls.
func TestConversationsAreRedactedConsistently(t *testing.T) {
	data := `{"messages":[{"role":"user","content":"I am ann@example.org, 212-555-0123."},{"role":"assistant","tool_calls":[{"function":{"name":"f","arguments":"{\"to\":\"ann@example.org\"}"}}]},{"role":"tool","content":"sent to ann@example.org"},{"role":"assistant","content":"Sent to ann@example.org."}]}`
	all, err := chats(t, data, `{"task":"chat","preprocessing":{"pii":"redact"}}`)
	if err != nil {
		t.Fatal(err)
	}
	text, _ := json.Marshal(all[0].Messages)
	if strings.Contains(string(text), "ann@") || strings.Count(string(text), "[EMAIL]") != 4 ||
		all[0].PII.Total() != 5 || all[0].Target != "Sent to [EMAIL]." {
		t.Errorf("%s, %v", text, all[0].PII)
	}
}

// An extraction learns to copy, so what it must copy stays. Other personal data is redacted.
func TestTheTargetOfAnExtractionStays(t *testing.T) {
	data := `{"text":"Ann, ann@example.org, sent by bob@example.org","output":"{\"email\":\"ann@example.org\"}"}`
	all := readFile(t, "x.jsonl", data, `{"task":"extraction","preprocessing":{"pii":"redact"}}`)
	if r := all[0]; r.Input != "Ann, ann@example.org, sent by [EMAIL]" || r.Target != `{"email":"ann@example.org"}` {
		t.Errorf("%+v", r)
	}
}

// An address that most rows have belongs to the shop and not to a person.
func TestAnAddressInMostRowsIsNotPersonal(t *testing.T) {
	var data strings.Builder
	for _, name := range []string{"ann", "bob", "cem", "dora", "eve", "finn"} {
		data.WriteString(`{"question":"Where do I write to, I am ` + name +
			`@example.org?","answer":"To lamps@shop.example.com, ` + name + `."}` + "\n")
	}
	for _, r := range readFile(t, "x.jsonl", data.String(), `{"task":"qa","preprocessing":{"pii":"redact"}}`) {
		if !strings.HasSuffix(r.Input, "I am [EMAIL]?") || !strings.Contains(r.Target, "lamps@shop.example.com") || r.PII.Total() != 1 {
			t.Errorf("%+v", r)
		}
	}
}

// A model that must write a number that it cannot see would learn to invent one.
func TestWhatAnExtractionRewritesStaysInTheText(t *testing.T) {
	data := `{"text":"Call (555) 123-4567, not 555-123-9999","output":{"phone":"+15551234567"}}` + "\n" +
		`{"text":"Write to Ann.Brown@Example.com, not to ben@example.org","output":{"mail":"ann.brown@example.com"}}` + "\n"
	all := readFile(t, "x.jsonl", data, `{"task":"extraction","preprocessing":{"pii":"redact"}}`)
	for i, want := range []string{"Call (555) 123-4567, not [PHONE]", "Write to Ann.Brown@Example.com, not to [EMAIL]"} {
		if all[i].Input != want {
			t.Errorf("%q, want %q", all[i].Input, want)
		}
	}
}
