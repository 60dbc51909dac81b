// Package preference computes the losses of preference training from the log-probabilities of whole
// answers, and the derivatives of these losses.
//
// With the derivatives, an engine needs to know nothing about preferences. The gradient of such a loss
// is that of a cross-entropy in which each answer has a weight: a positive one makes the answer more
// likely, a negative one less likely.
package preference

import "math"

// Objectives.
const (
	// DPO is direct preference optimization (Rafailov et al. 2023, arXiv 2305.18290, equation 7).
	DPO = "dpo"
	// ORPO is odds ratio preference optimization (Hong et al. 2024, arXiv 2403.07691, equations 4 to
	// 7). It also learns the chosen answer and needs no reference.
	ORPO = "orpo"
	// KTO is Kahneman-Tversky optimization (Ethayarajh et al. 2024, arXiv 2402.01306, equations 7 and
	// 8), with the same weight for good and bad answers.
	KTO = "kto"
)

// Answer is an answer as models see it.
type Answer struct {
	LogProb   float64 // log-probability by the model in training, given the prompt, in nats
	Reference float64 // the same by the model before the training; ORPO does not use it
	Tokens    int     // only ORPO uses it
}

// Example is a row of the data.
type Example struct {
	Answer Answer // the chosen one; for KTO, the one that was judged
	Other  Answer // the rejected one; for KTO, the answer to another prompt
	Bad    bool   // for KTO: Answer was judged bad
}

// Score is what an objective says about an example.
type Score struct {
	Loss float64
	// Slope and OtherSlope are the derivatives of Loss by the log-probabilities of the two answers.
	Slope, OtherSlope float64
	// Reward and OtherReward tell how much likelier the training has made the answers: beta times the
	// difference to the reference. For ORPO, it is beta times the mean log-probability of a token.
	Reward, OtherReward float64
}

// Scores returns the score of each example. For KTO, the scores also depend on the other examples,
// which should be those of a whole step.
func Scores(objective string, beta float64, list []Example) []Score {
	out := make([]Score, len(list))
	shift := 0.0
	if objective == KTO {
		shift = drift(list)
	}
	for i, e := range list {
		switch objective {
		case ORPO:
			out[i] = orpo(beta, e)
		case KTO:
			out[i] = kto(beta, e, shift)
		default:
			out[i] = dpo(beta, e)
		}
	}
	return out
}

func (a Answer) gain() float64 { return a.LogProb - a.Reference }

func dpo(beta float64, e Example) Score {
	s := Score{Reward: beta * e.Answer.gain(), OtherReward: beta * e.Other.gain()}
	margin := s.Reward - s.OtherReward
	s.Loss = softplus(-margin)
	s.Slope = -beta * sigmoid(-margin)
	s.OtherSlope = -s.Slope
	return s
}

// certain is the highest mean log-probability that ORPO computes with. The odds of a certain answer
// would be infinite.
const certain = -1e-6

func orpo(beta float64, e Example) Score {
	n, m := float64(max(1, e.Answer.Tokens)), float64(max(1, e.Other.Tokens))
	chosen, rejected := min(e.Answer.LogProb/n, certain), min(e.Other.LogProb/m, certain)
	ratio := chosen - rejected - logNot(chosen) + logNot(rejected) // of the odds, as logarithm
	pull := beta * sigmoid(-ratio)
	return Score{
		Loss:       -chosen + beta*softplus(-ratio),
		Slope:      (-1 + pull/math.Expm1(chosen)) / n,
		OtherSlope: -pull / math.Expm1(rejected) / m,
		Reward:     beta * chosen, OtherReward: beta * rejected,
	}
}

// drift estimates how far the model has moved from the reference: the mean gain of answers that do not
// belong to their prompts. It is a constant for the derivative, and never negative.
func drift(list []Example) float64 {
	sum := 0.0
	for _, e := range list {
		sum += e.Other.gain()
	}
	return max(0, sum/float64(max(1, len(list))))
}

func kto(beta float64, e Example, shift float64) Score {
	sign := 1.0
	if e.Bad {
		sign = -1
	}
	value := sigmoid(sign * beta * (e.Answer.gain() - shift))
	return Score{Loss: 1 - value, Slope: -sign * beta * value * (1 - value),
		Reward: beta * e.Answer.gain(), OtherReward: beta * e.Other.gain()}
}

func sigmoid(x float64) float64 {
	if x < 0 {
		e := math.Exp(x)
		return e / (1 + e)
	}
	return 1 / (1 + math.Exp(-x))
}

// softplus returns log(1 + exp(x)).
func softplus(x float64) float64 { return max(x, 0) + math.Log1p(math.Exp(-math.Abs(x))) }

// logNot returns log(1 - exp(x)) for a negative x (Mächler 2012, "Accurately Computing
// log(1 - exp(-|a|))").
func logNot(x float64) float64 {
	if x > -math.Ln2 {
		return math.Log(-math.Expm1(x))
	}
	return math.Log1p(-math.Exp(x))
}
