package evaluation

import (
	"fmt"
	"strings"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/data/sample"
)

// dropTooLong leaves out the samples for which the longest label does not fit into the model's
// context after the prompt, because not all labels could be compared there. Preprocessing uses
// the same rule, so this only affects samples made by another stage.
func (m *inputs) dropTooLong(emit *contract.Emitter) error {
	longest := 0
	for i, l := range m.labels {
		if len(l) > len(m.labels[longest]) {
			longest = i
		}
	}
	label, tokens, all := m.summary.Labels[longest], len(m.labels[longest]), len(m.samples)
	const named = 5
	var rows []string
	first := int64(0)
	samples, truth := []sample.Sample{}, []int{}
	for i, s := range m.samples {
		if s.PromptTokens+tokens <= m.shape.MaxPositions {
			samples, truth = append(samples, s), append(truth, m.truth[i])
			continue
		}
		if m.leftOut++; m.leftOut == 1 {
			first = s.Row
		}
		if len(rows) < named {
			rows = append(rows, fmt.Sprintf("row %d (prompt of %d tokens)", s.Row, s.PromptTokens))
		}
	}
	m.samples, m.truth = samples, truth
	if m.leftOut == 0 {
		return nil
	}
	what := fmt.Sprintf("the longest label (%.40q, %d tokens) does not fit into the model's context of %d tokens after %d of %d samples: %s",
		label, tokens, m.shape.MaxPositions, m.leftOut, all, strings.Join(rows, ", "))
	const hint = "shorten the label or the texts, or choose a model with a longer context"
	if len(m.samples) == 0 {
		return &contract.Error{Class: contract.ClassBadInput, Code: "LABEL_TOO_LONG", File: m.split, Row: first, Message: what, Hint: hint}
	}
	emit.Warn("NO_ROOM_FOR_LABEL", what+"; these samples are left out", map[string]any{"count": m.leftOut, "hint": hint})
	return nil
}
