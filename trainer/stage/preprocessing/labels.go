package preprocessing

import (
	"fmt"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/data/records"
	"github.com/tunemesh/tunemesh/trainer/data/table"
	"github.com/tunemesh/tunemesh/trainer/lm/template"
	"github.com/tunemesh/tunemesh/trainer/lm/tokenizer"
)

// labelTokens holds the number of tokens of each label of a classification, by class,
// including the end of the turn. Other tasks have no labels.
//
// The evaluation scores every label after every text. A text therefore fits into the model's
// context only if there is room for the longest label after it, even if its own is shorter.
type labelTokens []int

// countLabels applies the template to each label, as the evaluation does.
func countLabels(s *survey, p *prompter) (labelTokens, error) {
	if s.config.Task != "classification" {
		return nil, nil
	}
	out := make(labelTokens, len(s.names))
	for class, name := range s.names {
		segments, err := p.segments(&records.Record{Input: "x"}, name, nil)
		if err != nil {
			return nil, badExample(s.file, s.classes.All[class].FirstRow, fmt.Errorf("label %s: %w", table.Quoted(name), err))
		}
		mask, err := lossMask(p.model.encoder, segments)
		if err != nil {
			return nil, badExample(s.file, s.classes.All[class].FirstRow, fmt.Errorf("label %s: %w", table.Quoted(name), err))
		}
		for _, loss := range mask {
			if loss {
				out[class]++
			}
		}
	}
	return out, nil
}

func lossMask(t *tokenizer.Tokenizer, segments []template.Segment) (mask []bool, err error) {
	defer tokenizer.Recover(&err)
	_, mask = template.Tokens(t, segments)
	return mask, nil
}

// longest returns the class with the longest label, or -1 without labels.
func (l labelTokens) longest() int {
	longest := -1
	for class, n := range l {
		if longest < 0 || n > l[longest] {
			longest = class
		}
	}
	return longest
}

// max returns the number of tokens of the longest label.
func (l labelTokens) max() int {
	if class := l.longest(); class >= 0 {
		return l[class]
	}
	return 0
}

// labelFault returns an error if a label fits after no text, or after too few. Otherwise the
// evaluation would fail after the training.
func (w *writer) labelFault(s *survey) *contract.Error {
	longest, limit := w.labels.longest(), w.summary.TokenLimit
	if longest < 0 || limit == 0 {
		return nil
	}
	tokens, class := w.labels[longest], s.classes.All[longest]
	fault := &contract.Error{Class: contract.ClassBadInput, Code: "LABEL_TOO_LONG", Row: class.FirstRow, Column: w.summary.LabelColumn}
	rows := "1 row"
	if class.Rows > 1 {
		rows = fmt.Sprintf("%d rows", class.Rows)
	}
	label := fmt.Sprintf("the label %s (%s) takes %d tokens", table.Quoted(s.names[longest]), rows, tokens)
	// If no text fits, the label is the cause only if it is too long on its own.
	prompt, after := 0, ""
	if w.kept()+w.left[noRoom].count > 0 {
		prompt, after = w.shortest, fmt.Sprintf(" after the shortest prompt (%d tokens)", w.shortest)
	}
	switch {
	case prompt+tokens > limit:
		fault.Message = fmt.Sprintf("%s and does not fit into the limit of %d%s%s", label, limit, after, w.otherLabels(longest, limit-prompt))
		fault.Hint = "shorten the label, remove its rows, " + w.shorterInstruction(s) + w.longer(prompt+tokens)
	case float64(w.left[noRoom].count) > mostLost*float64(w.all()):
		fault.Message = fmt.Sprintf("%s, which leaves %d tokens of the model's context of %d for the prompt, but %d of %d samples need more: %s", label, w.context()-tokens, w.context(), w.left[noRoom].count, w.all(), w.left[noRoom].rows())
		fault.Hint = "shorten the label, remove its rows, shorten the texts, " + w.shorterInstruction(s) + w.longer(w.left[noRoom].most+tokens)
	default:
		return nil
	}
	return fault
}

// otherLabels tells how many labels other than one also take more than limit tokens.
func (w *writer) otherLabels(one, limit int) string {
	n := 0
	for class, tokens := range w.labels {
		if class != one && tokens > limit {
			n++
		}
	}
	if n == 0 {
		return ""
	}
	return fmt.Sprintf("; %d other labels are also too long", n)
}
