package evaluation

import (
	"fmt"
	"strings"

	"github.com/tunemesh/tunemesh/internal/human"
)

// collapsed describes how a model has collapsed: "it gives an empty answer to all 64 test samples".
// It returns "" if the model has not. It quotes only labels, like baseline.text.
//
// A collapsed model gives one answer to everything, repeats the prompt, or repeats itself. The
// samples for which that would be right do not count.
func (m *inputs) collapsed(of measured) string {
	var wanted, given, prompts []string
	if m.labels != nil {
		for i, label := range of.predicted {
			wanted, given = append(wanted, m.summary.Labels[m.truth[i]]), append(given, m.summary.Labels[label])
		}
		return sameAnswer(wanted, given, true)
	}
	for i := range m.samples {
		if answer, ok := of.answers[i]; ok {
			s := &m.samples[i]
			wanted, given = append(wanted, m.want(s)), append(given, answer)
			prompts = append(prompts, m.tok.Decode(s.Tokens[:s.PromptTokens], true))
		}
	}
	if text := sameAnswer(wanted, given, false); text != "" {
		return text
	}
	if n, ok := mostly(wanted, given, func(i int, answer string) bool { return copies(answer, prompts[i]) }); ok {
		return fmt.Sprintf("it repeats the prompt instead of answering, for %s", allOf(n, len(given)))
	}
	if n, ok := mostly(wanted, given, func(_ int, answer string) bool { return loops(answer) }); ok {
		return fmt.Sprintf("it repeats the same words or signs over and over, for %s", allOf(n, len(given)))
	}
	return ""
}

// sameAnswer describes a model that gives the same answer to nearly all samples.
func sameAnswer(wanted, given []string, labels bool) string {
	count, top := map[string]int{}, ""
	for _, answer := range given {
		if count[answer]++; count[answer] > count[top] {
			top = answer
		}
	}
	if _, ok := mostly(wanted, given, func(_ int, answer string) bool { return answer == top }); !ok {
		return ""
	}
	all := allOf(count[top], len(given))
	switch {
	case labels:
		return fmt.Sprintf("it predicts %s for %s", quoted(top), all)
	case top == "":
		return "it gives an empty answer to " + all
	}
	return "it gives the same answer to " + all
}

// mostly reports whether nearly all answers have a fault, and how many. Nearly all means that the
// answers without it are at most a tenth of those that should not have it. With fewer than 5 of
// those, nothing is proved.
func mostly(wanted, given []string, fault func(i int, answer string) bool) (faults int, ok bool) {
	should := 0
	for i := range given {
		if fault(i, given[i]) {
			faults++
		}
		if !fault(i, wanted[i]) {
			should++
		}
	}
	return faults, should >= 5 && 10*(len(given)-faults) <= should
}

// copies reports whether an answer begins with words of the prompt. It can go on after them.
func copies(answer, prompt string) bool {
	words := strings.Fields(Normalize(answer))
	words = words[:min(len(words), 10)]
	return len(words) >= 3 && strings.Contains(" "+Normalize(prompt)+" ", " "+strings.Join(words, " ")+" ")
}

// loops reports whether a text consists of a few words that are repeated, or only of signs.
func loops(text string) bool {
	words := UnicodeWords(text)
	if len(words) == 0 {
		return len(text) >= 12
	}
	distinct := map[string]bool{}
	for _, w := range words {
		distinct[w] = true
	}
	return len(words) >= 12 && 4*len(distinct) <= len(words)
}

func allOf(n, total int) string {
	if n == total {
		return "all " + human.Plural(total, "test sample")
	}
	return fmt.Sprintf("%s of %s", human.Count(n), human.Plural(total, "test sample"))
}
