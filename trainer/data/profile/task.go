package profile

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/data/table"
)

// labelNames are column names that always mean labels.
var labelNames = []string{"label", "labels", "category", "class", "sentiment", "intent", "topic", "emotion"}

// findTask returns the task that fits the columns, with the reason. It first looks for
// columns whose names leave no doubt, then at their values.
func (f finder) findTask() (task, why string, err error) {
	if why, ok := f.preferenceTask(); ok {
		return Preference, why, nil
	}
	if i := f.conversation(); i >= 0 {
		return "chat", fmt.Sprintf("the column %q has lists of messages", f.names[i]), nil
	}
	if in, out := f.pair([]string{"instruction"}, []string{"output", "response", "answer", "completion"}); out != nil {
		return "chat", columnPair(in, out), nil
	}
	label := f.target(labelNames...)
	if label != nil && (label.json || !f.hasText(label)) {
		label = nil
	}
	for _, task := range []string{"qa", "completion", "summarization", "chat"} {
		in, out := f.pair(columnNames.Get(task+" input certain"), columnNames.Get(task+" target certain"))
		switch {
		case out == nil || task == "summarization" && label != nil:
			continue
		case task == "chat" && out.json:
			return "extraction", objects(out), nil
		case looksLikeLabels(out) && label == nil && f.first("context", "passage") == nil:
			return "classification", repeats(out), nil
		}
		if task == "qa" && f.first(systemNames...) != nil {
			task = "chat"
		}
		return task, columnPair(in, out), nil
	}
	if label != nil {
		return "classification", repeats(label), nil
	}
	_, structured := taskHints("extraction")
	if out := f.target(slices.Concat(structured.strong, structured.weak)...); out != nil && out.json && f.hasText(out) {
		return "extraction", objects(out), nil
	}
	return f.taskOfValues()
}

// taskOfValues returns the task for columns whose names tell nothing.
func (f finder) taskOfValues() (task, why string, err error) {
	var texts []*Column
	for i := range f.columns {
		col := &f.columns[i]
		if f.label >= 0 && i != f.label || i == f.text || Metadata(col.Name) {
			continue
		}
		if looksLikeLabels(col) && f.hasText(col) {
			return "classification", repeats(col), nil
		}
		if isText(col) && !slices.Contains([]string{"title", "headline", "subject"}, plainName(col.Name)) {
			texts = append(texts, col)
		}
	}
	switch {
	case f.text >= 0 && f.label < 0 && len(texts) == 0:
		return "completion", fmt.Sprintf("%q is the only column with long text", f.names[f.text]), nil
	case f.text < 0 && f.label < 0 && f.numbers() != nil:
		c := f.numbers()
		return "", "", &contract.Error{
			Class: contract.ClassBadInput, Code: "NUMBERS_TO_PREDICT", File: f.file, Row: 1, Column: c.Name,
			Message: "the column has too many different numbers to be labels, and a language model does not learn to estimate numbers",
			Hint:    fmt.Sprintf("turn them into a few classes; with pandas: df[%q] = df[%q].round().astype(int)", c.Name, c.Name),
		}
	case f.text < 0 && len(texts) == 1:
		return "completion", fmt.Sprintf("%q is the only column with long text", texts[0].Name), nil
	}
	if c := f.first("text", "content"); c != nil && f.text < 0 && f.label < 0 && c.Sentences {
		return "completion", fmt.Sprintf("%q has texts, and no column has labels or answers", c.Name), nil
	}
	if !slices.ContainsFunc(f.columns, func(c Column) bool { return !c.Numeric && c.Filled > 0 }) {
		return "", "", &contract.Error{
			Class: contract.ClassBadInput, Code: "NO_TEXT", File: f.file, Row: 1,
			Message: "the file has only numbers, but a language model learns from text",
			Hint:    "add a column with text, or use a program for tables of numbers, such as scikit-learn",
		}
	}
	e := &contract.Error{
		Class: contract.ClassBadInput, Code: "TASK_NOT_FOUND", File: f.file, Row: 1, Field: "task",
		Message: "cannot tell the task from the columns: " + table.List(f.names),
		Hint:    "set the task (" + strings.Join(contract.Tasks, ", ") + "), and text_column and label_column if necessary",
	}
	if hint := f.convert(); hint != "" {
		e.Hint = hint
	}
	return "", "", e
}

// numbers returns a column with scores next to texts that have no name of their own, or nil.
func (f finder) numbers() *Column {
	if c := f.first("score", "rating", "stars", "grade", "label", "target"); c != nil &&
		c.Numeric && !looksLikeLabels(c) && f.first("text", "content") == nil {
		return c
	}
	return nil
}

// convert returns how to convert well-known files whose rows are too nested, or "".
func (f finder) convert() string {
	if f.first("mapping") != nil && f.first("createtime") != nil {
		return `this is an export of ChatGPT; write its conversations alone: jq -c '.[] | {messages: [.mapping[].message | select(.author.role == "user" or .author.role == "assistant") | {role: .author.role, content: ([.content.parts[]? | strings] | join("\n"))} | select(.content != "")]} | select(.messages != [])' FILE > NEW.jsonl`
	}
	if len(f.columns) == 1 && f.columns[0].Nested {
		return fmt.Sprintf("write the objects in this column as rows: jq -c '.[%q]' FILE > NEW.jsonl; then set the task, text_column and label_column", f.names[0])
	}
	return ""
}

// pair returns an input and a target column with one of the names, or nil.
func (f finder) pair(inputs, targets []string) (in, out *Column) {
	in, out = f.first(inputs...), f.target(targets...)
	if f.text >= 0 {
		in = &f.columns[f.text]
	}
	if in == nil || out == nil || in == out {
		return nil, nil
	}
	return in, out
}

// target returns the label_column of the config if it has one of the names. Without a
// label_column, it returns the first column that has.
func (f finder) target(names ...string) *Column {
	out := f.first(names...)
	if f.label >= 0 {
		if !slices.Contains(names, plainName(f.names[f.label])) {
			return nil
		}
		return &f.columns[f.label]
	}
	return out
}

// first returns the column with the first of the names that exists.
func (f finder) first(names ...string) *Column {
	for _, name := range names {
		for i := range f.columns {
			if c := &f.columns[i]; plainName(c.Name) == name && c.Filled > 0 && i != f.text {
				return c
			}
		}
	}
	return nil
}

func plainName(name string) string { return strings.Join(nameWords(name), "") }

// hasText reports whether a column other than one has text.
func (f finder) hasText(one *Column) bool {
	for i := range f.columns {
		if c := &f.columns[i]; c != one && isText(c) {
			return true
		}
	}
	return false
}

func isText(c *Column) bool { return !c.Nested && !c.Numeric && c.Filled > 0 }

// Metadata reports whether a column's name says that it is neither text nor label.
func Metadata(name string) bool {
	_, label := taskHints("classification")
	return textNames.score(name) < 0 && label.score(name) < 0
}

// looksLikeLabels reports whether a column has few short values that repeat.
func looksLikeLabels(c *Column) bool {
	return !c.Nested && !c.MoreValues && c.Distinct >= 2 && c.MeanBytes <= 60 && c.Filled >= 3*int64(c.Distinct)
}

func columnPair(in, out *Column) string {
	return fmt.Sprintf("there are columns %q and %q", in.Name, out.Name)
}

func objects(c *Column) string { return fmt.Sprintf("%q has JSON values", c.Name) }

func repeats(c *Column) string {
	more := ""
	if c.MoreValues {
		more = "more than "
	}
	return fmt.Sprintf("%q has %s%d different values in %d rows", c.Name, more, c.Distinct, c.Filled)
}
