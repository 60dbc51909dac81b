package profile

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/data/table"
)

// OutputKey is the key under which the dataset stage's output holds the Profile.
const OutputKey = "dataset"

// Profile describes the source file.
type Profile struct {
	File    string       `json:"file"`
	Bytes   int64        `json:"bytes"`
	SHA256  string       `json:"sha256"`
	Format  table.Format `json:"format"`
	Rows    int64        `json:"rows"` // data rows
	Columns []Column     `json:"columns"`
	Task    string       `json:"task"`
	TaskWhy string       `json:"task_why"` // the reason for Task
	Roles   Roles        `json:"roles"`

	// Warnings tell what was converted, skipped or chosen in doubt.
	Warnings []Warning `json:"-"`
}

// Warning is something that the user should know about the file.
type Warning struct {
	Code, Message, Hint string
	Column              string
}

// Column describes a column.
type Column struct {
	Name       string  `json:"name"`
	Filled     int64   `json:"filled"`      // cells that are not empty
	Distinct   int     `json:"distinct"`    // different values, at most 2,000
	MoreValues bool    `json:"more_values"` // there are more than Distinct
	MeanBytes  float64 `json:"mean_bytes"`  // of filled cells
	MaxBytes   int     `json:"max_bytes"`
	Numeric    bool    `json:"numeric"`             // all filled cells are numbers
	Nested     bool    `json:"nested,omitempty"`    // has objects or lists
	Sentences  bool    `json:"sentences,omitempty"` // the first values have several words
	// Examples are the first few values, shortened, with personal data replaced.
	Examples []string `json:"examples,omitempty"`

	json bool // every filled cell seems to be an object or a list, also as text
	chat bool // the first filled cell is a list of messages
	// whole is set if that list begins with a question, so that it can be a whole conversation.
	whole bool
	// python is set if the first filled cell is a list or dictionary as Python prints it.
	python bool
	layout layout // of the first filled cell
	rowsIn string // with the layout inside: the field with the rows
	// headers is the number of cells with the name of the column.
	headers int64
}

// Roles tell which columns the task uses. Column is empty if the task does not use the
// role.
type Roles struct {
	Input   Role `json:"input"`
	Target  Role `json:"target"`
	Context Role `json:"context,omitzero"` // qa: the passage; chat: Alpaca's input
	// Messages is set instead of Input if a JSONL column holds conversations. Target then holds
	// the last answer of the conversations that end with a question.
	Messages Role `json:"messages,omitzero"`

	// Only for the tasks chat and preference.
	System  Role `json:"system,omitzero"`  // a system message
	History Role `json:"history,omitzero"` // earlier questions and answers
	Tools   Role `json:"tools,omitzero"`   // the tools that the assistant can call

	// Only for the task preference, one of them.
	Rejected Role `json:"rejected,omitzero"`  // worse answers than those in Target
	Judgment Role `json:"judgement,omitzero"` // whether the answers in Target are good: true or false

	// Split tells which rows are for training, validation and test; see SplitOf.
	Split Role `json:"split,omitzero"`
}

// Role is the column chosen for a role, with the confidence in the choice and the reason.
type Role struct {
	Column     string  `json:"column"`
	Confidence float64 `json:"confidence"` // 1: named in the config
	Why        string  `json:"why"`
}

// All returns the roles with their names, in the order in which people read them.
func (r Roles) All() []NamedRole {
	all := []NamedRole{
		{"system", r.System}, {"tools", r.Tools}, {"history", r.History}, {"messages", r.Messages},
		{"input", r.Input}, {"context", r.Context}, {"target", r.Target},
		{"rejected", r.Rejected}, {"judgment", r.Judgment}, {"split", r.Split},
	}
	return slices.DeleteFunc(all, func(n NamedRole) bool { return n.Column == "" })
}

// NamedRole is a role with its name.
type NamedRole struct {
	Name string
	Role
}

// nameOf returns the user's name for the file, whose extension helps to find the format.
func nameOf(source contract.File) string { return cmp.Or(source.OriginalName, source.Name) }

// Options returns the options with which a job reads its source file.
func Options(name string, c contract.Config) table.Options {
	return table.Options{Name: name, Kind: c.Dataset.Format, MaxCellBytes: c.Dataset.MaxCellBytes, MaxRows: c.Dataset.MaxRows}
}

// OptionsAgain returns the options with which a file is read again, in the format of the profile.
func (p Profile) OptionsAgain(name string, c contract.Config) table.Options {
	o := Options(name, c)
	o.Kind, o.Delimiter, o.NoHeader, o.LiteralQuotes = p.Format.Kind, p.Format.Delimiter, p.Format.NoHeader, p.Format.LiteralQuotes
	if p.Format.Encoding == table.Windows1252 {
		o.Encoding = p.Format.Encoding
	}
	return o
}

// Open opens the source file again, with the format from the profile, and reads only the
// columns that have a role. The caller must close the returned closer.
func (p Profile) Open(in contract.Input, c contract.Config) (table.Reader, io.Closer, error) {
	source, err := in.Source()
	if err != nil {
		return nil, nil, err
	}
	f, err := os.Open(source.Path)
	if err != nil {
		return nil, nil, fmt.Errorf("open dataset: %w", err)
	}
	o := p.OptionsAgain(nameOf(source), c)
	for _, role := range p.Roles.All() {
		o.Columns = append(o.Columns, role.Column)
	}
	rows, err := table.Open(f, o)
	if err != nil {
		f.Close()
		return nil, nil, err
	}
	return rows, closer{rows, f}, nil
}

// closer closes a reader and its file.
type closer []io.Closer

func (c closer) Close() error {
	var err error
	for _, one := range c {
		err = errors.Join(err, one.Close())
	}
	return err
}
