package evaluation

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/internal/human"
	"github.com/tunemesh/tunemesh/trainer/data/profile"
	"github.com/tunemesh/tunemesh/trainer/data/sample"
	"github.com/tunemesh/tunemesh/trainer/stage/training"
)

// enough is the smallest number of test samples for a verdict. If two models are equally good, the
// interval wrongly calls one of them better in up to 5 % of all cases with 5 samples, 3.6 % with
// 15 and 2.5 % with 30; it should be 2.5 %.
const enough = 30

// hinting is the smallest number of test samples from which an interval says anything at all.
const hinting = 10

// mostAdvised is the largest number of samples that is worth advising. If a difference needs more,
// it does not matter.
const mostAdvised = 100_000

// otherTexts is the advice if there are enough samples, but most are nearly the same.
const otherTexts = "Add rows with other texts."

// skewed is the share of the most frequent label from which nearly all rows have the same one.
const skewed = 0.9

// verdict concludes from the main metric, which is the first one, and the predictions. It names the
// likely cause of a bad result.
func (m *inputs) verdict(list []contract.Comparison, base, tuned measured, b baseline, t training.Summary) contract.Verdict {
	by := func(c contract.Comparison, fresh bool) contract.Verdict {
		distinct := c.Samples
		if m.unit != nil {
			distinct = len(m.units(tuned.which(c.Metric), fresh))
		}
		return judged{c, distinct, b.text, base.calibrated, m.split, m.advise}.verdict()
	}
	main := 0
	v := by(list[0], false)
	if c := list[0]; m.labels != nil && v.Outcome != contract.OutcomeBetter &&
		c.Baseline.Value >= skewed && c.Tuned >= max(c.Base, c.Baseline.Value) {
		// The accuracy can hardly show that the model knows the rare labels. Macro F1 can.
		if f1 := by(list[1], false); f1.Outcome == contract.OutcomeBetter {
			v, main = f1, 1
		}
	}
	if n := m.knows(); n > 0 && v.Outcome == contract.OutcomeBetter {
		others := contract.Verdict{Outcome: contract.OutcomeTooFew, Text: "no test sample is left. " + otherTexts}
		if n < len(m.samples) {
			others = by(m.comparisons(base, tuned, b, true)[main], true)
		}
		if others.Outcome != contract.OutcomeBetter {
			v = others
			said := "The tuned model remembers the training"
			if v.Outcome == contract.OutcomeTooFew {
				said = "The tuned model may only remember the training"
			}
			v.Text = fmt.Sprintf("%s: %d of %d test samples are nearly the same as a training sample. Without them: %s", said, n, len(m.samples), v.Text)
		}
	}
	how := ""
	// Rewards compare given answers. They do not show that a model no longer writes any of its own.
	if v.Outcome != contract.OutcomeBetter || m.summary.Task == profile.Preference && m.collapsed(base) == "" {
		how = m.collapsed(tuned)
	} else if n := unlabeled(tuned.logprobs); 10*n > len(m.samples) {
		how, settings := m.longer(t)
		why := "Train longer: " + how + "."
		if fast := tooFast(t); fast != "" {
			why, settings = fast, map[string]any{"training.learning_rate": nil}
		}
		return contract.Verdict{Outcome: contract.OutcomeNotBetter, Cause: why, Settings: settings,
			Text: fmt.Sprintf("The tuned model has not learned to answer with a label: for %s, other words are more likely than all labels together. %s", allOf(n, len(m.samples)), why)}
	}
	if how != "" {
		v = contract.Verdict{Outcome: contract.OutcomeCollapsed, Text: "The tuned model has collapsed: " + how + "."}
	}
	switch v.Outcome {
	case contract.OutcomeCollapsed, contract.OutcomeWorse, contract.OutcomeNotBetter:
		why, settings := m.cause(t, how != "")
		if c := list[0]; m.labels == nil && !c.LowerBetter && c.Baseline != nil && c.Baseline.Value >= skewed {
			why, settings = "Nearly all expected answers are the same, so there is nothing else to learn. Add rows with other answers.", nil
		}
		if why != "" {
			v.Text, v.Cause, v.Settings = v.Text+" "+why, why, settings
		}
	}
	return v
}

// rival is what the tuned model must beat.
type rival struct {
	name  string
	value float64
	contract.Lead
	// generous is set if the rival's value is better than what its user would get. The tuned
	// model is then never called worse.
	generous bool
}

// judged holds what a verdict depends on.
type judged struct {
	comparison contract.Comparison
	distinct   int // samples that are not nearly the same as another one
	baseline   string
	generous   bool   // see rival
	split      string // file with the samples
	// advise returns the sentence on how to get n test samples.
	advise func(n int) string
}

// verdict concludes from the main metric. The tuned model is better only if it beats both the base
// model and the baseline beyond chance.
func (j judged) verdict() contract.Verdict {
	c := j.comparison
	if j.split != sample.TestFile {
		return contract.Verdict{Outcome: contract.OutcomeTooFew,
			Text: "Too few samples to tell whether the tuned model is better: there are no test samples. " + j.advise(enough)}
	}
	rivals := []rival{{"the base model", c.Base, c.Lead, j.generous}}
	if c.Baseline != nil {
		rivals = append(rivals, rival{j.baseline, c.Baseline.Value, c.Baseline.Lead, false})
	}
	metric := contract.MetricOf(c.Metric)
	values := func(r rival) string {
		return fmt.Sprintf("%s: %s %s against %s", r.name, metric.Title, metric.Value(c.Tuned), metric.Value(r.value))
	}
	against := func(r rival) string { return values(r) + " on " + human.Plural(c.Samples, "test sample") + "." }
	ahead := func(r rival) bool { return r.Difference != 0 && (r.Difference > 0) != c.LowerBetter }
	worse := slices.IndexFunc(rivals, func(r rival) bool { return r.Significant && !ahead(r) && !r.generous })
	switch {
	case j.distinct < enough:
		text := fmt.Sprintf("Too few samples to tell whether the tuned model is better: only %s. ", human.Plural(j.distinct, "test sample"))
		advice := j.advise(enough)
		if j.distinct < c.Samples {
			text = strings.TrimSuffix(text, ". ") + fmt.Sprintf(" (%d with those that are nearly the same). ", c.Samples)
			advice = otherTexts
		}
		if worse >= 0 && j.distinct >= hinting {
			text += "So far, it is worse than " + values(rivals[worse]) + ". "
		}
		return contract.Verdict{Outcome: contract.OutcomeTooFew, Text: text + advice}
	case worse >= 0:
		return contract.Verdict{Outcome: contract.OutcomeWorse, Text: "The tuned model is worse than " + against(rivals[worse])}
	}
	need, nearest := 0, rivals[0]
	for _, r := range rivals {
		if r.Significant && ahead(r) {
			continue
		}
		n := needed(c.Samples, r.Lead)
		if !ahead(r) || n > mostAdvised {
			return contract.Verdict{Outcome: contract.OutcomeNotBetter, Text: "The tuned model is no better than " + against(r)}
		}
		if n > need {
			need, nearest = n, r
		}
	}
	if need > 0 {
		return contract.Verdict{Outcome: contract.OutcomeTooFew,
			Text: "Too few samples to tell whether the tuned model is better than " + against(nearest) + " " + j.advise(need)}
	}
	text := "The tuned model beats " + against(rivals[0])
	if c.Baseline != nil {
		text += fmt.Sprintf(" %s%s would give %s.", strings.ToUpper(j.baseline[:1]), j.baseline[1:], metric.Value(c.Baseline.Value))
	}
	return contract.Verdict{Outcome: contract.OutcomeBetter, Text: text}
}

// needed returns the number of samples with which a difference as large as the measured one would
// be significant in 80 % of all cases.
func needed(samples int, l contract.Lead) int {
	const half, power = 1.96, 0.84 // quantiles of the normal distribution for 95 % and 80 %
	deviation := (l.DiffCI95[1] - l.DiffCI95[0]) / (2 * half)
	n := float64(samples) * math.Pow((half+power)*deviation/l.Difference, 2)
	if !(n < mostAdvised) {
		return mostAdvised + 1
	}
	return roundUp(max(n, float64(samples+1)))
}

// roundUp rounds to two digits: 123 becomes 130.
func roundUp(n float64) int {
	unit := math.Pow(10, max(0, math.Floor(math.Log10(n))-1))
	return int(math.Ceil(n/unit) * unit)
}

// advise returns the sentence on how to get n samples for the verdict.
func (m *inputs) advise(n int) string {
	var raise []string // settings that keep the evaluation from using more of the test set
	e := m.config.Evaluation
	if e.MaxSamples > 0 && e.MaxSamples < n {
		raise = append(raise, "evaluation.max_samples")
	}
	if m.answers() && m.summary.Task != profile.Preference && e.MaxAnswers < n {
		raise = append(raise, "evaluation.max_answers")
	}
	rows := float64(n) / m.config.Preprocessing.TestFraction
	if s := m.summary; s.Test > 0 {
		if int64(n) <= s.Test && len(raise) > 0 {
			return fmt.Sprintf("About %d would do: set %s to %d.", n, strings.Join(raise, " and "), n)
		}
		rows = max(rows, float64(n)*float64(s.Rows)/float64(s.Test)) // some rows are dropped
	}
	return fmt.Sprintf("About %d would do, which takes about %d rows of data.", n, roundUp(rows))
}
