package training

import (
	"fmt"
	"slices"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/data/sample"
	"github.com/tunemesh/tunemesh/trainer/lm/model"
	"github.com/tunemesh/tunemesh/trainer/lm/preference"
	"github.com/tunemesh/tunemesh/trainer/plan"
)

// crossEntropy is the objective that learns all answers.
const crossEntropy = "cross_entropy"

// chooseObjective chooses training.objective if the config leaves it open, and brings the samples
// into the form that the objective needs.
func (t *trainer) chooseObjective(contract.Input) error {
	o, first := &t.config.Training.Objective, &t.train[0]
	paired, judged := first.Rejected != nil, first.Judged != ""
	if *o == contract.Objectives[0] {
		why := ""
		switch {
		case paired:
			*o, why = preference.DPO, "each prompt has a chosen and a rejected answer"
		case judged:
			*o, why = preference.KTO, "each answer is marked as good or bad"
		default:
			*o = crossEntropy
			return nil
		}
		t.announce(plan.Setting{Field: "training.objective", Value: *o, Reason: why}, nil)
	}
	needs := ""
	switch *o {
	case crossEntropy:
		t.each(onlyGood)
		if len(t.train) == 0 {
			return t.unfit("there is no good answer to learn")
		}
	case preference.KTO:
		if paired {
			t.each(unpaired)
		}
		if !paired && !judged {
			needs = "answers that are marked as good or bad, or pairs of a chosen and a rejected answer"
		}
	default:
		if !paired {
			needs = "pairs of a chosen and a rejected answer"
		}
	}
	if needs != "" {
		return t.unfit(fmt.Sprintf("%s needs %s, but the data has none", *o, needs))
	}
	return nil
}

func (t *trainer) each(change func([]sample.Sample) []sample.Sample) {
	t.train, t.validation = change(t.train), change(t.validation)
}

func (t *trainer) unfit(message string) error {
	return &contract.Error{Class: contract.ClassConfig, Code: "OBJECTIVE_UNSUITABLE", Field: "training.objective", Message: message,
		Hint: "leave out training.objective, or set task to preference and look at the data with tunemesh dataset preview"}
}

// onlyGood removes the rejected and the bad answers.
func onlyGood(list []sample.Sample) []sample.Sample {
	for i := range list {
		list[i].Rejected = nil
	}
	return slices.DeleteFunc(list, func(s sample.Sample) bool { return s.Judged == sample.Bad })
}

// unpaired turns each pair into a good and a bad answer.
func unpaired(list []sample.Sample) []sample.Sample {
	out := make([]sample.Sample, 0, 2*len(list))
	for _, s := range list {
		bad := s
		bad.Target, bad.Tokens, bad.Loss = s.Rejected.Text, s.Rejected.Tokens, s.Rejected.Loss
		s.Judged, bad.Judged = sample.Good, sample.Bad
		s.Rejected, bad.Rejected = nil, nil
		out = append(out, s, bad)
	}
	return out
}

// prefers reports whether the objective compares answers.
func (t *trainer) prefers() bool { return t.config.Training.Objective != crossEntropy }

// lengths returns how many tokens each sample adds to a micro-batch.
func (t *trainer) lengths(list []sample.Sample) []int {
	out := make([]int, len(list))
	for i := range list {
		switch out[i] = len(list[i].Tokens); {
		case !t.prefers():
		case list[i].Rejected != nil:
			out[i] += len(list[i].Rejected.Tokens)
		default:
			_, other := t.answers(list, i)
			out[i] = max(out[i], len(other.Tokens))
		}
	}
	return out
}

// answers returns the two sequences that the objective looks at: with the chosen and the rejected
// answer, or, for KTO, with the answer and with that of the sample before, which does not belong to
// the prompt.
func (t *trainer) answers(list []sample.Sample, i int) (first, second model.Sequence) {
	s := &list[i]
	first = sequence(s.Tokens, s.Loss)
	if s.Rejected != nil {
		return first, sequence(s.Rejected.Tokens, s.Rejected.Loss)
	}
	before := &list[(i+len(list)-1)%len(list)]
	from, own := start(before), start(s)
	tokens := slices.Concat(s.Tokens[:own], before.Tokens[from:])
	tokens = tokens[:min(len(tokens), t.shape.MaxPositions)]
	var loss [][2]int
	for _, r := range before.Loss {
		loss = append(loss, [2]int{min(r[0]-from+own, len(tokens)), min(r[1]-from+own, len(tokens))})
	}
	return first, sequence(tokens, loss)
}

// start returns where the answer of a sample begins.
func start(s *sample.Sample) int {
	if len(s.Loss) == 0 {
		return len(s.Tokens)
	}
	return s.Loss[0][0]
}

// sequence returns tokens with the weight 1 in the given ranges.
func sequence(tokens []int32, loss [][2]int) model.Sequence {
	w := make([]float32, len(tokens))
	for _, r := range loss {
		for i := r[0]; i < r[1]; i++ {
			w[i] = 1
		}
	}
	return model.Sequence{Tokens: tokens, Weights: w}
}

// sequences returns the samples with these indexes as a batch.
func sequences(list []sample.Sample, indexes []int) (batch []model.Sequence) {
	for _, i := range indexes {
		batch = append(batch, sequence(list[i].Tokens, list[i].Loss))
	}
	return batch
}

// weighted returns a sequence whose targets have another weight.
func weighted(s model.Sequence, weight float64) model.Sequence {
	w := make([]float32, len(s.Weights))
	for i := range w {
		w[i] = s.Weights[i] * float32(weight)
	}
	return model.Sequence{Tokens: s.Tokens, Weights: w}
}
