package preprocessing

import (
	"fmt"
	"slices"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/internal/human"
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
		mask, err := p.lossMask(name)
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

// lossMask returns which tokens of a sample with this label count in the loss.
func (p *prompter) lossMask(label string) (mask []bool, err error) {
	defer tokenizer.Recover(&err)
	segments, err := p.segments(&records.Record{Input: "x"}, label, nil)
	if err == nil {
		_, mask = template.Tokens(p.model.encoder, segments)
	}
	return mask, err
}

// longest returns the class with the longest label, or -1 without labels.
func (l labelTokens) longest() int { return slices.Index(l, l.max()) }

// max returns the number of tokens of the longest label.
func (l labelTokens) max() int {
	if len(l) == 0 {
		return 0
	}
	return slices.Max(l)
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
	label := fmt.Sprintf("the label %s (%s) takes %d tokens", table.Quoted(s.names[longest]), human.Plural(class.Rows, "row"), tokens)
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
		fault.Message = fmt.Sprintf("%s, which leaves %d tokens of the model's context of %d for the prompt, but %d of %d samples need more: %s",
			label, w.context()-tokens, w.context(), w.left[noRoom].count, w.all(), w.left[noRoom].rows())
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
