package profile

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/data/table"
)

func (p *Profile) warn(code, column, message, hint string) {
	p.Warnings = append(p.Warnings, Warning{Code: code, Column: column, Message: message, Hint: hint})
}

// converted warns if the file is not in UTF-8 or has no header.
func (p *Profile) converted() {
	switch p.Format.Encoding {
	case table.UTF16:
		p.warn("CONVERTED", "", "the file is encoded as UTF-16 and is read as such", "")
	case table.Windows1252:
		p.warn("CONVERTED", "", "the file is not UTF-8; it is read as Windows-1252 (Latin-1), because its letters are those of a Western European language",
			"if words look wrong, convert the file to UTF-8 yourself")
	}
	if p.Format.LiteralQuotes {
		p.warn("LITERAL_QUOTES", "", "quotes are taken as part of the texts, because they do not enclose whole cells", "")
	}
	if p.Format.TypeRows {
		p.warn("TYPE_ROWS", "", "rows 2 and 3 hold the types of the columns, as Orange writes them, and are skipped", "")
	}
	if p.Format.NoHeader {
		p.warn("NO_HEADER", "", "the first row is data, so the columns are called "+table.List(p.names()),
			"insert a first row with the column names if you want others")
	}
}

// skip warns of a column without a name. pandas writes its index as such a column. skip reports
// whether texts are lost with it.
func (p *Profile) skip(i int, c Column) (texts bool) {
	message := fmt.Sprintf("column %d has no name and is skipped", i+1)
	if texts = !c.Numeric && c.Filled > 0; texts {
		message += fmt.Sprintf(", although %d rows have a value in it: %s", c.Filled, table.Quoted(c.Examples[0]))
	}
	p.warn("UNNAMED_COLUMN", "", message, "give it a name in the first row if you need it")
	return texts
}

// refuseTitle returns an error if the first row of a table with several columns seems to be a title:
// only its first cell has text, but others have values below it.
func (p *Profile) refuseTitle(columns int, skippedTexts bool) error {
	if columns < 2 || len(p.Columns) != 1 || !skippedTexts {
		return nil
	}
	return &contract.Error{
		Class: contract.ClassBadInput, Code: "TITLE_ROW", File: p.File, Row: 1, Column: p.Columns[0].Name,
		Message: fmt.Sprintf("the first row has one cell with text, but the table has %d columns: it seems to be a title", columns),
		Hint:    "delete the rows above the column names",
	}
}

// headerIsData reports whether the first row of a table is data: one of its cells occurs as a
// value below it, and no cell is a common column name.
func (p *Profile) headerIsData() bool {
	if p.Format.Kind != table.CSV && p.Format.Kind != table.TSV || p.Format.NoHeader {
		return false
	}
	repeated := false
	for _, c := range p.Columns {
		if known(c.Name) {
			return false
		}
		repeated = repeated || c.headers > 0
	}
	return repeated
}

// repeatedHeaders returns the number of rows that seem to be a header.
func (p *Profile) repeatedHeaders() int64 {
	if p.Format.Kind != table.CSV && p.Format.Kind != table.TSV || len(p.Columns) < 2 {
		return 0
	}
	least := p.Columns[0].headers
	for _, c := range p.Columns {
		least = min(least, c.headers)
	}
	return least
}

// known reports whether a name is a common column name of any task.
func known(name string) bool {
	name = plainName(name)
	return slices.Contains(metadataWords, name) || slices.ContainsFunc(allHints, func(h hints) bool {
		return slices.Contains(h.strong, name) || slices.Contains(h.weak, name)
	})
}

func (p *Profile) names() []string {
	var names []string
	for _, c := range p.Columns {
		names = append(names, c.Name)
	}
	return names
}

// doubts returns warnings about the chosen columns and the header.
func (p *Profile) doubts() (out []Warning) {
	for _, r := range p.Roles.All() {
		if r.Confidence < 0.6 {
			out = append(out,
				Warning{Code: "UNSURE_COLUMN", Column: r.Column, Message: r.Describe(), Hint: "if this is wrong, set the column in the job's config"})
		}
	}
	out = append(out, p.preference()...)
	if n := p.repeatedHeaders(); n > 0 {
		out = append(out, Warning{Code: "REPEATED_HEADER",
			Message: fmt.Sprintf("%d rows repeat the column names, as when files are joined", n), Hint: "delete these rows"})
	}
	for _, c := range p.Columns {
		if words := len(strings.Fields(c.Name)); words > 8 || len(c.Name) > 80 {
			out = append(out, Warning{Code: "HEADER_LOOKS_LIKE_DATA",
				Message: fmt.Sprintf("the column name %q looks like data: the first row must contain the column names", Example(c.Name))})
			break
		}
	}
	if split := p.split(); split != "" {
		out = append(out,
			Warning{Code: "UNUSED_DATA", Column: split, Message: fmt.Sprintf("the column %q has no effect: the job chooses its own test rows, and also trains on rows that this column keeps from the training", split),
				Hint: "to divide the rows as it says, call the column split"})
	}
	return out
}

// Describe says which column was chosen and why.
func (r NamedRole) Describe() string {
	return fmt.Sprintf("%s column %q (%.0f %% sure: %s)", r.Name, r.Column, 100*r.Confidence, r.Why)
}
