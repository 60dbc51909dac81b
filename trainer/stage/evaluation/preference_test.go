package evaluation

import (
	"math"
	"testing"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/data/sample"
)

// A pair is right if the chosen answer has gained more, even if both have become less likely.
func TestTheRewardAccuracyComparesGains(t *testing.T) {
	m := &inputs{samples: make([]sample.Sample, 4), config: contract.Config{}.WithDefaults()}
	base := &preferred{answer: []float64{-10, -10, -10, -10}, rejected: []float64{-5, -5, -5, -5}}
	tuned := &preferred{answer: []float64{-8, -12, -10, -14}, rejected: []float64{-5, -9, -5, -6}}
	c := m.rewards(base, tuned, m.units(nil, false))
	if len(c) != 2 || c[0].Metric != "reward_accuracy" || c[0].Base != 0.5 || c[0].Tuned != (1+1+0.5+0)/4.0 {
		t.Errorf("accuracy: %+v", c)
	}
	if want := 0.1 * (2 + 2 + 0 - 3) / 4; math.Abs(c[1].Tuned-want) > 1e-12 || c[1].Base != 0 {
		t.Errorf("margin: %+v, want %g", c[1], want)
	}
}

// A single answer is right if a good one has become likelier, or a bad one less likely.
func TestTheRewardAccuracyOfSingleAnswers(t *testing.T) {
	m := &inputs{config: contract.Config{}.WithDefaults()}
	for _, judged := range []string{sample.Good, sample.Bad, sample.Good, sample.Bad} {
		m.samples = append(m.samples, sample.Sample{Judged: judged})
	}
	none := make([]float64, 4)
	c := m.rewards(&preferred{answer: none, rejected: none}, &preferred{answer: []float64{1, -1, -1, -2}, rejected: none}, m.units(nil, false))
	if len(c) != 1 || c[0].Tuned != 0.75 {
		t.Errorf("%+v", c)
	}
}
