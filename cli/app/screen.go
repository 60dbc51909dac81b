package app

import (
	"io"
	"os"

	"golang.org/x/term"

	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/cli/table"
)

// Screen describes an output.
type Screen struct {
	// Terminal reports whether lines can be redrawn in place.
	Terminal bool
	// Width and Height are in terminal cells. Texts are wrapped to Width. In a terminal, tables
	// are cut to it.
	Width, Height int
	Style         format.Style
}

// ScreenOf asks the operating system about w. The width is at most 100 columns, since
// longer lines are hard to read.
func ScreenOf(w io.Writer, getenv func(string) string) Screen {
	s := Screen{Width: table.DefaultWidth, Height: 40}
	f, ok := w.(*os.File)
	if !ok || !term.IsTerminal(int(f.Fd())) || getenv("TERM") == "dumb" {
		return s
	}
	s.Terminal = true
	s.Style.On = getenv("NO_COLOR") == ""
	if width, height, err := term.GetSize(int(f.Fd())); err == nil && width > 0 && height > 0 {
		s.Width, s.Height = min(width, table.DefaultWidth), height
	}
	return s
}

// ANSI sequences (ECMA-48 and the private modes of DEC's VT220).
const (
	HideCursor = "\x1b[?25l"
	ShowCursor = "\x1b[?25h"
	ClearRight = "\x1b[K"
	ClearBelow = "\x1b[J"
)

// TableWidth returns the width for tables. Outside a terminal they are never cut, since programs
// may read them.
func (s Screen) TableWidth() int {
	if s.Terminal {
		return s.Width
	}
	return table.Unlimited
}
