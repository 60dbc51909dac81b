package app

import (
	"fmt"

	"github.com/tunemesh/tunemesh/cli/format"
)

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
