package preprocessing_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/data/sample"
	"github.com/tunemesh/tunemesh/trainer/stage/preprocessing"
	"github.com/tunemesh/tunemesh/trainer/stage/stagetest"
)

// own is a custom instruction, which keeps the labels out of the prompts.
const own = `"instruction":"Classify."`

// words returns a label or text of n words.
func words(word string, n int) string { return strings.TrimSpace(strings.Repeat(word+" ", n)) }

func refusal(t *testing.T, data, config string) *contract.Error {
	t.Helper()
	return refusalOf(t, "x.csv", data, config)
}

func refusalOf(t *testing.T, file, data, config string) *contract.Error {
	t.Helper()
	_, _, err := stagetest.Run(context.Background(), t, preprocessing.Run, prepare(t, file, []byte(data), config))
	if err == nil {
		t.Fatal("the data were accepted")
	}
	return contract.AsError(err)
}

// Three of 63 rows are less than a tenth, but their label would make the evaluation impossible.
// The job fails before the training, and the error names the label, its rows, its tokens, the
// limit and a remedy.
func TestALabelThatCannotFitIsRefused(t *testing.T) {
	huge := words("alpha", 200)
	data := lamps(60) + strings.Repeat("an odd lamp,"+huge+"\n", 3)
	for name, c := range map[string]struct{ config, message, hint string }{
		"longer than the model's context": {`{` + own + `}`,
			"into the limit of 512 after the shortest prompt", "choose a model with a context of at least"},
		// The default instruction lists the labels, so no text fits at all.
		"and named in every prompt": {`{}`, "into the limit of 512", "set a shorter instruction (the default one"},
		"longer than the config's limit": {`{` + own + `,"preprocessing":{"max_length":64}}`,
			"into the limit of 64 after", "up to the model's context of 512 tokens"},
		"with duplicates of its own rows": {`{` + own + `,"preprocessing":{"keep_duplicates":true}}`,
			"into the limit of 512 after", "shorten the label, remove its rows"},
	} {
		t.Run(name, func(t *testing.T) {
			f := refusal(t, data, c.config)
			if f.Code != "LABEL_TOO_LONG" || f.Class != contract.ClassBadInput || f.File != "x.csv" || f.Row != 62 || f.Column != "label" {
				t.Errorf("%+v", f)
			}
			if !strings.HasPrefix(f.Message, `the label "alpha alpha`) || !strings.Contains(f.Message, "(3 rows) takes 801 tokens") ||
				!strings.Contains(f.Message, c.message) || !strings.Contains(f.Hint, c.hint) {
				t.Errorf("%q\n%q", f.Message, f.Hint)
			}
			if len(f.Message) > 400 {
				t.Errorf("the whole label is in the message: %q", f.Message)
			}
		})
	}
	p, err := previewOf(t, "x.csv", data, `{`+own+`}`)
	if err != nil || len(p.Faults) != 1 || p.Faults[0].Code != "LABEL_TOO_LONG" || p.Faults[0].Stage != "preprocessing" ||
		p.Faults[0].Row != 62 || p.Faults[0].Column != "label" || p.Faults[0].Hint == "" {
		t.Errorf("the preview: %+v, %v", p, err)
	}
}

// A label that fits after its own short texts but not after the others cannot be compared with
// the other labels without cutting the prompts.
func TestALabelThatLeavesTooLittleRoomIsRefused(t *testing.T) {
	var b strings.Builder
	b.WriteString("text,label\n")
	for i := range 40 {
		fmt.Fprintf(&b, "lamp %d %s,%s\n", i, words("beta", 30), []string{"good", "bad"}[i%2])
	}
	fmt.Fprintf(&b, "an odd lamp,%s\n", words("alpha", 110))
	f := refusal(t, b.String(), `{`+own+`}`)
	if f.Code != "LABEL_TOO_LONG" || f.Row != 42 ||
		!strings.Contains(f.Message, "tokens of the model's context of 512 for the prompt, but 40 of 41 samples need more: row 2 (") {
		t.Errorf("%+v", f)
	}
}

// Whether a text is left out depends on its prompt and the longest label, not on its own label.
func TestATextIsLeftOutIfTheLongestLabelDoesNotFit(t *testing.T) {
	long := words("alpha", 15)
	data := lamps(60) + "the last lamp," + long + "\n" + words("beta", 150) + ",a\n"
	sum, out, log := run(t, prepare(t, "x.csv", []byte(data), `{`+own+`}`))
	e, ok := log.Warning("NO_ROOM_FOR_LABEL")
	if !ok || !strings.Contains(e.Message, "1 sample is left out because the model's context of 512 tokens has no room") ||
		!strings.Contains(e.Message, "row 63 (") || e.Fields["hint"] == "" {
		t.Errorf("%+v", e)
	}
	if _, ok := log.Warning("SAMPLES_TOO_LONG"); ok {
		t.Error("it is not too long with its own label")
	}
	if sum.Dropped[sample.DroppedTooLong] != 1 || sum.Train+sum.Validation+sum.Test != 61 {
		t.Errorf("%+v", sum)
	}
	longest := 0
	for _, samples := range out {
		for _, s := range samples {
			longest = max(longest, s.Loss[0][1]-s.Loss[0][0])
		}
	}
	for name, samples := range out {
		for _, s := range samples {
			if s.PromptTokens+longest > 512 {
				t.Errorf("%s row %d: a prompt of %d tokens with a label of %d", name, s.Row, s.PromptTokens, longest)
			}
		}
	}
	// The same text fits where the labels are short.
	data = strings.Replace(data, long, "b", 1)
	if sum, _, _ := run(t, prepare(t, "x.csv", []byte(data), `{`+own+`}`)); sum.Dropped[sample.DroppedTooLong] != 0 {
		t.Errorf("with short labels: %+v", sum)
	}
	// max_length limits the training samples; the model's context limits prompt plus longest label.
	in := prepare(t, "x.csv", []byte(lamps(60)+"the last lamp,"+long+"\n"), `{`+own+`,"preprocessing":{"max_length":100}}`)
	if sum, _, _ := run(t, in); sum.Dropped[sample.DroppedTooLong] != 0 || sum.TokenLimit != 100 {
		t.Errorf("within max_length: %+v", sum)
	}
}

// If the model's context is the limit, the hint must not suggest to raise max_length.
func TestTheHintForLongTextsIsPossible(t *testing.T) {
	long := "text,label\n" + strings.Repeat(words("beta", 400)+",a\n"+words("gamma", 400)+",b\n", 6)
	for _, c := range []struct{ data, config, code, has, hasNot string }{
		{long, `{}`, "EMPTY_SPLIT", "choose a model with a context of at least", "max_length"},
		{lamps(40), `{"preprocessing":{"max_length":20}}`, "EMPTY_SPLIT", "raise preprocessing.max_length to ", "choose"},
		{long, `{"preprocessing":{"max_length":20}}`, "EMPTY_SPLIT", "up to the model's context of 512 tokens, or choose", ""},
		{lamps(40) + long[len("text,label\n"):], `{"preprocessing":{"keep_duplicates":true}}`,
			"ANSWERS_CUT_OFF", "choose a model with a context of at least", "max_length"},
	} {
		f := refusal(t, c.data, c.config)
		if f.Code != c.code || f.File != "x.csv" || !strings.Contains(f.Hint, c.has) || c.hasNot != "" && strings.Contains(f.Hint, c.hasNot) {
			t.Errorf("%s: %s, hint %q", c.config, f, f.Hint)
		}
	}
}

// silent is the template of a reasoning model. It drops the reasoning from the answer and
// writes no end token.
const silent = `{% for m in messages %}{% if m.role == 'assistant' %}{{ m.content.split('</think>')[-1] }}{% else %}<|im_start|>{{ m.content }}<|im_end|>{% endif %}{% endfor %}`

// Rows without a token to train on are left out with a warning. If they are more than a tenth
// of the rows, the job fails before the training, and the error names the first row.
func TestRowsWithoutATokenToTrainOnAreReported(t *testing.T) {
	of := func(good, masked int) string {
		var b strings.Builder
		b.WriteString("question,answer\n")
		for i := range good {
			fmt.Fprintf(&b, "what is lamp number %d like,<think>hm</think>it is round and blue %d\n", i, i)
		}
		for i := range masked {
			fmt.Fprintf(&b, "and what of the hub with number %d,<think>I cannot say %d</think>\n", i, i)
		}
		return b.String()
	}
	in := func(data string) contract.Input {
		in := prepare(t, "x.csv", []byte(data), `{"task":"qa"}`)
		stagetest.AddFile(t, &in, contract.ModelInputs, "chat_template.jinja", []byte(silent))
		return in
	}
	sum, out, log := run(t, in(of(40, 2)))
	e, ok := log.Warning("NOTHING_TO_LEARN")
	if sum.Dropped[sample.DroppedNoLoss] != 2 || !ok || !strings.Contains(e.Message, "row 42 (") || !strings.Contains(e.Message, "row 43 (") {
		t.Errorf("%+v, %+v", sum, e)
	}
	for name, samples := range out {
		for _, s := range samples {
			if s.LossTokens() == 0 {
				t.Errorf("%s row %d has no token to learn", name, s.Row)
			}
		}
	}
	for masked, message := range map[int]string{5: "5 of 25 samples have no token to train on: row 22 (", 20: "20 of 40 samples"} {
		_, _, err := stagetest.Run(context.Background(), t, preprocessing.Run, in(of(20, masked)))
		f := contract.AsError(err)
		if err == nil || f.Code != "NOTHING_TO_LEARN" || f.Class != contract.ClassBadInput || f.File != "x.csv" ||
			f.Row != 22 || !strings.Contains(f.Message, message) || !strings.Contains(f.Hint, "label_column") {
			t.Errorf("%d masked: %v", masked, err)
		}
	}
	_, _, err := stagetest.Run(context.Background(), t, preprocessing.Run, in(of(0, 20)))
	if f := contract.AsError(err); f.Code != "NOTHING_TO_LEARN" || f.Row != 2 {
		t.Errorf("all masked: %v", err)
	}
}
