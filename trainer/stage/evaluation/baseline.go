package evaluation

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/internal/human"
)

// baseline is the best result that is possible without a model: one answer for all samples, or a
// copy of the input. A tuned model that is not better has learned nothing useful. The answer is
// chosen from the test set itself, which favors the baseline slightly.
type baseline struct {
	// text says what it does: always answering "billing". It quotes only labels, because the
	// verdict and the model card are shared with others.
	text      string
	predicted []int         // classification: labels
	answered  *answerScores // tasks that are scored by answers
	nats      []float64     // plain texts: loss of each sample
}

// baseline returns the baseline for the task. answered lists the samples that the models answer.
func (m *inputs) baseline(answered []int) baseline {
	switch {
	case m.labels != nil:
		return m.majority()
	case len(answered) > 0:
		return m.bestAnswer(answered)
	}
	return m.frequencies()
}

// majority always predicts the most frequent label.
func (m *inputs) majority() baseline {
	label, _ := m.topLabel()
	b := baseline{text: "always answering " + quoted(m.summary.Labels[label]), predicted: make([]int, len(m.truth))}
	for i := range b.predicted {
		b.predicted[i] = label
	}
	return b
}

// topLabel returns the most frequent label of the samples and its share.
func (m *inputs) topLabel() (label int, share float64) {
	count := make([]int, len(m.labels))
	for _, l := range m.truth {
		if count[l]++; count[l] > count[label] {
			label = l
		}
	}
	return label, ratio(count[label], len(m.truth))
}

// bestAnswer gives the same answer to every sample, or copies the input up to the usual length of
// an answer, whichever has the higher ROUGE-L.
func (m *inputs) bestAnswer(answered []int) baseline {
	first, second := m.typical(answered)
	length := 0
	for _, i := range answered {
		length += len([]rune(m.want(&m.samples[i])))
	}
	length /= len(answered)
	constants, copies := map[int]string{}, map[int]string{}
	for _, i := range answered {
		answer := first
		if i == first { // its own answer would be a perfect one
			answer = second
		}
		constants[i] = m.want(&m.samples[answer])
		input := []rune(m.samples[i].Input)
		copies[i] = string(input[:min(len(input), length)])
	}
	a, b := m.compare(constants), m.compare(copies)
	if b.generation().RougeL > a.generation().RougeL {
		return baseline{text: "copying the beginning of the input", answered: b}
	}
	return baseline{text: "always giving the same answer", answered: a}
}

// typical returns the two samples whose expected answers are most like those of the others. It looks
// only at the first 64 samples and 100 words, because the time grows with the squares of both.
func (m *inputs) typical(answered []int) (first, second int) {
	const samples, length = 64, 100
	answered = answered[:min(len(answered), samples)]
	words := make([][]string, len(answered))
	for i, sample := range answered {
		words[i] = UnicodeWords(m.want(&m.samples[sample]))
		words[i] = words[i][:min(len(words[i]), length)]
	}
	likeness := map[int]float64{}
	for i, a := range words {
		for j, b := range words {
			if i != j {
				likeness[answered[i]] += ratio(2*len(common(a, b)), len(a)+len(b))
			}
		}
	}
	order := slices.Clone(answered)
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(likeness[b], likeness[a]) })
	return order[0], order[min(1, len(order)-1)]
}

// frequencies guesses each token by how often it occurs, whatever comes before it.
func (m *inputs) frequencies() baseline {
	count, total := map[int32]int{}, 0
	each := func(i int, do func(id int32)) {
		for _, r := range m.samples[i].Loss {
			for _, id := range m.samples[i].Tokens[max(r[0], 1):max(r[1], 1)] { // nothing predicts the first token
				do(id)
			}
		}
	}
	for i := range m.samples {
		each(i, func(id int32) { count[id]++; total++ })
	}
	b := baseline{text: "guessing every token by its frequency", nats: make([]float64, len(m.samples))}
	for i := range m.samples {
		each(i, func(id int32) { b.nats[i] -= math.Log(ratio(count[id], total)) })
	}
	return b
}

// quoted returns the beginning of a label on one line, in quotes.
func quoted(text string) string {
	return `"` + human.Clip(strings.Join(strings.Fields(text), " "), 60) + `"`
}
