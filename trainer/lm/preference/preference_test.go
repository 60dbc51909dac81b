package preference_test

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/tunemesh/tunemesh/trainer/lm/preference"
)

var objectives = []string{preference.DPO, preference.ORPO, preference.KTO}

func examples(n int) []preference.Example {
	rng := rand.New(rand.NewPCG(3, 4))
	answer := func() preference.Answer {
		tokens := 1 + rng.IntN(9)
		p := -float64(tokens) * (0.05 + 3*rng.Float64())
		return preference.Answer{LogProb: p, Reference: p + 2*rng.NormFloat64(), Tokens: tokens}
	}
	var list []preference.Example
	for i := range n {
		list = append(list, preference.Example{Answer: answer(), Other: answer(), Bad: i%2 == 1})
	}
	return list
}

// The slopes are what the engines train with, so they must be the derivatives of the loss.
func TestTheSlopesAreTheDerivativesOfTheLoss(t *testing.T) {
	const h = 1e-5
	for _, objective := range objectives {
		list := examples(40)
		scores := preference.Scores(objective, 0.3, list)
		loss := func(i int) float64 { return preference.Scores(objective, 0.3, list)[i].Loss }
		for i, s := range scores {
			derivative := func(p *float64) float64 {
				before := *p
				*p = before + h
				up := loss(i)
				*p = before - h
				down := loss(i)
				*p = before
				return (up - down) / (2 * h)
			}
			if want := derivative(&list[i].Answer.LogProb); math.Abs(s.Slope-want) > 1e-7 {
				t.Errorf("%s: slope %g, want %g", objective, s.Slope, want)
			}
			if objective == preference.KTO { // the drift is a constant
				if s.OtherSlope != 0 {
					t.Errorf("kto: the answer to another prompt has the slope %g", s.OtherSlope)
				}
			} else if want := derivative(&list[i].Other.LogProb); math.Abs(s.OtherSlope-want) > 1e-7 {
				t.Errorf("%s: slope of the other answer %g, want %g", objective, s.OtherSlope, want)
			}
		}
	}
}

// A model that has not moved yet has no reward, and the losses of DPO and KTO are known then.
func TestTheLossBeforeTheFirstStep(t *testing.T) {
	same := preference.Answer{LogProb: -7, Reference: -7, Tokens: 3}
	list := []preference.Example{{Answer: same, Other: same}, {Answer: same, Other: same, Bad: true}}
	for objective, want := range map[string]float64{preference.DPO: math.Ln2, preference.KTO: 0.5} {
		for _, s := range preference.Scores(objective, 0.1, list) {
			if math.Abs(s.Loss-want) > 1e-12 || s.Reward != 0 {
				t.Errorf("%s: loss %g and reward %g, want %g and 0", objective, s.Loss, s.Reward, want)
			}
		}
	}
}

func TestExtremeProbabilitiesGiveFiniteScores(t *testing.T) {
	for _, p := range [][2]float64{{0, -1e5}, {-1e5, 0}, {-1e-12, -1e-12}, {-1e5, -1e5}} {
		list := []preference.Example{{Answer: preference.Answer{LogProb: p[0], Tokens: 1}, Other: preference.Answer{LogProb: p[1], Tokens: 1}}}
		for _, objective := range objectives {
			s := preference.Scores(objective, 1, list)[0]
			for _, v := range []float64{s.Loss, s.Slope, s.OtherSlope, s.Reward, s.OtherReward} {
				if math.IsNaN(v) || math.IsInf(v, 0) {
					t.Errorf("%s of %v: %+v", objective, p, s)
					break
				}
			}
		}
	}
}

func TestTheRewardsOfSingleJudgments(t *testing.T) {
	at := func(gain float64, bad bool) preference.Example {
		return preference.Example{Answer: preference.Answer{LogProb: gain}, Bad: bad}
	}
	list := []preference.Example{at(2, false), at(-4, true), at(1, true), at(4, false)}
	var tally preference.Tally
	tally.Add(preference.KTO, list, preference.Scores(preference.KTO, 0.5, list))
	if r := *tally.Rewards(); r != (preference.Rewards{Chosen: 1.5, Rejected: -0.75, Margin: 2.25, Accuracy: 0.75}) {
		t.Errorf("%+v", r)
	}
}
