package evaluation_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/lm/weights"
	"github.com/tunemesh/tunemesh/trainer/stage/evaluation"
	"github.com/tunemesh/tunemesh/trainer/stage/stagetest"
	"github.com/tunemesh/tunemesh/trainer/stage/training"
	"github.com/tunemesh/tunemesh/trainer/stage/tunedtest"
)

// trained runs a real training on the data and evaluates the model.
func trained(t *testing.T, data, config string) (evaluation.Report, stagetest.Log) {
	t.Helper()
	in := tunedtest.Job(t, []byte(data), config, weights.F32)
	in.Stage = "training"
	r, _, err := stagetest.Run(context.Background(), t, training.Run, in)
	if err != nil {
		t.Fatal(err)
	}
	report, _, log := evaluate(t, tunedtest.Follow(t, in, r, "evaluation"))
	return report, log
}

// news returns 300 items, of which 67 % have the label earn.
func news() string {
	var b strings.Builder
	b.WriteString("text,label\n")
	for i := range 300 {
		label, words := "earn", "reported the profit of the quarter"
		if i%3 == 2 {
			label, words = "acq", "agreed to buy a stake in the company"
		}
		fmt.Fprintf(&b, "item %d: the group %s,%s\n", i, words, label)
	}
	return b.String()
}

// A model that always gives the common label was once said to beat the base model, because the base
// model always gives another one.
func TestAModelThatAlwaysGivesOneLabelIsNotBetter(t *testing.T) {
	for config, c := range map[string]struct {
		outcome contract.Outcome
		text    string
	}{
		`{"instruction":"?","training":{"max_steps":2,"learning_rate":0.1}}`: {contract.OutcomeCollapsed,
			" for all 45 test samples. Likely cause: too few training steps (2). Train longer: raise or remove training.max_steps."},
		`{"instruction":"?","training":{"epochs":2,"learning_rate":0.1}}`: {contract.OutcomeNotBetter,
			`for all 45 test samples, other words are more likely than all labels together. Likely cause: the learning rate of 0.1 is too high. For a model of this size, set training.learning_rate to 0.002 or leave it out.`},
		`{"instruction":"?","training":{"method":"full","epochs":2,"learning_rate":0.01}}`: {contract.OutcomeBetter, `Always answering "earn" would give 66.7 %.`},
	} {
		r, log := trained(t, news(), config)
		if r.Verdict.Outcome != c.outcome || !strings.HasSuffix(r.Verdict.Text, c.text) {
			t.Errorf("%s: got %s: %s\nwant %s: %s", config, r.Verdict.Outcome, r.Verdict.Text, c.outcome, c.text)
		}
		if e, ok := log.Warning("MODEL_COLLAPSED"); ok != (c.outcome == contract.OutcomeCollapsed) || ok && e.Message != r.Verdict.Text {
			t.Errorf("%s: the log says %+v", config, e)
		}
	}
}

func TestTwoSamplesAreNoProof(t *testing.T) {
	var rows strings.Builder
	rows.WriteString("question,answer\n")
	for i := range 16 {
		fmt.Fprintf(&rows, "where is lamp %d?,lamp %d is on shelf %d\n", i, i, i%5)
	}
	r, _ := trained(t, rows.String(), `{"task":"chat","training":{"epochs":2}}`)
	if want := "Too few samples to tell whether the tuned model is better: only 2 test samples. About 30 would do, which takes about 240 rows of data."; r.Verdict.Text != want ||
		r.Verdict.Outcome != contract.OutcomeTooFew {
		t.Errorf("got  %+v\nwant %s", r.Verdict, want)
	}
}

// Each kind of task has the best result without a model as its baseline.
func TestTheBaselineIsTheBestAnswerWithoutAModel(t *testing.T) {
	const config = `{"task":"summarization","text_column":"text","label_column":"summary"}`
	for name, c := range map[string]struct {
		header, row, config, metric, want string
		low, high                         float64
	}{
		"the same answer": {"text,summary", "long report number %d about the harbour,the ship number %[1]d has arrived",
			config, "rouge_l", "always giving the same answer", 0.8, 0.9},
		"a copy": {"text,summary", "ship %d came %[1]d,ship %[1]d came %[1]d",
			config, "rouge_l", "copying the beginning of the input", 0.9, 1},
		"frequencies": {"text", "the ship number %d has arrived",
			`{"task":"completion"}`, "loss", "guessing every token by its frequency", 1, 4},
	} {
		t.Run(name, func(t *testing.T) {
			rows := c.header + "\n"
			for i := range 60 {
				rows += fmt.Sprintf(c.row+"\n", 1000+i*i)
			}
			in := tunedtest.Job(t, []byte(rows), c.config, weights.F32)
			tunedtest.AddAdapter(t, &in, 0.1, nil)
			r, _, _ := evaluate(t, in)
			k := r.Comparisons[0]
			if r.Baseline != c.want || k.Metric != c.metric || k.Baseline == nil || k.Baseline.Value < c.low || k.Baseline.Value > c.high {
				t.Errorf("baseline %s with %s %+v, want %s with %v to %v", r.Baseline, k.Metric, k.Baseline, c.want, c.low, c.high)
			}
		})
	}
}

// Data is sometimes multiplied by small changes. The changed texts end up in both the training and the test set.
func TestTextsThatWereMultipliedAreNoticed(t *testing.T) {
	var b strings.Builder
	b.WriteString("text;label\n")
	things := []string{"lamp", "bell", "chain", "wheel", "pump", "saddle", "brake", "pedal"}
	for i := range 40 {
		for _, end := range []string{"", " now", " again", " please"} {
			fmt.Fprintf(&b, "my %s and the %s of house %d have made a noise since the rain%s;%s\n",
				things[i%8], things[i/8], i, end, []string{"yes", "no"}[i*i%7%2])
		}
	}
	r, _ := trained(t, b.String(), `{"training":{"max_steps":2}}`)
	if r.TestSamples < 20 || len(r.Notes) == 0 || !strings.Contains(r.Notes[len(r.Notes)-1], "are nearly the same as a training sample") {
		t.Errorf("%d test samples, notes %q", r.TestSamples, r.Notes)
	}
	if r, _ = trained(t, news(), `{"training":{"max_steps":2}}`); len(r.Notes) > 0 && strings.Contains(r.Notes[len(r.Notes)-1], "nearly") {
		t.Errorf("texts that differ: %q", r.Notes)
	}
}
