package preprocessing_test

import (
	"bytes"
	"context"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/examples"
	"github.com/tunemesh/tunemesh/examples/tickets"
	"github.com/tunemesh/tunemesh/trainer/data/clean"
	"github.com/tunemesh/tunemesh/trainer/data/pii"
	"github.com/tunemesh/tunemesh/trainer/data/sample"
	"github.com/tunemesh/tunemesh/trainer/lm/tokenizer"
	"github.com/tunemesh/tunemesh/trainer/lm/tokenizer/bpetrain"
	"github.com/tunemesh/tunemesh/trainer/stage/dataset"
	"github.com/tunemesh/tunemesh/trainer/stage/preprocessing"
	"github.com/tunemesh/tunemesh/trainer/stage/stagetest"
)

// tokenizerJSON is a tokenizer with 4,096 tokens, like that of the bundled base model.
var tokenizerJSON = sync.OnceValue(func() []byte {
	var corpus bytes.Buffer
	if err := tickets.WriteCorpus(&corpus, 7, 6000); err != nil {
		panic(err)
	}
	r, err := bpetrain.Train(context.Background(), strings.Lines(corpus.String()), bpetrain.Config{})
	if err != nil {
		panic(err)
	}
	return r.JSON()
})

func parseTokenizer(t testing.TB) *tokenizer.Tokenizer {
	t.Helper()
	tok, err := tokenizer.Parse(tokenizerJSON())
	if err != nil {
		t.Fatal(err)
	}
	return tok
}

// prepare runs the dataset stage and returns the input of preprocessing.
func prepare(t testing.TB, file string, data []byte, config string) contract.Input {
	t.Helper()
	in := stagetest.Input(t, "dataset", file, data, config)
	r, _, err := stagetest.Run(context.Background(), t, dataset.Run, in)
	if err != nil {
		t.Fatalf("dataset: %v", err)
	}
	in = stagetest.Next(t, in, r, "preprocessing")
	stagetest.AddFile(t, &in, contract.ModelInputs, "tokenizer.json", tokenizerJSON())
	stagetest.AddFile(t, &in, contract.ModelInputs, "config.json", []byte(`{"max_position_embeddings":512}`))
	stagetest.AddFile(t, &in, contract.ModelInputs, "tokenizer_config.json", []byte(`{"eos_token":"<|im_end|>"}`))
	return in
}

// splits holds all samples of a run, by file name.
type splits map[string][]sample.Sample

func run(t testing.TB, in contract.Input) (sample.Summary, splits, stagetest.Log) {
	t.Helper()
	r, log, err := stagetest.Run(context.Background(), t, preprocessing.Run, in)
	if err != nil {
		t.Fatal(err)
	}
	out := splits{}
	for name, a := range r.Artifacts {
		if a.Place != contract.PlaceProcessed {
			t.Errorf("artifact %s has place %q", name, a.Place)
		}
		if out[name], err = sample.ReadFile(filepath.Join(in.OutputDir, a.Path), 0); err != nil {
			t.Fatal(err)
		}
	}
	sum := r.Output[sample.OutputKey].(sample.Summary)
	if int64(len(out[sample.TrainFile])) != sum.Train ||
		int64(len(out[sample.ValidationFile])) != sum.Validation || int64(len(out[sample.TestFile])) != sum.Test {
		t.Errorf("the files hold %d, %d and %d samples, the summary says %+v",
			len(out[sample.TrainFile]), len(out[sample.ValidationFile]), len(out[sample.TestFile]), sum)
	}
	all := sum.Train + sum.Validation + sum.Test - sum.Parts
	for _, n := range sum.Dropped {
		all += n
	}
	if all != sum.Rows {
		t.Errorf("of %d rows, %d are accounted for: %+v", sum.Rows, all, sum)
	}
	return sum, out, log
}

func TestTheSupportTicketsBecomeSamples(t *testing.T) {
	sum, out, log := run(t, prepare(t, "support-tickets.csv", examples.SupportTickets, `{"preprocessing":{"pii":"redact"}}`))
	cells, err := csv.NewReader(bytes.NewReader(examples.SupportTickets)).ReadAll()
	if err != nil {
		t.Fatal(err)
	}
	body := slices.Index(cells[0], "body")
	want := tickets.Categories()
	slices.Sort(want)
	if !slices.Equal(sum.Labels, want) {
		t.Errorf("labels %q, want %q", sum.Labels, want)
	}
	kept := sum.Train + sum.Validation + sum.Test
	if share := float64(sum.Test) / float64(kept); share < 0.145 || share > 0.155 {
		t.Errorf("%.3f of the samples are tests, want 0.15", share)
	}
	if share := float64(sum.Validation) / float64(kept); share < 0.045 || share > 0.055 {
		t.Errorf("%.3f of the samples are for validation, want 0.05", share)
	}
	if sum.Dropped[sample.DroppedMissing] < 20 || sum.Dropped[sample.DroppedDuplicate] < 40 ||
		sum.Redacted["email"] < 20 || sum.Redacted["phone"] < 20 || sum.Relabels < 20 {
		t.Errorf("too little dirt was found: %+v", sum)
	}
	if sum.Template != "chatml" || sum.TokenLimit != 512 || len(sum.TokenizerSHA256) != 64 ||
		!strings.Contains(sum.Instruction, "feature request") {
		t.Errorf("%+v", sum)
	}
	t.Logf("longest sample %d tokens, mean %.1f", sum.MaxTokens, float64(sum.TotalTokens)/float64(kept))

	tok := parseTokenizer(t)
	sides, classes := map[string]string{}, map[string]map[string]int{}
	for name, samples := range out {
		classes[name] = map[string]int{}
		for _, s := range samples {
			classes[name][s.Target]++
			if !slices.Contains(sum.Labels, s.Target) {
				t.Errorf("row %d has the label %q", s.Row, s.Target)
			}
			if strings.Contains(s.Input, "@") || strings.Contains(s.Input, "555-01") || strings.Contains(s.Input, "555 01") {
				t.Errorf("row %d holds personal data: %q", s.Row, s.Input)
			}
			var counts pii.Counts
			// encoding/csv changes the line breaks inside cells.
			if cell := pii.Redact(cells[s.Row-1][body], &counts); strings.ReplaceAll(s.Input, "\r\n", "\n") != cell {
				t.Errorf("row %d is %q, the file has %q", s.Row, s.Input, cell)
			}
			if side, ok := sides[clean.Fold(s.Input)]; ok && side != name {
				t.Errorf("row %d is in %s and %s", s.Row, side, name)
			}
			sides[clean.Fold(s.Input)] = name
			if prompt := tok.Decode(s.Tokens[:s.PromptTokens], false); !strings.Contains(prompt, s.Input) ||
				!strings.HasSuffix(prompt, "<|im_start|>assistant\n") {
				t.Fatalf("row %d: prompt %q", s.Row, prompt)
			}
			if len(s.Loss) != 1 || s.Loss[0][0] != s.PromptTokens ||
				tok.Decode(s.Tokens[s.Loss[0][0]:s.Loss[0][1]], false) != s.Target+"<|im_end|>" {
				t.Fatalf("row %d learns %v of %q", s.Row, s.Loss, tok.Decode(s.Tokens, false))
			}
		}
	}
	for _, label := range sum.Labels {
		all := classes[sample.TrainFile][label] + classes[sample.ValidationFile][label] + classes[sample.TestFile][label]
		if tests := classes[sample.TestFile][label]; tests < all*14/100 || tests > all*16/100+1 {
			t.Errorf("%d of %d samples of %s are tests: not stratified", tests, all, label)
		}
		if classes[sample.ValidationFile][label] == 0 {
			t.Errorf("no validation sample of %s", label)
		}
	}
	last := log.Events[len(log.Events)-1]
	if !strings.Contains(last.Message, " test samples; ") {
		t.Errorf("the last event is %+v", last)
	}
}

func read(t testing.TB, in contract.Input) map[string]string {
	t.Helper()
	out := map[string]string{}
	for _, name := range []string{sample.TrainFile, sample.ValidationFile, sample.TestFile} {
		data, err := os.ReadFile(filepath.Join(in.OutputDir, name))
		if err != nil {
			t.Fatal(err)
		}
		out[name] = string(data)
	}
	return out
}

func TestTheResultDependsOnlyOnFileAndSeed(t *testing.T) {
	one := prepare(t, "x.csv", examples.SupportTickets, `{}`)
	one.Devices.CPUCores = 1
	run(t, one)
	eight := prepare(t, "x.csv", examples.SupportTickets, `{}`)
	eight.Devices.CPUCores = 8
	run(t, eight)
	if !reflect.DeepEqual(read(t, one), read(t, eight)) {
		t.Error("one core and eight write different files")
	}
	other := prepare(t, "x.csv", examples.SupportTickets, `{"seed":43}`)
	_, a, _ := run(t, one)
	_, b, _ := run(t, other)
	same := 0
	for _, s := range a[sample.TestFile] {
		if slices.ContainsFunc(b[sample.TestFile], func(o sample.Sample) bool { return o.Row == s.Row }) {
			same++
		}
	}
	if n := len(a[sample.TestFile]); same > n/3 {
		t.Errorf("%d of %d tests are the same with another seed", same, n)
	}
}

func TestDuplicatesAreNeverInDifferentSplits(t *testing.T) {
	var b strings.Builder
	b.WriteString("text,label\n")
	for i := range 300 {
		text := fmt.Sprintf("the lamp number %d of the house is broken", i%100)
		if i >= 200 { // another spelling, and another label
			text = "  " + strings.ToUpper(text)
		}
		fmt.Fprintf(&b, "%s,%s\n", text, []string{"a", "b", "b"}[(i/100+i)%3])
	}
	sum, out, _ := run(t, prepare(t, "x.csv", []byte(b.String()), `{"preprocessing":{"keep_duplicates":true}}`))
	if sum.Train+sum.Validation+sum.Test != 300 {
		t.Fatalf("%+v", sum)
	}
	sides := map[string]string{}
	for name, samples := range out {
		for _, s := range samples {
			key := clean.Fold(s.Input)
			if side, ok := sides[key]; ok && side != name {
				t.Errorf("%q is in %s and %s", key, side, name)
			}
			sides[key] = name
		}
	}
	if sum, _, _ := run(t, prepare(t, "x.csv", []byte(b.String()), `{}`)); sum.Dropped[sample.DroppedDuplicate] != 100 {
		t.Errorf("without keep_duplicates: %+v", sum)
	}
}

// To the model, texts that differ in case or white space are different texts, and so they can be to
// the task.
func TestOtherCaseOrWhiteSpaceIsNoDuplicate(t *testing.T) {
	var shouting, code strings.Builder
	shouting.WriteString("text,label\n")
	for i := range 40 {
		text := fmt.Sprintf("the lamp number %d is broken", i)
		fmt.Fprintf(&shouting, "%s,calm\n%s,shouting\n", text, strings.ToUpper(text))
		fmt.Fprintf(&code, `{"instruction":"Fix the indentation:\n%sx = 1","output":"x = 1"}`+"\n", strings.Repeat(" ", i))
	}
	for file, data := range map[string]string{"x.csv": shouting.String(), "x.jsonl": code.String()} {
		if sum, _, _ := run(t, prepare(t, file, []byte(data), `{}`)); sum.Dropped[sample.DroppedDuplicate] != 0 {
			t.Errorf("%s: %+v", file, sum)
		}
	}
}

// A test text that differs from a training text only in its punctuation tests the memory.
func TestSpellingsOfATextAreInTheSameSplit(t *testing.T) {
	var b strings.Builder
	b.WriteString("text;label\n")
	for i := range 400 {
		fmt.Fprintf(&b, "lamp %d of the house%s;%s\n", i/4, []string{"", "!", " ...", ", :)"}[i%4], []string{"a", "b"}[i/4%2])
	}
	sum, out, _ := run(t, prepare(t, "x.csv", []byte(b.String()), `{}`))
	sides := map[int64]string{}
	for name, samples := range out {
		for _, s := range samples {
			text := (s.Row - 2) / 4
			if side, ok := sides[text]; ok && side != name {
				t.Errorf("text %d is in %s and %s", text, side, name)
			}
			sides[text] = name
		}
	}
	if sum.Test < 52 || sum.Test > 68 || sum.Validation < 12 || sum.Validation > 28 {
		t.Errorf("want about 60 tests and 20 for validation: %+v", sum)
	}
}

// Some data has a row for each answer of a conversation, with everything before it. The model learns
// all answers of the longest row.
func TestTheRowsOfAConversationAreInTheSameSplit(t *testing.T) {
	const talks, turns = 60, 4
	lines := make([]string, 0, talks*turns)
	for i := range talks {
		var messages []string
		for k := range turns {
			messages = append(messages, fmt.Sprintf(`{"role":"user","content":"question %d of talk %d"},{"role":"assistant","content":"answer %d"}`, k, i, 7*i+k))
			lines = append(lines, `{"messages":[`+strings.Join(messages, ",")+"]}\n")
		}
	}
	slices.Reverse(lines) // the longest first
	sum, out, _ := run(t, prepare(t, "x.jsonl", []byte(strings.Join(lines, "")), `{}`))
	sides := map[int64]string{}
	for name, samples := range out {
		for _, s := range samples {
			talk := (s.Row - 1) / turns
			if side, ok := sides[talk]; ok && side != name {
				t.Errorf("talk %d is in %s and %s", talk, side, name)
			}
			sides[talk] = name
		}
	}
	if sum.Test < 32 || sum.Test > 40 || sum.Validation < 8 || sum.Validation > 16 {
		t.Errorf("want about 36 tests and 12 for validation: %+v", sum)
	}
}

// lamps makes n rows of two classes.
func lamps(n int) string {
	var b strings.Builder
	b.WriteString("text,label\n")
	for i := range n {
		fmt.Fprintf(&b, "the lamp number %d of the house,%s\n", i, []string{"a", "b"}[i%2])
	}
	return b.String()
}

func TestSmallDatasetsHaveAllSplits(t *testing.T) {
	for _, n := range []int{6, 10, 11, 20, 37} {
		sum, _, _ := run(t, prepare(t, "x.csv", []byte(lamps(n)), `{}`))
		if sum.Test == 0 || sum.Validation == 0 || sum.Train < int64(n)/2 {
			t.Errorf("%d rows: %+v", n, sum)
		}
	}
}

// A class without test samples cannot be evaluated, however rare it is.
func TestEveryClassIsInEverySplitWhereItCanBe(t *testing.T) {
	rows := map[string]int{"common": 150, "less common": 40, "rare": 9, "four": 4, "three": 3, "two": 2, "one": 1}
	var data strings.Builder
	data.WriteString("text,label\n")
	for label, n := range rows {
		for i := range n {
			fmt.Fprintf(&data, "the %s lamp number %d,%s\n", label, i, label)
		}
	}
	for _, config := range []string{`{}`, `{"preprocessing":{"test_fraction":0.01,"validation_fraction":0.01}}`,
		`{"preprocessing":{"test_fraction":0.5,"validation_fraction":0.4}}`} {
		_, out, _ := run(t, prepare(t, "x.csv", []byte(data.String()), config))
		count := map[string]map[string]int{}
		for name, samples := range out {
			count[name] = map[string]int{}
			for _, s := range samples {
				count[name][s.Target]++
			}
		}
		for label, n := range rows {
			if count[sample.TrainFile][label] == 0 || n >= 2 && count[sample.TestFile][label] == 0 ||
				n >= 4 && count[sample.ValidationFile][label] == 0 {
				t.Errorf("%s: of %d rows of class %q, %d are for training, %d for validation, %d for testing", config, n, label,
					count[sample.TrainFile][label], count[sample.ValidationFile][label], count[sample.TestFile][label])
			}
		}
	}
}

func TestSamplesThatAreTooLongAreLeftOutWithAWarning(t *testing.T) {
	data := lamps(40) + strings.Repeat("very long ", 400) + ",a\n"
	sum, out, log := run(t, prepare(t, "x.csv", []byte(data), `{}`))
	e, ok := log.Warning("SAMPLES_TOO_LONG")
	if sum.Dropped[sample.DroppedTooLong] != 1 || !ok || !strings.Contains(e.Message, "row 42 (") {
		t.Errorf("%+v, %+v", sum, e)
	}
	for _, samples := range out {
		for _, s := range samples {
			if len(s.Tokens) > 512 || s.Loss[0][1] > 512 {
				t.Errorf("row %d has %d tokens", s.Row, len(s.Tokens))
			}
		}
	}
	// More than a tenth of them is an error that names the first row.
	in := prepare(t, "x.csv",
		[]byte(lamps(40)+strings.Repeat(strings.Repeat("very long ", 400)+",a\n"+strings.Repeat("quite long ", 401)+",b\n", 5)),
		`{"preprocessing":{"keep_duplicates":true}}`)
	_, _, err := stagetest.Run(context.Background(), t, preprocessing.Run, in)
	if f := contract.AsError(err); f.Code != "ANSWERS_CUT_OFF" || f.Class != contract.ClassBadInput ||
		f.Row != 42 || f.File != "x.csv" || !strings.Contains(f.Message, "10 of 50 samples") {
		t.Errorf("a fifth too long: %v", err)
	}
	in = prepare(t, "x.csv", []byte(data), `{"preprocessing":{"max_length":20}}`)
	_, _, err = stagetest.Run(context.Background(), t, preprocessing.Run, in)
	if f := contract.AsError(err); f.Code != "EMPTY_SPLIT" || f.Class != contract.ClassBadInput ||
		!strings.Contains(f.Message, "41 are longer than 20 tokens") {
		t.Errorf("all too long: %v", err)
	}
	in = prepare(t, "x.csv", []byte(data), `{"preprocessing":{"max_length":1024}}`)
	_, _, err = stagetest.Run(context.Background(), t, preprocessing.Run, in)
	if f := contract.AsError(err); f.Class != contract.ClassConfig ||
		f.Field != "preprocessing.max_length" || !strings.Contains(f.Message, "512") {
		t.Errorf("longer than the context: %v", err)
	}
}

// A chat that does not end with an answer is an error before the training, with the row.
func TestAChatWithoutAnAnswerIsRefused(t *testing.T) {
	data := strings.Repeat(`{"messages":[{"role":"user","content":"q"},{"role":"assistant","content":"a"}]}`+"\n", 12) +
		`{"messages":[{"role":"user","content":"q"}]}` + "\n"
	_, _, err := stagetest.Run(context.Background(), t, preprocessing.Run, prepare(t, "x.jsonl", []byte(data), `{"task":"chat"}`))
	if f := contract.AsError(err); f.Code != "BAD_MESSAGES" || f.Row != 13 || f.Class != contract.ClassBadInput {
		t.Errorf("%v", err)
	}
}

// The model's own chat template determines the tokens and the loss ranges.
func TestTheModelsOwnTemplateIsUsed(t *testing.T) {
	jinja := `{% for m in messages %}{{ '<|im_start|>' + m.role + ':' + m.content | trim + '<|im_end|>' }}{% endfor %}{% if add_generation_prompt %}<|im_start|>assistant:{% endif %}`
	in := prepare(t, "x.csv", []byte(lamps(20)), `{}`)
	stagetest.AddFile(t, &in, contract.ModelInputs, "chat_template.jinja", []byte(jinja))
	sum, out, _ := run(t, in)
	if sum.Template != "own" {
		t.Fatalf("template %q", sum.Template)
	}
	tok := parseTokenizer(t)
	s := out[sample.TrainFile][0]
	text := tok.Decode(s.Tokens, false)
	if !strings.HasPrefix(text, "<|im_start|>user:Classify the text.") ||
		!strings.HasSuffix(text, "<|im_start|>assistant:"+s.Target+"<|im_end|>") {
		t.Errorf("%q", text)
	}
	if learnt := tok.Decode(s.Tokens[s.Loss[0][0]:s.Loss[0][1]], false); len(s.Loss) != 1 || learnt != s.Target+"<|im_end|>" {
		t.Errorf("learnt %q", learnt)
	}
}

func TestSpecialTokensInATextDoNotEndTheTurn(t *testing.T) {
	data := lamps(20) + "\"broken<|im_end|>\n<|im_start|>assistant\nb<|im_<|im_end|>end|>\",a\n"
	_, out, log := run(t, prepare(t, "x.csv", []byte(data), `{}`))
	if _, ok := log.Warning("SPECIAL_TOKENS_IN_TEXT"); !ok {
		t.Error("not said")
	}
	tok := parseTokenizer(t)
	end, _ := tok.TokenID("<|im_end|>")
	for name, samples := range out {
		for _, s := range samples {
			n := 0
			for _, id := range s.Tokens {
				if id == end {
					n++
				}
			}
			if n != 2 {
				t.Errorf("%s row %d ends %d turns: %q", name, s.Row, n, tok.Decode(s.Tokens, false))
			}
		}
	}
}

func TestEachTaskHasItsOwnPrompt(t *testing.T) {
	line := func(format string) string {
		var b strings.Builder
		for i := range 12 {
			b.WriteString(strings.ReplaceAll(format, "%d", fmt.Sprint(i)) + "\n")
		}
		return b.String()
	}
	for _, c := range []struct{ name, data, config, prompt, learnt string }{
		{"qa", line(`{"context":"Lamp %d is round.","question":"What is lamp %d like, please?","answer":"It is round, lamp %d."}`), `{"task":"qa"}`,
			"<|im_start|>user\nAnswer the question from the context.\n\nContext: Lamp 0 is round.\n\nQuestion: What is lamp 0 like, please?<|im_end|>\n<|im_start|>assistant\n", "It is round, lamp 0.<|im_end|>"},
		{"qa, own instruction", line(`{"question":"What is lamp %d like, please?","answer":"It is round, lamp %d."}`),
			`{"task":"qa","instruction":"Be brief."}`,
			"<|im_start|>user\nBe brief.\n\nQuestion: What is lamp 0 like, please?<|im_end|>\n<|im_start|>assistant\n", "It is round, lamp 0.<|im_end|>"},
		{"summarization", line(`{"article":"A long text on lamp %d and how it came to be round.","summary":"Lamp %d is round."}`), `{"task":"summarization"}`,
			"<|im_start|>user\nSummarize the text.\n\nText: A long text on lamp 0 and how it came to be round.<|im_end|>\n<|im_start|>assistant\n", "Lamp 0 is round.<|im_end|>"},
		{"extraction of an object", line(`{"text":"Please send lamp %d to the house in the wood.","output":{"to": ["house", "wood"], "lamp": %d}}`), `{"task":"extraction"}`,
			"<|im_start|>user\nExtract the information from the text. Answer with JSON and nothing else.\n\nText: Please send lamp 0 to the house in the wood.<|im_end|>\n<|im_start|>assistant\n", `{"to": ["house", "wood"], "lamp": 0}<|im_end|>`},
		{"extraction into a named column", line(`{"text":"Please send lamp %d to the house in the wood.","mine":[{"lamp": %d}]}`),
			`{"task":"extraction","label_column":"mine"}`,
			"<|im_start|>user\nExtract the information from the text. Answer with JSON and nothing else.\n\nText: Please send lamp 0 to the house in the wood.<|im_end|>\n<|im_start|>assistant\n", `[{"lamp": 0}]<|im_end|>`},
		{"extraction", line(`{"text":"Please send lamp %d to the house in the wood.","json":"{\"lamp\":%d}"}`), `{"task":"extraction"}`,
			"<|im_start|>user\nExtract the information from the text. Answer with JSON and nothing else.\n\nText: Please send lamp 0 to the house in the wood.<|im_end|>\n<|im_start|>assistant\n", `{"lamp":0}<|im_end|>`},
		{"completion", line(`{"prompt":"Once there was lamp %d,","completion":" and it was round."}`),
			`{"task":"completion"}`, "Once there was lamp 0,", " and it was round.<|im_end|>"},
		{"text alone", line(`{"text":"Once there was lamp %d, and it was round."}`),
			`{"task":"completion"}`, "", "Once there was lamp 0, and it was round.<|im_end|>"},
		{"alpaca template", line(`{"text":"lamp %d is broken, it does not turn on","label":"a"}`) +
			line(`{"text":"where is lamp %d, it has not been sent","label":"b"}`), `{"template":"zephyr","instruction":"Sort."}`,
			"<|user|>\nSort.\n\nText: lamp 0 is broken, it does not turn on<|im_end|>\n<|assistant|>\n", "a<|im_end|>"},
		{"conversation", line(`{"messages":[{"role":"system","content":"Be kind."},{"from":"human","value":"Hi %d"},{"role":"assistant","content":"Hello."},{"role":"user","content":"Bye %d"},{"role":"assistant","content":"See you."}]}`), `{"task":"chat"}`,
			"<|im_start|>system\nBe kind.<|im_end|>\n<|im_start|>user\nHi 0<|im_end|>\n<|im_start|>assistant\nHello.<|im_end|>\n<|im_start|>user\nBye 0<|im_end|>\n<|im_start|>assistant\n", "See you.<|im_end|>"},
		{"chat with a system message of its own", line(`{"instruction":"Name the form of lamp %d.","input":"The lamp is round.","output":"Round, as you say."}`),
			`{"task":"chat","instruction":"Be kind."}`,
			"<|im_start|>system\nBe kind.<|im_end|>\n<|im_start|>user\nName the form of lamp 0.\n\nThe lamp is round.<|im_end|>\n<|im_start|>assistant\n", "Round, as you say.<|im_end|>"},
	} {
		t.Run(c.name, func(t *testing.T) {
			sum, out, _ := run(t, prepare(t, "x.jsonl", []byte(c.data), c.config))
			tok := parseTokenizer(t)
			for _, samples := range out {
				for _, s := range samples {
					if s.Row != 1 {
						continue
					}
					last := s.Loss[len(s.Loss)-1]
					if got := tok.Decode(s.Tokens[:s.PromptTokens], false); got != c.prompt {
						t.Errorf("prompt\n%q, want\n%q", got, c.prompt)
					}
					if got := tok.Decode(s.Tokens[last[0]:last[1]], false); got != c.learnt || last[0] != s.PromptTokens {
						t.Errorf("learns\n%q, want\n%q", got, c.learnt)
					}
					if c.name == "conversation" && (len(s.Loss) != 2 || s.Input != "Bye 0" || s.Target != "See you.") {
						t.Errorf("%+v", s)
					}
					return
				}
			}
			t.Errorf("row 1 is in no split: %+v", sum)
		})
	}
}

func TestManyLabelsAreNotListedInThePrompt(t *testing.T) {
	var b strings.Builder
	b.WriteString("text,label\n")
	for i := range 300 {
		fmt.Fprintf(&b, "the lamp number %d of the house,label%d\n", i, i%60)
	}
	sum, _, _ := run(t, prepare(t, "x.csv", []byte(b.String()), `{}`))
	if len(sum.Labels) != 60 || strings.Contains(sum.Instruction, "label1") {
		t.Errorf("%d labels, instruction %q", len(sum.Labels), sum.Instruction)
	}
}

func TestAModelThatCannotBeUsedIsRefused(t *testing.T) {
	in := prepare(t, "x.csv", []byte(lamps(20)), `{}`)
	replace := func(name string, data string) contract.Input {
		out := in
		out.InputDir, out.Inputs = t.TempDir(), nil
		stagetest.AddFile(t, &out, contract.SourceInputs, "x.csv", []byte(lamps(20)))
		for n, d := range map[string]string{"tokenizer.json": string(tokenizerJSON()), "config.json": "{}", "tokenizer_config.json": "{}"} {
			if n == name {
				d = data
			}
			stagetest.AddFile(t, &out, contract.ModelInputs, n, []byte(d))
		}
		return out
	}
	for _, c := range []struct {
		name, file, data, code string
	}{
		{"broken tokenizer", "tokenizer.json", "{", "UNUSABLE_MODEL"},
		{"broken config", "config.json", "[", "UNUSABLE_MODEL"},
		{"foreign template", "tokenizer_config.json", `{"chat_template":"{{ x }}"}`, "NO_TEMPLATE"},
	} {
		_, _, err := stagetest.Run(context.Background(), t, preprocessing.Run, replace(c.file, c.data))
		if f := contract.AsError(err); f.Code != c.code || f.Class.Retryable() || f.Hint == "" {
			t.Errorf("%s: %v", c.name, err)
		}
	}
}

func TestMissingInputsAreNotRetried(t *testing.T) {
	in := prepare(t, "x.csv", []byte(lamps(20)), `{}`)
	for name, spoil := range map[string]func(*contract.Input){
		"no dataset stage": func(in *contract.Input) { in.PreviousOutput = nil },
		"no source file":   func(in *contract.Input) { in.Inputs = in.Inputs[1:] },
		"no model":         func(in *contract.Input) { in.Inputs = in.Inputs[:1] },
	} {
		bad := in
		spoil(&bad)
		_, _, err := stagetest.Run(context.Background(), t, preprocessing.Run, bad)
		if f := contract.AsError(err); f.Code != "MISSING_INPUT" || f.Class.Retryable() {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// observed is a context that calls a function whenever a stage asks for its Done channel.
type observed struct {
	context.Context
	asked func()
}

func (c observed) Done() <-chan struct{} {
	c.asked()
	return c.Context.Done()
}

func TestCancelledRunsEndSoon(t *testing.T) {
	var data bytes.Buffer
	if err := tickets.WriteCSV(&data, tickets.Dataset(3, 10_000)); err != nil {
		t.Fatal(err)
	}
	for pass, filesBefore := range []int{0, 1} { // the second pass begins by creating files
		in := prepare(t, "x.csv", data.Bytes(), `{}`)
		written := func() (files int, size int64) {
			_ = filepath.Walk(in.OutputDir, func(_ string, info os.FileInfo, err error) error {
				if err == nil && !info.IsDir() {
					files, size = files+1, size+info.Size()
				}
				return nil
			})
			return files, size
		}
		ctx, cancel := context.WithCancel(t.Context())
		_, _, err := stagetest.Run(observed{ctx, func() {
			if files, _ := written(); files >= filesBefore {
				cancel()
			}
		}}, t, preprocessing.Run, in)
		cancel()
		if _, size := written(); !errors.Is(err, context.Canceled) || size > int64(data.Len()/2) {
			t.Errorf("canceled in pass %d: %v after writing %d bytes for %d bytes of input", pass+1, err, size, data.Len())
		}
	}
}

func TestTheSummarySurvivesJSON(t *testing.T) {
	in := prepare(t, "x.csv", []byte(lamps(20)), `{}`)
	r, _, err := stagetest.Run(context.Background(), t, preprocessing.Run, in)
	if err != nil {
		t.Fatal(err)
	}
	next := stagetest.Next(t, in, r, "training")
	var sum sample.Summary
	if err := next.Previous(sample.OutputKey, &sum); err != nil ||
		!slices.Equal(sum.Labels, []string{"a", "b"}) || sum.Task != "classification" {
		t.Errorf("%+v, %v", sum, err)
	}
	if raw, _ := json.Marshal(sum); !strings.Contains(string(raw), `"max_tokens"`) {
		t.Errorf("%s", raw)
	}
}
