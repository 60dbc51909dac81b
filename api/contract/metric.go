package contract

import (
	"fmt"
	"slices"
	"strings"
)

// Metric says how to show a metric of an evaluation.
type Metric struct {
	Key, Title string
	Percent    bool // a fraction that is shown as a percentage
}

// Metrics lists the metrics of the built-in evaluation.
var Metrics = []Metric{
	{"accuracy", "accuracy", true},
	{"macro_f1", "macro F1", true},
	{"reward_accuracy", "reward accuracy", true},
	{"reward_margin", "reward margin", false},
	{"rouge_l", "ROUGE-L", true},
	{"rouge_lsum", "ROUGE-Lsum", true},
	{"rouge_1", "ROUGE-1", true},
	{"rouge_2", "ROUGE-2", true},
	{"exact_match", "exact match", true},
	{"token_f1", "token F1", true},
	{"bleu", "BLEU", false},
	{"loss", "loss", false},
	{"perplexity", "perplexity", false},
}

// MetricOf returns the metric with this key. The title of an unknown one is its key.
func MetricOf(key string) Metric {
	if i := slices.IndexFunc(Metrics, func(m Metric) bool { return m.Key == key }); i >= 0 {
		return Metrics[i]
	}
	return Metric{Key: key, Title: strings.ReplaceAll(key, "_", " ")}
}

// Value formats a value: 91.3 %, 0.412.
func (m Metric) Value(v float64) string {
	if m.Percent {
		return fmt.Sprintf("%.1f %%", 100*v)
	}
	return number(v, "")
}

// Change formats a difference between two values: +4.2 points, -0.310.
func (m Metric) Change(d float64) string {
	if m.Percent {
		return signed(100*d) + " points"
	}
	return number(d, "+")
}

// Interval formats the interval of a difference: +72.8 to +85.0. For percentages, these are
// percentage points.
func (m Metric) Interval(ci Interval) string {
	if m.Percent {
		return signed(100*ci[0]) + " to " + signed(100*ci[1])
	}
	return number(ci[0], "+") + " to " + number(ci[1], "+")
}

func signed(points float64) string { return unsignedZero(fmt.Sprintf("%+.1f", points)) }

// number formats v with three decimals, or with four digits if it is large.
func number(v float64, flag string) string {
	if v >= 100 || v <= -100 {
		return fmt.Sprintf("%"+flag+".4g", v)
	}
	return unsignedZero(fmt.Sprintf("%"+flag+".3f", v))
}

// unsignedZero removes the sign of a number that was rounded to 0.
func unsignedZero(s string) string {
	if strings.Trim(s, "+-0.") == "" {
		return strings.TrimLeft(s, "+-")
	}
	return s
}
