package dataset_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/examples"
	"github.com/tunemesh/tunemesh/trainer/data/profile"
	"github.com/tunemesh/tunemesh/trainer/stage/dataset"
	"github.com/tunemesh/tunemesh/trainer/stage/stagetest"
)

func profileOf(t *testing.T, r contract.Result) profile.Profile {
	t.Helper()
	p, ok := r.Output[profile.OutputKey].(profile.Profile)
	if !ok {
		t.Fatalf("no profile in the output: %v", r.Output)
	}
	return p
}

func TestTheColumnsOfTheSupportTicketsAreFound(t *testing.T) {
	in := stagetest.Input(t, "dataset", "support-tickets.csv", examples.SupportTickets, `{}`)
	r, log, err := stagetest.Run(context.Background(), t, dataset.Run, in)
	if err != nil {
		t.Fatal(err)
	}
	p := profileOf(t, r)
	if p.Roles.Input.Column != "body" || p.Roles.Target.Column != "category" ||
		p.Roles.Input.Confidence < 0.8 || p.Roles.Target.Confidence < 0.8 {
		t.Errorf("roles %+v", p.Roles)
	}
	if p.Rows < 1500 || p.Format.Kind != "csv" || p.Bytes != int64(len(examples.SupportTickets)) || len(p.SHA256) != 64 {
		t.Errorf("profile %+v", p)
	}
	if _, ok := log.Warning("UNSURE_COLUMN"); ok {
		t.Error("unsure of a clear case")
	}
	data, err := os.ReadFile(filepath.Join(in.OutputDir, dataset.ProfileFile))
	var full profile.Profile
	if err != nil || json.Unmarshal(data, &full) != nil || len(full.Columns) != 7 || len(full.Columns[5].Examples) != 3 {
		t.Errorf("profile.json: %v %+v", err, full)
	}
	if r.Metrics["rows_per_second"] <= 0 || r.Metrics["mb_per_second"] <= 0 {
		t.Errorf("metrics %v", r.Metrics)
	}
}

// rowsOf repeats rows so that labels occur more than once.
func rowsOf(header string, rows ...string) string {
	var b strings.Builder
	b.WriteString(header + "\n")
	for i := range 6 {
		for _, r := range rows {
			b.WriteString(strings.ReplaceAll(r, "%d", fmt.Sprint(i)) + "\n")
		}
	}
	return b.String()
}

const (
	long1 = "The lamp %d does not turn on since the last update of the app and I have tried it all"
	long2 = "I would like to have my money back for order %d because it came two weeks too late"
)

func TestColumnsAreFoundByNameAndContent(t *testing.T) {
	for _, c := range []struct {
		name, data, config, input, target string
	}{
		{"plain names", rowsOf("text,label", long1+",a", long2+",b"), `{}`, "text", "label"},
		{"composed names", rowsOf("ticket_id,TicketBody,ticket_class", "%d,"+long1+",a", "%d,"+long2+",b"), `{}`, "TicketBody", "ticket_class"},
		{"no telling names", rowsOf("a,b", long1+",x", long2+",y"), `{}`, "a", "b"},
		{"numbers as labels", rowsOf("review,sentiment", long1+",0", long2+",1"), `{}`, "review", "sentiment"},
		{"a low-cardinality column beside the label",
			rowsOf("channel,message,category", "web,"+long1+",a", "mail,"+long2+",b"), `{}`, "message", "category"},
		{"two texts, one much longer",
			rowsOf("text,description,label", "short %d,"+long1+" "+long2+",a", "brief %d,"+long2+" "+long1+",b"), `{}`, "description", "label"},
		{"named in the config", rowsOf("a,b,c", long1+",x,p", long2+",y,q"), `{"text_column":"A","label_column":"c"}`, "a", "c"},
		{"questions", rowsOf("context,question,answer", "Lamps are round.,What is lamp %d like?,It is round and it is blue",
			"Hubs are flat.,What is hub %d like?,It is flat and it is gray"), `{"task":"qa"}`, "question", "answer"},
		{"summaries", rowsOf("article,summary", long1+long2+",The lamp is broken.", long2+long1+",Money back."),
			`{"task":"summarization"}`, "article", "summary"},
		{"alpaca", rowsOf("instruction,input,output", "Say what %d is.,the lamp,"+long1, "Name it %d.,,"+long2),
			`{"task":"chat"}`, "instruction", "output"},
		{"prompts", rowsOf("prompt,completion", long1+",and so on", long2+",and then"), `{"task":"completion"}`, "prompt", "completion"},
		{"a named text alone", rowsOf("id,body", "%d,"+long1, "%d,"+long2), `{"task":"completion","text_column":"body"}`, "", "body"},
		{"a named prompt", rowsOf("id,body,completion", "%d,"+long1+",and so on", "%d,"+long2+",and then"),
			`{"task":"completion","text_column":"body"}`, "body", "completion"},
		{"text alone", rowsOf("text", long1, long2), `{"task":"completion"}`, "", "text"},
		{"extraction", rowsOf("text,json", long1+`,"{""a"":%d}"`, long2+`,"{""a"":%d}"`), `{"task":"extraction"}`, "text", "json"},
	} {
		t.Run(c.name, func(t *testing.T) {
			r, _, err := stagetest.Run(context.Background(), t, dataset.Run, stagetest.Input(t, "dataset", "x.csv", []byte(c.data), c.config))
			if err != nil {
				t.Fatal(err)
			}
			roles := profileOf(t, r).Roles
			if roles.Input.Column != c.input || roles.Target.Column != c.target {
				t.Errorf("found %+v, want %q -> %q", roles, c.input, c.target)
			}
			if roles.Target.Why == "" || roles.Target.Confidence <= 0 {
				t.Errorf("no reason given: %+v", roles)
			}
		})
	}
}

func TestConversationsAreFound(t *testing.T) {
	line := `{"id":1,"messages":[{"role":"user","content":"hi"},{"role":"assistant","content":"hello"}]}` + "\n"
	r, _, err := stagetest.Run(context.Background(), t, dataset.Run,
		stagetest.Input(t, "dataset", "x.jsonl", []byte(strings.Repeat(line, 3)), `{"task":"chat"}`))
	if err != nil {
		t.Fatal(err)
	}
	if got := profileOf(t, r).Roles.Messages.Column; got != "messages" {
		t.Errorf("messages column %q", got)
	}
}

// The hint for a column with objects or lists names the task that can learn them.
func TestANestedColumnIsRefusedWithTheTaskThatReadsIt(t *testing.T) {
	const turns = `[{"role":"user","content":"hi"},{"role":"assistant","content":"hello"}]`
	for _, c := range []struct{ data, config, column, hint string }{
		{`{"id":"a","talk":` + turns + `}`, `{"task":"qa","text_column":"talk"}`, "talk", "the task to chat"},
		{`{"text":"send lamp 3","output":{"lamp":3}}`, `{"task":"classification","label_column":"output"}`, "output", "the task to extraction"},
		{`{"text":["send lamp 3"],"label":"x"}`, `{"task":"classification","text_column":"text"}`, "text", `jq -c '.["text"] |= tostring'`},
	} {
		_, _, err := stagetest.Run(context.Background(), t, dataset.Run, stagetest.Input(t, "dataset", "x.jsonl", []byte(c.data), c.config))
		if err == nil {
			t.Errorf("%s: accepted", c.data)
		} else if f := contract.AsError(err); f.Code != "NESTED_VALUE" || f.Column != c.column || !strings.Contains(f.Hint, c.hint) {
			t.Errorf("%s: %v, hint %q", c.data, err, f.Hint)
		}
	}
}

func TestAnUnusableFileIsRefused(t *testing.T) {
	two := rowsOf("text,label", long1+",a", long2+",b")
	for _, c := range []struct {
		name, data, config string
		class              contract.Class
		code               string
		row                int64
		column, message    string
	}{
		{"missing column", two, `{"label_column":"kind"}`, contract.ClassBadInput, "MISSING_COLUMN", 0, "kind", "text, label"},
		{"two labels", rowsOf("text,a,b", long1+",x,p", long2+",y,q"), `{}`, contract.ClassBadInput, "AMBIGUOUS_COLUMN", 1, "", "text, a, b"},
		{"two texts", rowsOf("text,content,label", long1+","+long2+",x", long2+","+long1+",y"),
			`{}`, contract.ClassBadInput, "AMBIGUOUS_COLUMN", 1, "", "text, content, label"},
		{"only numbers", "sepal,petal\n5.1,1.4\n4.9,1.3\n", `{}`, contract.ClassBadInput, "NO_TEXT", 1, "", "only numbers"},
		{"no label", rowsOf("text", long1, long2), `{"task":"classification"}`, contract.ClassBadInput, "COLUMN_NOT_FOUND", 1, "", "target"},
		{"one column twice", two, `{"label_column":"text","text_column":"text"}`, contract.ClassConfig, "SAME_COLUMN", 0, "text", "same column"},
		{"ragged", two + "x,y,z\n", `{}`, contract.ClassBadInput, "RAGGED_ROW", 14, "", "3 cells"},
		{"an unknown encoding", two + "dzie\xB3o,a\n", `{}`, contract.ClassBadInput, "NOT_UTF8", 14, "text", "0xB3"},
		{"truncated", two + "\"half a te", `{}`, contract.ClassBadInput, "TRUNCATED", 14, "text", "ends inside"},
		{"huge cell", two + strings.Repeat("x", 10<<20) + ",a\n", `{}`, contract.ClassBadInput, "CELL_TOO_LARGE", 14, "text", "1048576"},
		{"empty", "", `{}`, contract.ClassBadInput, "EMPTY_FILE", 0, "", "empty"},
		{"header only", "text,label\n", `{}`, contract.ClassBadInput, "NO_ROWS", 1, "", "no data rows"},
		{"bad config", two, `{"dataset":{"format":"xlsx"}}`, contract.ClassConfig, "INVALID_CONFIG", 0, "", "xlsx"},
	} {
		t.Run(c.name, func(t *testing.T) {
			_, _, err := stagetest.Run(context.Background(), t, dataset.Run, stagetest.Input(t, "dataset", "x.csv", []byte(c.data), c.config))
			f := contract.AsError(err)
			if err == nil || f.Class != c.class || f.Code != c.code || f.Row != c.row ||
				f.Column != c.column || !strings.Contains(f.Message, c.message) {
				t.Errorf("got %+v", f)
			}
			if f.Class.Retryable() {
				t.Error("would be tried again")
			}
		})
	}
}

// The preview reads the format from the stage's output.
func TestTheOutputSaysHowATextIsDivided(t *testing.T) {
	for data, want := range map[string]string{"One\ntwo.\n\nThree is\nmore.\n": "text with one text per paragraph",
		"One two.\nThree is more.\n": "text with one text per line"} {
		r, _, err := stagetest.Run(context.Background(), t, dataset.Run, stagetest.Input(t, "dataset", "x.txt", []byte(data), `{}`))
		if err != nil {
			t.Fatal(err)
		}
		written, err := json.Marshal(profileOf(t, r))
		var read profile.Profile
		if err := errors.Join(err, json.Unmarshal(written, &read)); err != nil || read.Format.String() != want {
			t.Errorf("%q: %s, %v; want %s", data, read.Format, err, want)
		}
	}
}

// No column is called 0, let alone two of them.
func TestEqualNumbersInTheFirstRowAreData(t *testing.T) {
	data := "0,0,what a fine day\n4,1,the bus is late again\n0,2,rain since Monday\n4,3,lunch was good\n"
	r, _, err := stagetest.Run(context.Background(), t, dataset.Run,
		stagetest.Input(t, "dataset", "x.csv", []byte(data), `{"task":"classification","text_column":"column_3","label_column":"column_1"}`))
	if err != nil {
		t.Fatal(err)
	}
	if p := profileOf(t, r); p.Rows != 4 || !p.Format.NoHeader {
		t.Errorf("%d rows, %+v", p.Rows, p.Format)
	}
}

// One JSON object can hold a whole table in several ways. The hint says how to get its rows.
func TestATableInOneJSONObjectIsRefusedWithACommand(t *testing.T) {
	large := strings.Repeat(`{"text":"a b","label":"x"},`, 50_000)
	for data, want := range map[string]string{
		`{"v":1,"data":[{"text":"a"},{"text":"b"}]}`:                              `jq '.["data"]' FILE`,
		`{"v":1,"data":{"train":[{"text":"a"},{"text":"b"}]}}`:                    `jq '.["data"]["train"]' FILE`,
		`{"q1":{"text":"a","label":"x"},"q2":{"text":"b","label":"y"}}`:           `jq -c '.[]' FILE`,
		`{"text":{"0":"a","1":"b"},"label":{"0":"x","1":"y"}}`:                    `pd.read_json('FILE').to_json(`,
		`{"text":["a","b"],"label":["x","y"]}`:                                    `pd.read_json('FILE').to_json(`,
		`{"columns":["text","label"],"index":[0,1],"data":[["a","x"],["b","y"]]}`: `orient='split'`,
		`{"data":[` + large + `{}]}`:                                              `jq -c '.["data"][]' FILE`,
		`{"text":{"0":"` + strings.Repeat("a", 2<<20) + `"}}`:                     `orient='records'`,
	} {
		_, _, err := stagetest.Run(context.Background(), t, dataset.Run, stagetest.Input(t, "dataset", "x.json", []byte(data), `{}`))
		if f := contract.AsError(err); err == nil || !strings.Contains(f.Hint, want) {
			t.Errorf("%.80s: got %+v; want the hint %s", data, f, want)
		}
	}
	chat := `{"messages":[{"role":"user","content":"Q"},{"role":"assistant","content":"A"}],"tools":[{"name":"a"},{"name":"b"}]}`
	if _, _, err := stagetest.Run(context.Background(), t, dataset.Run,
		stagetest.Input(t, "dataset", "x.json", []byte(chat), `{}`)); err != nil {
		t.Errorf("one conversation with two tools: %v", err)
	}
}

func TestADamagedCopyIsTriedAgain(t *testing.T) {
	in := stagetest.Input(t, "dataset", "x.csv", []byte(rowsOf("text,label", long1+",a", long2+",b")), `{}`)
	in.Inputs[0].SHA256 = strings.Repeat("0", 64)
	_, _, err := stagetest.Run(context.Background(), t, dataset.Run, in)
	if f := contract.AsError(err); f.Code != "CHANGED_INPUT" || !f.Class.Retryable() {
		t.Errorf("got %v", err)
	}
}

func TestCancelledRunsEnd(t *testing.T) {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	_, _, err := stagetest.Run(ctx, t, dataset.Run, stagetest.Input(t, "dataset", "x.csv", examples.SupportTickets, `{}`))
	if !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}

func TestExamplesHoldNoPersonalData(t *testing.T) {
	data := rowsOf("text,label", "Write to anna@example.com about %d please and call me today,a", long2+",b")
	in := stagetest.Input(t, "dataset", "x.csv", []byte(data), `{}`)
	if _, _, err := stagetest.Run(context.Background(), t, dataset.Run, in); err != nil {
		t.Fatal(err)
	}
	profile, err := os.ReadFile(filepath.Join(in.OutputDir, dataset.ProfileFile))
	if err != nil || strings.Contains(string(profile), "anna@") || !strings.Contains(string(profile), "[EMAIL]") {
		t.Errorf("%v: %s", err, profile)
	}
}

func TestRowsKeptForATestAreNotTrainedOnInSilence(t *testing.T) {
	var b strings.Builder
	b.WriteString("text,label,usage\n")
	for i := range 40 {
		fmt.Fprintf(&b, "the lamp number %d of the house,%c,%s\n", i, 'a'+rune(i%2), []string{"train", "train", "test"}[i%3])
	}
	_, log, err := stagetest.Run(context.Background(), t, dataset.Run, stagetest.Input(t, "dataset", "x.csv", []byte(b.String()), `{}`))
	if e, ok := log.Warning("UNUSED_DATA"); err != nil || !ok || !strings.HasPrefix(e.Message, `the column "usage" has no effect`) {
		t.Errorf("%v, %q", err, e.Message)
	}
}
