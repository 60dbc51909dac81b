package results

import (
	"maps"
	"math"
	"slices"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
)

// Score is a metric of a job's tuned model.
type Score struct {
	contract.Metric
	LowerBetter bool
	Value       float64
	CI95        *contract.Interval // nil if it was not measured
}

// Text formats the value for people.
func (s Score) Text() string { return s.Metric.Value(s.Value) }

// Scores returns the metrics of the tuned model in display order.
func (e Evaluation) Scores() []Score {
	var list []Score
	for _, c := range e.Comparisons {
		list = append(list, Score{Metric: contract.MetricOf(c.Metric), LowerBetter: c.LowerBetter, Value: c.Tuned})
		if c.TunedCI95 != (contract.Interval{}) {
			list[len(list)-1].CI95 = &c.TunedCI95
		}
	}
	if len(list) > 0 {
		return list
	}
	for _, key := range slices.Sorted(maps.Keys(e.Tuned)) { // a custom evaluation
		list = append(list, Score{Metric: contract.MetricOf(key), Value: e.Tuned[key]})
	}
	return list
}

// compared describes a score of a job, and its difference to the first job's.
func (s Score) compared(job string, first *Score) api.ComparedScore {
	out := api.ComparedScore{JobID: job, Value: s.Value, Text: s.Text()}
	if s.CI95 != nil {
		out.CI95 = s.CI95[:]
	}
	if first == nil {
		return out
	}
	d := s.Value - first.Value
	out.Difference, out.Change = &d, s.Metric.Change(d)
	if s.CI95 != nil && first.CI95 != nil {
		ci := differenceInterval(s, *first)
		significant := ci[0] > 0 || ci[1] < 0
		out.DifferenceCI95, out.Significant = ci[:], &significant
	}
	return out
}

// differenceInterval returns the interval of a difference from the intervals of its parts (Zou and
// Donner 2008, "Construction of confidence limits about effect measures"). It assumes that these
// are independent. On the same test samples they rise and fall together, so the true interval is
// narrower.
func differenceInterval(a, b Score) contract.Interval {
	d := a.Value - b.Value
	return contract.Interval{
		d - math.Hypot(a.Value-a.CI95[0], b.CI95[1]-b.Value),
		d + math.Hypot(a.CI95[1]-a.Value, b.Value-b.CI95[0]),
	}
}
