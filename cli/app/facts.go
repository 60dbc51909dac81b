package app

import (
	"fmt"

	"github.com/tunemesh/tunemesh/cli/format"
)

// Facts prints aligned lines of names and values, as the show commands do.
type Facts struct {
	C    *Call
	rows [][2]string
}

// Add adds a line unless its value is empty.
func (f *Facts) Add(name, value string) {
	if value != "" {
		f.rows = append(f.rows, [2]string{name, value})
	}
}

func (f *Facts) Print() {
	width := 0
	for _, r := range f.rows {
		width = max(width, format.Width(r[0]))
	}
	for _, r := range f.rows {
		value := format.Clean(r[1])
		if r[0] == "State" || r[0] == "Status" {
			value = f.C.Screen.Style.State(value)
		}
		fmt.Fprintln(f.C.Out, format.Indent(f.C.Screen.Style.Faint(format.Fit(r[0], width))+"  ", value, f.C.Screen.Width))
	}
}
