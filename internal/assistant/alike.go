package assistant

import (
	"math"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/trainer/data/alike"
)

// pair says that a row is nearly the same as an earlier one.
type pair struct {
	row, of int
	alike   float64
}

// nearDuplicates finds texts that are nearly the same as an earlier one. Exact duplicates are left out,
// because a job drops them anyway.
func nearDuplicates(texts []string) (out []pair) {
	var earlier alike.Index
	for i, text := range texts {
		t := alike.Of(text)
		of, share := earlier.Nearest(t, func(k int) bool { return strings.TrimSpace(text) != strings.TrimSpace(texts[k]) })
		if share > 0 {
			out = append(out, pair{i, of, share})
		}
		earlier.Add(t)
	}
	return out
}

// doubt says that a row probably has the wrong label.
type doubt struct {
	row    int
	better string
	sure   float64
}

const (
	folds     = 5
	certain   = 0.9 // a label is doubted if another one is at least this probable
	leastRows = 40
)

// doubtfulLabels finds labels with which a classifier disagrees that has not seen the row: it is trained
// on the other four fifths (naive Bayes on words, with tempered probabilities).
func doubtfulLabels(texts, labels []string) (out []doubt) {
	if len(texts) < leastRows {
		return nil
	}
	eachGuess(texts, labels, func(i int, best string, p float64, m *bayes) {
		if p >= certain && !strings.EqualFold(best, labels[i]) && m.rows[labels[i]] >= 3 {
			out = append(out, doubt{i, best, min(p, 0.99)})
		}
	})
	slices.SortFunc(out, func(a, b doubt) int { return a.row - b.row })
	return out
}

// learnable returns how much more of the labels the texts tell than always answering the most frequent one.
func learnable(texts, labels []string) float64 {
	right, all, count, most := 0.0, 0.0, map[string]float64{}, 0.0
	eachGuess(texts, labels, func(i int, best string, _ float64, _ *bayes) {
		all++
		if best == labels[i] {
			right++
		}
		count[labels[i]]++
		most = max(most, count[labels[i]])
	})
	return (right - most) / max(all, 1)
}

// eachGuess calls see with the label that a classifier gives each text. It was trained on four fifths of
// the rows, and not on this one.
func eachGuess(texts, labels []string, see func(row int, best string, p float64, m *bayes)) {
	for fold := range folds {
		m := bayes{words: map[string]map[string]float64{}, total: map[string]float64{}, rows: map[string]float64{}}
		for i, text := range texts {
			if i%folds != fold && labels[i] != "" {
				m.learn(alike.Words(text), labels[i])
			}
		}
		for i, text := range texts {
			if i%folds == fold && labels[i] != "" && text != "" {
				best, p := m.label(alike.Words(text))
				see(i, best, p, &m)
			}
		}
	}
}

// bayes is a naive Bayes classifier.
type bayes struct {
	words map[string]map[string]float64 // counts by label
	total map[string]float64            // words of a label
	rows  map[string]float64
	n     float64
}

func (m *bayes) learn(text []string, label string) {
	if m.words[label] == nil {
		m.words[label] = map[string]float64{}
	}
	for _, w := range text {
		m.words[label][w]++
		m.total[label]++
	}
	m.rows[label]++
	m.n++
}

// label returns the most probable label. Words depend on each other, so the probabilities are tempered
// by the length of the text.
func (m *bayes) label(text []string) (best string, p float64) {
	const unseen, vocabulary = 0.1, 5000
	names := sortedKeys(m.rows)
	scores := make([]float64, len(names))
	for i, label := range names {
		for _, w := range text {
			scores[i] += math.Log((m.words[label][w] + unseen) / (m.total[label] + unseen*vocabulary))
		}
		scores[i] = scores[i]/math.Sqrt(float64(max(len(text), 1))) + math.Log(m.rows[label]/m.n)
	}
	if len(scores) == 0 {
		return "", 0
	}
	top := slices.Max(scores)
	sum := 0.0
	for _, s := range scores {
		sum += math.Exp(s - top)
	}
	return names[slices.Index(scores, top)], 1 / sum
}
