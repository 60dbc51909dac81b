package preprocessing

import (
	"fmt"
	"strings"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/internal/human"
	"github.com/tunemesh/tunemesh/trainer/data/sample"
	"github.com/tunemesh/tunemesh/trainer/data/table"
	"github.com/tunemesh/tunemesh/trainer/lm/template"
)

// mostLost is the largest fraction of samples that can be left out because they have no token to
// train on.
const mostLost = 0.1

// Codes that are used for warnings and, if too many rows are affected, for errors.
const (
	codeEmptySplit     = "EMPTY_SPLIT" // an error for the training split
	codeNothingToLearn = "NOTHING_TO_LEARN"
	codeCutOff         = "ANSWERS_CUT_OFF"
)

// judge logs which samples were left out and returns an error if the rest is not usable.
func (w *writer) judge(s *survey, emit *contract.Emitter) error {
	sum, fault := &w.summary, w.refusal(s)
	if l := &w.left[tooLong]; l.count > 0 && (fault == nil || fault.Code != codeCutOff) {
		emit.Warn("SAMPLES_TOO_LONG", fmt.Sprintf("%s longer than %d tokens: %s",
			human.Many(l.count, "sample is left out because it is", "samples are left out because they are"),
			sum.TokenLimit, l.rows()), map[string]any{"count": l.count, "hint": "shorten the texts, " + w.longer(l.most)})
	}
	if l := &w.left[noRoom]; l.count > 0 && fault == nil {
		emit.Warn("NO_ROOM_FOR_LABEL", fmt.Sprintf("%s because the model's context of %d tokens has no room for the longest label (%s, %d tokens): %s",
			human.Many(l.count, "sample is left out", "samples are left out"), w.context(),
			table.Quoted(s.names[w.labels.longest()]), w.labels.max(), l.rows()),
			map[string]any{"count": l.count, "hint": "shorten the label or the texts, " + w.longer(l.most+w.labels.max())})
	}
	if l := &w.left[noLoss]; l.count > 0 {
		emit.Warn(codeNothingToLearn, fmt.Sprintf("%s no token to train on: %s",
			human.Many(l.count, "sample is left out because it has", "samples are left out because they have"),
			l.rows()), map[string]any{"count": l.count})
	}
	w.notes.announce(emit)
	if m := w.prompt.model.template; m != nil && !m.Ends() {
		emit.Warn("TEMPLATE_WITHOUT_END", "the model's chat template writes no end token after an answer, so the tuned model will not learn to stop",
			map[string]any{"hint": "set template in the job's config to one of " + strings.Join(template.Names(), ", ")})
	}
	if fault != nil {
		fault.File = s.file
		return fault
	}
	// With few rows these splits can be empty. Training then has no validation loss, and
	// the evaluation uses training samples and says so.
	if sum.Validation == 0 {
		emit.Warn(codeEmptySplit, "the validation set is empty, so there will be no validation loss: "+w.losses(),
			map[string]any{"split": "validation", "hint": "add data, or raise preprocessing.validation_fraction"})
	}
	if sum.Test == 0 {
		emit.Warn(codeEmptySplit, "the test set is empty, so the evaluation will use training samples: "+w.losses(),
			map[string]any{"split": "test", "hint": "add data, or raise preprocessing.test_fraction"})
	}
	var gone []string
	for class, name := range s.names {
		if s.config.Task == "classification" && w.byClass[class] == 0 {
			gone = append(gone, table.Quoted(name))
		}
	}
	if len(gone) > 0 {
		emit.Warn("CLASS_WITHOUT_SAMPLES", "the training set has no samples of these classes: "+table.List(gone), nil)
	}
	emit.Info(fmt.Sprintf("%d training, %d validation and %d test samples; %d tokens in total, %d in the longest sample",
		sum.Train, sum.Validation, sum.Test, sum.TotalTokens, sum.MaxTokens),
		map[string]any{"dropped": sum.Dropped, "redacted": sum.Redacted, "template": sum.Template})
	return nil
}

// refusal returns the reason why the samples are not usable, or nil. It checks the most
// specific causes first, because they can also lead to an empty split.
func (w *writer) refusal(s *survey) *contract.Error {
	if fault := w.labelFault(s); fault != nil {
		return fault
	}
	sum, long, none := &w.summary, &w.left[tooLong], &w.left[noLoss]
	fault := &contract.Error{Class: contract.ClassBadInput}
	switch {
	case none.count > 0 && float64(none.count) > mostLost*float64(w.all()):
		fault.Code, fault.Row = codeNothingToLearn, none.first[0].row
		fault.Message = fmt.Sprintf("%d of %d samples have no token to train on: %s", none.count, w.all(), none.rows())
		fault.Hint = "set label_column to the column with the answers, end each chat with a message of the assistant, or choose another template"
	case sum.Train == 0:
		fault.Code, fault.Message = codeEmptySplit, "the training set is empty: "+w.losses()
		fault.Hint = "add data, or lower preprocessing.test_fraction and preprocessing.validation_fraction"
		if long.count > 0 {
			fault.Row, fault.Field = long.first[0].row, "preprocessing.max_length"
			fault.Hint = "shorten the texts, " + w.shorterInstruction(s) + w.longer(long.least)
		}
	// A model trained on the rest would only have seen short samples.
	case float64(long.count) > s.config.Preprocessing.MaxTooLongFraction*float64(w.all()):
		fault.Code, fault.Row, fault.Field = codeCutOff, long.first[0].row, "preprocessing.max_length"
		fault.Message = fmt.Sprintf("%d of %d samples are longer than %d tokens, so their answers would be cut off: %s",
			long.count, w.all(), sum.TokenLimit, long.rows())
		fault.Hint = "shorten the texts, " + w.shorterInstruction(s) + w.longer(long.most) +
			"; to train without them, raise preprocessing.max_too_long_fraction"
	default:
		return nil
	}
	return fault
}

// kept returns the number of samples in the splits.
func (w *writer) kept() int64 { return w.summary.Train + w.summary.Validation + w.summary.Test }

// all returns the number of samples including those left out.
func (w *writer) all() int64 {
	n := w.kept()
	for _, l := range w.left {
		n += l.count
	}
	return n
}

// context returns the length of the model's context in tokens; 0 means unknown.
func (w *writer) context() int { return w.prompt.model.context }

// losses lists the reasons why rows are in no split.
func (w *writer) losses() string {
	d, parts := w.summary.Dropped, []string{}
	for _, p := range []struct {
		count     int64
		one, more string
	}{
		{d[sample.DroppedMissing], "lacks a value", "lack a value"}, {d[sample.DroppedDuplicate], "is a duplicate", "are duplicates"},
		{w.left[tooLong].count, fmt.Sprintf("is longer than %d tokens", w.summary.TokenLimit),
			fmt.Sprintf("are longer than %d tokens", w.summary.TokenLimit)},
		{w.left[noRoom].count, "leaves no room for the longest label", "leave no room for the longest label"},
		{w.left[noLoss].count, "has no token to train on", "have no token to train on"},
	} {
		if p.count > 0 {
			parts = append(parts, human.Many(p.count, p.one, p.more))
		}
	}
	if len(parts) == 0 {
		return "the file has only " + human.Plural(w.summary.Rows, "row")
	}
	return "of " + human.Plural(w.summary.Rows, "row") + ", " + strings.Join(parts, ", ")
}

func (l *leftOut) rows() string {
	out := make([]string, len(l.first))
	for i, d := range l.first {
		out[i] = fmt.Sprintf("row %d (%d tokens)", d.row, d.tokens)
	}
	return strings.Join(out, ", ")
}

// shorterInstruction returns the advice to set a shorter instruction, if the default one,
// which lists all labels, takes half of the token limit or more.
func (w *writer) shorterInstruction(s *survey) string {
	if s.config.Instruction != "" || len(w.labels) == 0 {
		return ""
	}
	n := len(w.prompt.model.encoder.Encode(w.prompt.effective(), false))
	if 2*n < w.summary.TokenLimit {
		return ""
	}
	return fmt.Sprintf("set a shorter instruction (the default one lists all labels and takes %d tokens), ", n)
}

// longer returns the advice on how to raise the limit to need tokens.
func (w *writer) longer(need int) string {
	switch {
	case w.context() == 0 || need <= w.context():
		return fmt.Sprintf("or raise preprocessing.max_length to %d", need)
	case w.summary.TokenLimit < w.context():
		return fmt.Sprintf("raise preprocessing.max_length up to the model's context of %d tokens, or choose a model with a longer context", w.context())
	}
	return fmt.Sprintf("or choose a model with a context of at least %d tokens (this one has %d)", need, w.context())
}
