package evaluation

import (
	"math/rand/v2"
	"slices"

	"github.com/tunemesh/tunemesh/api/contract"
)

// Resamples is the number of bootstrap resamples for an interval. With very many samples it is
// lower, to save time, but at least 200.
const Resamples = 1000

func resamples(n int) int { return min(Resamples, max(200, 20_000_000/max(1, n))) }

// Statistic computes a metric for samples given by their indexes, which can repeat.
type Statistic func(which []int) float64

// compare compares a metric of the tuned model with that of the base model and of the baseline,
// which can be nil, on some samples. The same seed gives the same intervals. A unit holds
// samples that are nearly the same. It is drawn as a whole, because it says no more than a single one.
//
// The intervals are from a paired bootstrap: the samples are drawn with replacement, the same ones
// for all, and the metric is computed for each draw (Efron and Tibshirani 1993, ch. 13,
// percentiles; paired as in Koehn 2004, "Statistical Significance Tests for Machine Translation
// Evaluation").
func compare(metric string, units [][]int, seed uint64, base, tuned, baseline Statistic) contract.Comparison {
	which := slices.Concat(units...)
	n := len(which)
	c := contract.Comparison{Metric: metric, Samples: n, Resamples: resamples(n), Base: base(which), Tuned: tuned(which)}
	if baseline != nil {
		c.Baseline = &contract.BaselineComparison{Value: baseline(which)}
	}
	var ofBase, ofTuned, overBase, overBaseline []float64
	rng := rand.New(rand.NewPCG(seed, 0x626f6f74))
	for range c.Resamples {
		which = which[:0]
		for range units {
			which = append(which, units[rng.IntN(len(units))]...)
		}
		b, t := base(which), tuned(which)
		ofBase, ofTuned, overBase = append(ofBase, b), append(ofTuned, t), append(overBase, t-b)
		if baseline != nil {
			overBaseline = append(overBaseline, t-baseline(which))
		}
	}
	c.BaseCI95, c.TunedCI95, c.Lead = interval(ofBase), interval(ofTuned), lead(c.Tuned-c.Base, overBase)
	if baseline != nil {
		c.Baseline.Lead = lead(c.Tuned-c.Baseline.Value, overBaseline)
	}
	return c
}

func lead(difference float64, draws []float64) contract.Lead {
	ci := interval(draws)
	return contract.Lead{Difference: difference, DiffCI95: ci, Significant: ci[0] > 0 || ci[1] < 0}
}

// interval returns the range that holds 95 % of the draws. It sorts them.
func interval(draws []float64) contract.Interval {
	slices.Sort(draws)
	return contract.Interval{quantile(draws, 0.025), quantile(draws, 0.975)}
}

// quantile interpolates between sorted values, like the default in numpy and R (type 7 of Hyndman
// and Fan 1996).
func quantile(sorted []float64, q float64) float64 {
	at := q * float64(len(sorted)-1)
	i := int(at)
	if i+1 >= len(sorted) {
		return sorted[len(sorted)-1]
	}
	part := at - float64(i)
	return sorted[i] + part*(sorted[i+1]-sorted[i]) // exact for equal values
}

// mean returns the statistic for the mean of scores by sample.
func mean(scores []float64) Statistic {
	return func(which []int) float64 {
		sum := 0.0
		for _, i := range which {
			sum += scores[i]
		}
		return sum / float64(len(which))
	}
}

// perToken returns the statistic for the mean over all tokens, given the sum and the number of tokens of each sample.
func perToken(sums []float64, tokens []int64) Statistic {
	return func(which []int) float64 {
		sum, n := 0.0, int64(0)
		for _, i := range which {
			sum, n = sum+sums[i], n+tokens[i]
		}
		return sum / float64(max(1, n))
	}
}

// bleuOf returns the statistic for BLEU.
func bleuOf(counts []BLEUCounts) Statistic {
	return func(which []int) float64 {
		var all BLEUCounts
		for _, i := range which {
			all.Add(counts[i])
		}
		return all.BLEU(false)
	}
}

// macroF1Of returns the statistic for macro F1, as in Classification.
func macroF1Of(classes int, truth, predicted []int) Statistic {
	hit, support, claimed := make([]int, classes), make([]int, classes), make([]int, classes)
	return func(which []int) float64 {
		clear(hit)
		clear(support)
		clear(claimed)
		for _, i := range which {
			support[truth[i]]++
			claimed[predicted[i]]++
			if truth[i] == predicted[i] {
				hit[truth[i]]++
			}
		}
		sum, occurring := 0.0, 0
		for k := range hit {
			if n := support[k] + claimed[k]; n > 0 {
				sum, occurring = sum+ratio(2*hit[k], n), occurring+1
			}
		}
		return sum / float64(occurring)
	}
}
