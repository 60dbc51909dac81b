package profile

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/data/table"
)

// A column is chosen if its score is at least enough and exceeds the next one by lead.
const (
	enough = 0.35
	lead   = 0.1
)

// systemNames are names of columns with the system message of a chat.
var systemNames = []string{"system", "systemprompt", "systemmessage"}

// finder finds the task and its columns.
type finder struct {
	file    string
	columns []Column
	names   []string
	// text and label are the columns named in the config, or -1.
	text, label int
}

func newFinder(c contract.Config, file string, columns []Column) (finder, error) {
	f := finder{file: file, columns: columns, text: -1, label: -1}
	for _, col := range columns {
		f.names = append(f.names, col.Name)
	}
	for _, named := range []struct {
		index       *int
		name, field string
	}{{&f.text, c.TextColumn, "text_column"}, {&f.label, c.LabelColumn, "label_column"}} {
		if named.name == "" {
			continue
		}
		i, err := table.ColumnIndex(f.names, named.name, named.field, file)
		if err != nil {
			return f, err
		}
		*named.index = i
	}
	if f.text >= 0 && f.text == f.label {
		return f, &contract.Error{Class: contract.ClassConfig, Code: "SAME_COLUMN", Message: "text_column and label_column name the same column",
			Column: f.names[f.text], Field: "label_column", Hint: "the columns are: " + table.List(f.names)}
	}
	return f, nil
}

// findRoles chooses the columns for the task: the ones named in the config, otherwise by
// name and content. It returns an error if two columns fit about equally well.
func (f finder) findRoles(task string) (roles Roles, err error) {
	if task == Preference {
		return f.preferenceRoles()
	}
	if task == "chat" {
		roles.System = f.extra(systemNames...)
		roles.Tools = f.extra("tools", "functions")
		if i := f.conversation(); i >= 0 {
			roles.Messages = Role{f.names[i], 1, "has lists of messages"}
			roles.Target = f.answerTo(i)
			return roles, nil
		}
		roles.History = f.extra("history")
	}
	if roles.Input, err = f.given(f.text, task, false); err != nil {
		return roles, err
	}
	if roles.Target, err = f.given(f.label, task, task == "extraction"); err != nil {
		return roles, err
	}
	if task == "classification" || task == "qa" {
		if err := f.refuseChoices(); err != nil {
			return roles, err
		}
	}
	if task == "classification" {
		if err := f.refusePair(); err != nil {
			return roles, err
		}
	}
	input, target := taskHints(task)
	// Find the target first, which leaves fewer candidates for the input. The task
	// completion needs no input: it can train on plain text.
	if roles.Target.Column == "" {
		roles.Target, err = f.find("label_column", "target", task, target, targetContent(task), roles.Input.Column)
		if err != nil && task == "completion" && roles.Input.Column != "" && contract.AsError(err).Code == "COLUMN_NOT_FOUND" {
			// There is no column with completions: train on the whole texts of text_column.
			whole := roles.Input
			whole.Why += " as text_column; no column holds completions, so the model trains on the whole text"
			return Roles{Target: whole}, nil
		}
		if err != nil {
			return roles, err
		}
	}
	if roles.Input.Column == "" {
		roles.Input, err = f.find("text_column", "input", task, input, textContent, roles.Target.Column)
		if err != nil && task == "completion" && contract.AsError(err).Code == "COLUMN_NOT_FOUND" {
			return roles, nil
		}
		if err != nil {
			return roles, err
		}
	}
	roles.Context = f.findContext(task, roles)
	return roles, nil
}

// given returns the role of a column named in the config.
func (f finder) given(i int, task string, nested bool) (Role, error) {
	if i < 0 {
		return Role{}, nil
	}
	if f.columns[i].Nested && !nested {
		return Role{}, f.nested(i, task)
	}
	return Role{f.names[i], 1, "named in the config"}, nil
}

// nested returns the error for a column with objects or lists that should have text. Its hint
// names the task that can read the column.
func (f finder) nested(i int, task string) error {
	col := f.columns[i]
	e := &contract.Error{
		Class: contract.ClassBadInput, Code: "NESTED_VALUE", File: f.file, Column: col.Name,
		Message: "the column has objects or lists, but the task " + task + " needs text",
		Hint:    fmt.Sprintf("convert it to text: jq -c '.[%q] |= tostring' FILE > NEW.jsonl", col.Name),
	}
	switch {
	case col.chat:
		e.Hint = "the column has conversations: set the task to chat"
	case len(col.Examples) > 0 && strings.HasPrefix(strings.ReplaceAll(col.Examples[0], " ", ""), `{"text":[`):
		e.Hint = fmt.Sprintf("the answers are in SQuAD's format; keep the first of each: jq -c '.[%q] |= .text[0]' FILE > NEW.jsonl", col.Name)
	case task != "extraction" && i == f.label:
		e.Hint = "to train the model to write these values as JSON, set the task to extraction; otherwise " + e.Hint
	}
	return e
}

// conversation returns the index of the column with conversations, or -1. A column named in
// the config is the only candidate.
func (f finder) conversation() int {
	if f.text >= 0 {
		if f.columns[f.text].chat {
			return f.text
		}
		return -1
	}
	found := -1
	for i, col := range f.columns {
		switch {
		case !col.chat || i == f.label:
		case slices.Contains([]string{"messages", "conversations", "conversation"}, plainName(col.Name)):
			return i
		case found < 0:
			found = i
		}
	}
	return found
}

// answerTo returns the column with the answers to conversations that end with a question.
func (f finder) answerTo(messages int) Role {
	if f.label >= 0 {
		return Role{f.names[f.label], 1, "named in the config"}
	}
	_, answer := taskHints("chat")
	c := f.first(slices.Concat(answer.strong, answer.weak)...)
	if c == nil || c == &f.columns[messages] {
		return Role{}
	}
	return Role{c.Name, 0.9, "its name matches"}
}

// extra returns the role of a column that is used if it exists.
func (f finder) extra(names ...string) Role {
	c := f.first(names...)
	if c == nil || f.label >= 0 && c == &f.columns[f.label] {
		return Role{}
	}
	return Role{c.Name, 0.9, "its name matches"}
}

type scored struct {
	index                int
	total, name, content float64
}

// find scores every column for a role and returns the best if it leads clearly.
func (f finder) find(field, role, task string, h hints, content func(Column) float64, taken string) (Role, error) {
	var all []scored
	for i, col := range f.columns {
		if col.Name == taken || col.Filled == 0 || col.Nested && !(role == "target" && task == "extraction") {
			continue
		}
		s := scored{index: i, name: h.score(col.Name), content: content(col)}
		s.total = 0.6*s.name + 0.4*s.content
		all = append(all, s)
	}
	slices.SortStableFunc(all, func(a, b scored) int {
		switch {
		case a.total > b.total:
			return -1
		case a.total < b.total:
			return 1
		}
		return 0
	})
	if len(all) == 0 || all[0].total < enough {
		if only := f.only(role, task, taken); only.Column != "" {
			return only, nil
		}
		for i := range f.columns {
			if f.columns[i].Nested && h.score(f.names[i]) == 1 {
				return Role{}, f.nested(i, task)
			}
		}
		return Role{}, f.refuse(field, "COLUMN_NOT_FOUND", fmt.Sprintf("no column looks like the %s for the task %s", role, task))
	}
	best := all[0]
	if len(all) > 1 && best.total-all[1].total < lead {
		other := f.names[all[1].index]
		// Of two text columns, such as body and message_title, the one with much
		// longer texts is the input.
		a, b := f.columns[best.index], f.columns[all[1].index]
		switch {
		case role == "input" && a.MeanBytes > 2*b.MeanBytes:
		case role == "input" && b.MeanBytes > 2*a.MeanBytes:
			best, other = all[1], f.names[all[0].index]
		default:
			return Role{}, f.refuse(field, "AMBIGUOUS_COLUMN",
				fmt.Sprintf("the columns %q and %q fit equally well as the %s for the task %s", f.names[best.index], other, role, task))
		}
		return Role{f.names[best.index], 0.5, fmt.Sprintf("its texts are longer than those in %q, which also fits", other)}, nil
	}
	return Role{f.names[best.index], round2(min(best.total, 0.99)), why(best, f.columns[best.index])}, nil
}

// only returns the only column that can have a role by its values: text for the input and for the
// target of a completion, labels for the target of a classification. Of several columns with text, the
// one with much longer texts is the input.
func (f finder) only(role, task, taken string) Role {
	fits, why := isText, "it is the only column with text"
	if role == "target" && task != "completion" {
		if task != "classification" {
			return Role{}
		}
		fits, why = looksLikeLabels, "it is the only column whose values repeat"
	}
	var found []*Column
	for i := range f.columns {
		if c := &f.columns[i]; c.Name != taken && fits(c) && !Metadata(c.Name) {
			found = append(found, c)
		}
	}
	if len(found) == 0 || role == "input" && task == "completion" {
		return Role{}
	}
	if len(found) > 1 {
		if role != "input" {
			return Role{}
		}
		// In a table with names in another language, the text is what is much longer than the rest.
		slices.SortStableFunc(found, func(a, b *Column) int { return cmp.Compare(b.MeanBytes, a.MeanBytes) })
		if found[0].MeanBytes < 20 || found[0].MeanBytes < 2*found[1].MeanBytes {
			return Role{}
		}
		why = "its texts are much longer than those in all other columns"
	}
	return Role{found[0].Name, 0.6, why}
}

// refusePython returns an error if a column has lists or dictionaries as Python prints them.
func (f finder) refusePython(roles Roles) error {
	for _, r := range roles.All() {
		if c := f.columns[slices.Index(f.names, r.Column)]; c.python {
			return &contract.Error{
				Class: contract.ClassBadInput, Code: "PYTHON_VALUES", File: f.file, Column: c.Name,
				Message: "the column has lists or dictionaries as Python prints them, not JSON",
				Hint:    "write the data as JSONL; with pandas: df.to_json('NEW.jsonl', orient='records', lines=True)",
			}
		}
	}
	return nil
}

func (f finder) refuse(field, code, message string) error {
	return &contract.Error{
		Class: contract.ClassBadInput, Code: code, File: f.file, Row: 1, Field: field,
		Message: message + "; the columns are: " + table.List(f.names),
		Hint:    "choose the right column, on the command line with --" + strings.ReplaceAll(field, "_", "-") + " NAME; or choose another task",
	}
}

// findContext finds the column that supplements the input: the passage in qa, the input in Alpaca's format.
func (f finder) findContext(task string, roles Roles) Role {
	var names []string
	switch {
	case task == "qa":
		names = []string{"context", "passage", "paragraph", "background", "document"}
	case task == "chat" && strings.EqualFold(roles.Input.Column, "instruction"):
		names = []string{"input", "context"}
	}
	for _, want := range names {
		for i, name := range f.names {
			if strings.EqualFold(name, want) && name != roles.Input.Column && name != roles.Target.Column && f.columns[i].Filled > 0 {
				return Role{name, 0.9, "its name matches"}
			}
		}
	}
	return Role{}
}

func why(s scored, c Column) string {
	var reasons []string
	switch {
	case s.name >= 1:
		reasons = append(reasons, "its name matches")
	case s.name > 0:
		reasons = append(reasons, "its name fits")
	}
	values := fmt.Sprintf("%d different values", c.Distinct)
	if c.MoreValues {
		values = fmt.Sprintf("more than %d different values", c.Distinct)
	}
	return strings.Join(append(reasons, fmt.Sprintf("%s, %.0f bytes on average", values, c.MeanBytes)), "; ")
}

// textContent scores how much a column looks like free text: long, with few repeated values.
func textContent(c Column) float64 {
	if c.Numeric || c.Filled == 0 {
		return 0
	}
	length := min(max((c.MeanBytes-8)/60, 0), 1)
	variety := 1.0
	if !c.MoreValues {
		variety = min(1, 1.5*float64(c.Distinct)/float64(c.Filled))
	}
	return length * variety
}

// labelContent scores how much a column looks like labels: few short values that repeat.
func labelContent(c Column) float64 {
	if c.MoreValues || c.Filled == 0 || c.MeanBytes > 60 || c.Distinct < 2 {
		return 0
	}
	perValue := float64(c.Filled) / float64(c.Distinct)
	return min(1, max(0, (perValue-1)/3))
}

func targetContent(task string) func(Column) float64 {
	switch task {
	case "classification":
		return labelContent
	case "extraction":
		return func(c Column) float64 {
			if c.json {
				return 1
			}
			return textContent(c)
		}
	}
	return textContent
}

func round2(x float64) float64 { return float64(int(x*100+0.5)) / 100 }
