package app

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/cli/table"
)

// Listing says how a command shows a list.
type Listing[T any] struct {
	// empty is what the command prints if there is nothing, with the next step.
	Empty   string
	Columns []table.Column
	Row     func(T) []string
	Home    func(T) string // the workspace, shown if there are several; nil if things have none
}

// Print shows what a request returned: its error, or the items as JSON or as a table.
func (l Listing[T]) Print(c *Call, items []T, err error) error {
	switch {
	case err != nil:
		return err
	case c.JSON:
		return c.PrintJSON(items)
	case len(items) == 0 && l.Empty != "":
		c.Println(l.Empty)
		return nil
	}
	t := table.Table{Columns: l.Columns}
	several := l.Home != nil && slices.ContainsFunc(items, func(v T) bool { return l.Home(v) != l.Home(items[0]) })
	if several {
		t.Columns = append(t.Columns, table.Column{Title: "WORKSPACE"})
	}
	for _, item := range items {
		row := l.Row(item)
		if several {
			row = append(row, cmp.Or(l.Home(item), api.DefaultWorkspace))
		}
		t.Row(row...)
	}
	c.Table(&t)
	return nil
}

// Facts prints aligned lines of names and values, as the show commands do.
type Facts struct {
	c    *Call
	rows [][2]string
}

// Facts begins a list of facts.
func (c *Call) Facts() *Facts { return &Facts{c: c} }

// Add adds a line unless its value is empty.
func (f *Facts) Add(name, value string) {
	if value != "" {
		f.rows = append(f.rows, [2]string{name, value})
	}
}

// AddIf adds a line under a condition.
func (f *Facts) AddIf(condition bool, name, value string) { f.Add(name, If(condition, value, "")) }

// Print prints the lines.
func (f *Facts) Print() {
	width := 0
	for _, r := range f.rows {
		width = max(width, format.Width(r[0]))
	}
	for _, r := range f.rows {
		value := format.Clean(r[1])
		if r[0] == "State" || r[0] == "Status" {
			value = f.c.Screen.Style.State(value)
		}
		fmt.Fprintln(f.c.Out, format.Indent(f.c.Screen.Style.Faint(format.Fit(r[0], width))+"  ", value, f.c.Screen.Width))
	}
}
