package records_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/data/records"
)

// All formats of preference data give the same prompt and answers, byte for byte.
func TestEveryFormatOfPreferenceDataGivesTheSameAnswers(t *testing.T) {
	const text = `"Q", "chosen": " A ", "rejected": "B\n"`
	earlier := []records.Message{user("Hi"), {Role: "assistant", Content: "Hello", Skip: true}, user("Q")}
	for name, c := range map[string]struct {
		data   string
		prompt []records.Message
	}{
		"texts":                {`{"prompt": ` + text + `}`, []records.Message{user("Q")}},
		"a system message":     {`{"system": "S", "prompt": ` + text + `}`, []records.Message{system("S"), user("Q")}},
		"messages":             {`{"prompt": [{"role":"user","content":"Hi"},{"role":"assistant","content":"Hello"},{"role":"user","content":"Q"}], "chosen": [{"role":"assistant","content":" A "}], "rejected": [{"role":"assistant","content":"B\n"}]}`, earlier},
		"OpenAI":               {`{"input": {"messages":[{"role":"user","content":"Q"}],"parallel_tool_calls":true}, "preferred_output": [{"role":"assistant","content":" A "}], "non_preferred_output": [{"role":"assistant","content":"B\n"}]}`, []records.Message{user("Q")}},
		"LLaMA-Factory":        {`{"conversations": [{"from":"human","value":"Q"}], "chosen": {"from":"gpt","value":" A "}, "rejected": {"from":"gpt","value":"B\n"}}`, []records.Message{user("Q")}},
		"whole conversations":  {`{"chosen": [{"role":"user","content":"Hi"},{"role":"assistant","content":"Hello"},{"role":"user","content":"Q"},{"role":"assistant","content":" A "}], "rejected": [{"role":"user","content":"Hi"},{"role":"assistant","content":"Hello"},{"role":"user","content":"Q"},{"role":"assistant","content":"B\n"}]}`, earlier},
		"a prompt said twice":  {`{"prompt": "Q", "chosen": [{"role":"user","content":"Q"},{"role":"assistant","content":" A "}], "rejected": [{"role":"user","content":"Q"},{"role":"assistant","content":"B\n"}]}`, []records.Message{user("Q")}},
		"texts with the turns": {`{"chosen": "\n\nHuman: Q\n\nAssistant:  A ", "rejected": "\n\nHuman: Q\n\nAssistant: B\n"}`, []records.Message{user("Q")}},
	} {
		all, err := chats(t, c.data, `{}`)
		if err != nil || len(all) != 1 {
			t.Errorf("%s: %v, %+v", name, err, all)
			continue
		}
		r := all[0]
		if want := append(c.prompt, assistant(" A ")); !reflect.DeepEqual(r.Messages, want) || r.Answer != len(c.prompt) ||
			!reflect.DeepEqual(r.Rejected, []records.Message{assistant("B\n")}) || len(r.Unused) > 0 {
			t.Errorf("%s:\n got %+v from %d, and %+v; unused %q\nwant %+v", name, r.Messages, r.Answer, r.Rejected, r.Unused, want)
		}
	}
}

func TestMarkedAnswersAreGoodOrBad(t *testing.T) {
	for _, data := range []string{
		`{"prompt":"Q","completion":"A","label":true}` + "\n" + `{"prompt":"Q","completion":"B","label":false}`,
		`{"messages":[{"role":"user","content":"Q"},{"role":"assistant","content":"A"}],"label":true}` + "\n" +
			`{"messages":[{"role":"user","content":"Q"},{"role":"assistant","content":"B"}],"label":false}`,
	} {
		all, err := chats(t, data, `{}`)
		if err != nil || len(all) != 2 || all[0].Judged != "good" || all[1].Judged != "bad" ||
			all[1].Answer != 1 || all[1].Target != "B" || all[0].Group != all[1].Group {
			t.Errorf("%v, %+v", err, all)
		}
	}
}

func TestAnIncompletePairIsRefusedWithItsRowAndColumn(t *testing.T) {
	const whole = `{"prompt":"Q","chosen":"A","rejected":"B"}` + "\n"
	for column, row := range map[string]string{
		"rejected": `{"prompt":"Q","chosen":"A","rejected":null}`,
		"chosen":   `{"prompt":"Q","chosen":[],"rejected":"B"}`,
		"prompt":   `{"prompt":" ","chosen":"A","rejected":"B"}`,
	} {
		_, err := chats(t, whole+row, `{}`)
		if e := contract.AsError(err); err == nil || e.Row != 2 || e.Column != column || !strings.Contains(e.Hint, "delete it") {
			t.Errorf("without %s: %v", column, err)
		}
	}
}
