package app

import (
	"cmp"
	"slices"

	"github.com/tunemesh/tunemesh/api"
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
