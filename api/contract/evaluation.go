package contract

// Evaluation is the part of an evaluation's output that people see. The command line, the model
// card and the README all show these texts and numbers as they are, so that they agree.
type Evaluation struct {
	TestSamples int     `json:"test_samples"` // number of samples scored
	Split       string  `json:"split"`        // file with the samples: test.jsonl, or another if that is empty
	Verdict     Verdict `json:"verdict,omitzero"`
	// Baseline describes the best result without a model. It is empty if there is none.
	Baseline string `json:"baseline,omitempty"`
	// Comparisons compares the models by all metrics of the task. The first one decides the
	// verdict.
	Comparisons []Comparison `json:"comparisons"`
	// Notes explain how the numbers were measured, in whole sentences.
	Notes []string `json:"notes,omitempty"`
}

// Outcome is the result of an evaluation in one word.
type Outcome string

// Outcomes.
const (
	OutcomeBetter    Outcome = "better"          // significantly better than the base model and the baseline
	OutcomeNotBetter Outcome = "not_better"      // not better than one of them
	OutcomeWorse     Outcome = "worse"           // significantly worse than one of them
	OutcomeTooFew    Outcome = "too_few_samples" // the samples do not suffice to tell
	OutcomeCollapsed Outcome = "collapsed"       // the model's answers do not depend on the input, or repeat it
)

// Verdict says whether a tuned model is better than its base model.
type Verdict struct {
	Outcome Outcome `json:"outcome"`
	Text    string  `json:"text"` // whole sentences: the result, its cause and what to do
	// Cause is the part of Text about the likely cause of a bad result, or "".
	Cause string `json:"cause,omitempty"`
	// Settings are those that would remove the cause. The keys are paths, such as training.epochs. A
	// value of nil leaves the setting out.
	Settings map[string]any `json:"settings,omitempty"`
}

// Interval is a 95 % confidence interval.
type Interval [2]float64

// Lead is the difference between the tuned model and another result.
type Lead struct {
	Difference  float64  `json:"difference"` // tuned minus other
	DiffCI95    Interval `json:"difference_ci95"`
	Significant bool     `json:"significant"` // the interval excludes 0
}

// Comparison compares the tuned model with the base model and the baseline by one metric, on the
// same samples.
type Comparison struct {
	Metric      string   `json:"metric"`
	LowerBetter bool     `json:"lower_is_better,omitempty"`
	Samples     int      `json:"samples"`
	Resamples   int      `json:"resamples"` // of the bootstrap that gives the intervals
	Tuned       float64  `json:"tuned"`
	TunedCI95   Interval `json:"tuned_ci95"`
	Base        float64  `json:"base"`
	BaseCI95    Interval `json:"base_ci95"`
	Lead                 // over the base model
	// Baseline is nil if the baseline has no value for this metric.
	Baseline *BaselineComparison `json:"baseline,omitempty"`
}

// BaselineComparison compares the tuned model with the baseline.
type BaselineComparison struct {
	Value float64 `json:"value"`
	Lead          // over the baseline
}

// Sample returns what a sample is called: test sample, or training sample if there is no test set.
func (e Evaluation) Sample() string {
	switch e.Split {
	case "train.jsonl":
		return "training sample"
	case "validation.jsonl":
		return "validation sample"
	}
	return "test sample"
}

// Table returns the comparisons as a table: a row of titles, then a row for each metric.
func (e Evaluation) Table() [][]string {
	titles := []string{"metric", "base", "tuned", "tuned - base"}
	if e.Baseline != "" {
		titles = []string{"metric", "base", "baseline", "tuned", "tuned - base", "tuned - baseline"}
	}
	rows := [][]string{titles}
	for _, c := range e.Comparisons {
		m := MetricOf(c.Metric)
		row := []string{m.Title, m.Value(c.Base), m.Value(c.Tuned), m.Interval(c.DiffCI95)}
		if e.Baseline != "" {
			value, lead := "-", "-"
			if b := c.Baseline; b != nil {
				value, lead = m.Value(b.Value), m.Interval(b.DiffCI95)
			}
			row = []string{m.Title, m.Value(c.Base), value, m.Value(c.Tuned), m.Interval(c.DiffCI95), lead}
		}
		rows = append(rows, row)
	}
	return rows
}
