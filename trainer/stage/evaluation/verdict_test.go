package evaluation

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/data/sample"
	"github.com/tunemesh/tunemesh/trainer/stage/training"
)

// lead returns a difference with a symmetric interval.
func leadOf(difference, half float64) contract.Lead {
	return contract.Lead{Difference: difference, DiffCI95: contract.Interval{difference - half, difference + half},
		Significant: max(difference, -difference) > half}
}

// accuracies compares an accuracy of 80 % with others.
func accuracies(samples int, base, baseline, half float64) contract.Comparison {
	return contract.Comparison{Metric: "accuracy", Samples: samples, Tuned: 0.8, Base: base, Lead: leadOf(0.8-base, half),
		Baseline: &contract.BaselineComparison{Value: baseline, Lead: leadOf(0.8-baseline, half)}}
}

// The tuned model beats the base model only if it also beats the baseline, beyond chance and on
// enough samples.
func TestAVerdictSaysNoMoreThanTheSamplesProve(t *testing.T) {
	loss := contract.Comparison{Metric: "loss", LowerBetter: true, Samples: 60, Tuned: 2, Base: 2.5, Lead: leadOf(-0.5, 0.2),
		Baseline: &contract.BaselineComparison{Value: 5, Lead: leadOf(-3, 0.2)}}
	for name, c := range map[string]struct {
		comparison contract.Comparison
		split      string
		generous   bool
		outcome    contract.Outcome
		text       string
	}{
		"beats both": {comparison: accuracies(60, 0.3, 0.5, 0.1), outcome: contract.OutcomeBetter,
			text: `The tuned model beats the base model: accuracy 80.0 % against 30.0 % on 60 test samples. Always answering "a" would give 50.0 %.`},
		"a lower loss": {comparison: loss, outcome: contract.OutcomeBetter,
			text: `The tuned model beats the base model: loss 2.000 against 2.500 on 60 test samples. Always answering "a" would give 5.000.`},
		"as good as the baseline": {comparison: accuracies(60, 0.3, 0.8, 0), outcome: contract.OutcomeNotBetter,
			text: `The tuned model is no better than always answering "a": accuracy 80.0 % against 80.0 % on 60 test samples.`},
		"perhaps better than the baseline": {comparison: accuracies(60, 0.3, 0.75, 0.1), outcome: contract.OutcomeTooFew,
			text: `Too few samples to tell whether the tuned model is better than always answering "a": accuracy 80.0 % against 75.0 % on 60 test samples. Get 490.`},
		"a tiny difference": {comparison: accuracies(60, 0.3, 0.7999, 0.1), outcome: contract.OutcomeNotBetter,
			text: `The tuned model is no better than always answering "a": accuracy 80.0 % against 80.0 % on 60 test samples.`},
		"worse": {comparison: accuracies(60, 0.95, 0.5, 0.1), outcome: contract.OutcomeWorse,
			text: `The tuned model is worse than the base model: accuracy 80.0 % against 95.0 % on 60 test samples.`},
		"worse than a calibrated base model": {comparison: accuracies(60, 0.95, 0.5, 0.1), generous: true, outcome: contract.OutcomeNotBetter,
			text: `The tuned model is no better than the base model: accuracy 80.0 % against 95.0 % on 60 test samples.`},
		"two samples": {comparison: accuracies(2, 0, 0, 0), outcome: contract.OutcomeTooFew,
			text: `Too few samples to tell whether the tuned model is better: only 2 test samples. Get 30.`},
		"clearly worse on few samples": {comparison: accuracies(15, 0.3, 0.95, 0.1), outcome: contract.OutcomeTooFew,
			text: `Too few samples to tell whether the tuned model is better: only 15 test samples. So far, it is worse than always answering "a": accuracy 80.0 % against 95.0 %. Get 30.`},
		"training samples": {comparison: accuracies(60, 0.3, 0.5, 0.1), split: sample.TrainFile, outcome: contract.OutcomeTooFew,
			text: `Too few samples to tell whether the tuned model is better: there are no test samples. Get 30.`},
	} {
		if c.split == "" {
			c.split = sample.TestFile
		}
		got := judged{c.comparison, c.comparison.Samples, `always answering "a"`, c.generous,
			c.split, func(n int) string { return fmt.Sprintf("Get %d.", n) }}.verdict()
		if got.Outcome != c.outcome || got.Text != c.text {
			t.Errorf("%s: got  %s: %s\nwant %s: %s", name, got.Outcome, got.Text, c.outcome, c.text)
		}
	}
}

// Of 400 samples, 20 have a rare label. The accuracy hardly differs from that of always answering
// the other one, but the model finds most of the rare ones.
func TestAModelThatFindsRareLabelsIsBetter(t *testing.T) {
	m := &inputs{split: sample.TestFile, labels: [][]int32{{1}, {2}},
		summary: sample.Summary{Labels: []string{"fine", "fraud"}}, samples: make([]sample.Sample, 400)}
	m.config = contract.Config{}.WithDefaults()
	measure := func(predict func(i int) int) measured {
		out := measured{perSample: m.newPerSample("")}
		for i := range m.samples {
			out.predicted = append(out.predicted, predict(i))
			out.logprobs = append(out.logprobs, []float64{-0.1, -3})
			out.perSample.tokens[i] = 1
		}
		return out
	}
	for i := range m.samples {
		m.truth = append(m.truth, map[bool]int{true: 1}[i%20 == 0])
	}
	b := m.baseline(nil)
	fine := measure(func(int) int { return 0 })
	finds := measure(func(i int) int { return map[bool]int{true: 1}[i%20 == 0 && i%100 != 0 || i%57 == 1] })
	v := m.verdict(m.comparisons(fine, finds, b, false), fine, finds, b, training.Summary{})
	if want := `The tuned model beats the base model: macro F1 86.5 % against 48.7 % on 400 test samples. Always answering "fine" would give 48.7 %.`; v.Outcome != contract.OutcomeBetter || v.Text != want {
		t.Errorf("got  %s\nwant %s", v.Text, want)
	}
	if v := m.verdict(m.comparisons(fine, fine, b, false), fine, fine, b, training.Summary{}); v.Outcome != contract.OutcomeCollapsed {
		t.Errorf("a model that never finds one: %+v", v)
	}
}

// A model cannot beat the same answer for all if it is always right. Longer training is no help.
func TestDataWithOneAnswerIsNamedAsTheCause(t *testing.T) {
	m := &inputs{split: sample.TestFile}
	list := []contract.Comparison{{Metric: "rouge_l", Samples: 40, Tuned: 1, Base: 0.2,
		Lead: leadOf(0.8, 0.1), Baseline: &contract.BaselineComparison{Value: 1, Lead: leadOf(0, 0)}}}
	v := m.verdict(list, measured{}, measured{}, baseline{text: "always giving the same answer"}, training.Summary{Steps: 26})
	if want := "The tuned model is no better than always giving the same answer: ROUGE-L 100.0 % against 100.0 % on 40 test samples. Nearly all expected answers are the same, so there is nothing else to learn. Add rows with other answers."; v.Text != want {
		t.Errorf("got  %s\nwant %s", v.Text, want)
	}
}

// The advice names the setting that limits the samples, or else the number of rows to have.
func TestTheAdviceSaysHowToGetMoreSamples(t *testing.T) {
	prompt := []sample.Sample{{PromptTokens: 1}}
	for _, c := range []struct {
		config contract.EvaluationConfig
		test   int64
		labels [][]int32
		want   string
	}{
		{contract.EvaluationConfig{MaxAnswers: 64}, 40, nil, "About 100 would do, which takes about 1000 rows of data."},
		{contract.EvaluationConfig{MaxAnswers: 64}, 90, nil, "About 100 would do, which takes about 670 rows of data."},
		{contract.EvaluationConfig{MaxAnswers: 64}, 0, nil, "About 100 would do, which takes about 670 rows of data."},
		{contract.EvaluationConfig{MaxAnswers: 64}, 400, nil, "About 100 would do: set evaluation.max_answers to 100."},
		{contract.EvaluationConfig{MaxAnswers: 64, MaxSamples: 50}, 400, nil, "About 100 would do: set evaluation.max_samples and evaluation.max_answers to 100."},
		{contract.EvaluationConfig{MaxAnswers: 64, MaxSamples: 50}, 400,
			[][]int32{{1}}, "About 100 would do: set evaluation.max_samples to 100."},
	} {
		m := &inputs{samples: prompt, labels: c.labels, summary: sample.Summary{Rows: 400, Test: c.test}}
		m.config = contract.Config{Evaluation: c.config}.WithDefaults()
		if got := m.advise(100); got != c.want {
			t.Errorf("%+v, %d test samples:\ngot  %s\nwant %s", c.config, c.test, got, c.want)
		}
	}
}

// The model has learned coin tosses by heart. It answers them only for texts that it has seen in another
// form.
func TestWhatTheModelRemembersProvesNothing(t *testing.T) {
	const n, remembered = 200, 120
	m := &inputs{split: sample.TestFile, labels: [][]int32{{1}, {2}},
		summary: sample.Summary{Labels: []string{"heads", "tails"}}, samples: make([]sample.Sample, n), known: map[int]bool{}}
	m.config = contract.Config{}.WithDefaults()
	base, tuned := measured{perSample: m.newPerSample("")}, measured{perSample: m.newPerSample("")}
	for i := range n {
		m.truth, m.unit = append(m.truth, i/2%2), append(m.unit, i)
		m.known[i] = i < remembered
		guess := i % 2
		base.predicted = append(base.predicted, guess)
		if i < remembered {
			guess = m.truth[i]
		}
		tuned.predicted = append(tuned.predicted, guess)
		base.logprobs, tuned.logprobs = append(base.logprobs, []float64{-0.1, -3}), append(tuned.logprobs, []float64{-0.1, -3})
	}
	judge := func() contract.Verdict {
		b := m.baseline(nil)
		return m.verdict(m.comparisons(base, tuned, b, false), base, tuned, b, training.Summary{})
	}
	if v := judge(); v.Outcome == contract.OutcomeBetter ||
		!strings.Contains(v.Text, "120 of 200 test samples are nearly the same as a training sample") {
		t.Errorf("%+v", v)
	}
	clear(m.known)
	if v := judge(); v.Outcome != contract.OutcomeBetter {
		t.Errorf("of new texts: %+v", v)
	}
	for i := range m.unit {
		m.unit[i] = i / 10 * 10
	}
	if v := judge(); v.Outcome != contract.OutcomeTooFew ||
		!strings.Contains(v.Text, "only 20 test samples (200 with those that are nearly the same). Add rows with other texts.") {
		t.Errorf("of ten forms of each text: %+v", v)
	}
}
