package watch

import (
	"io"
	"strings"

	"github.com/tunemesh/tunemesh/cli/app"
)

// drawing redraws a block of lines in place.
type drawing struct {
	w     io.Writer
	lines int // number of lines drawn last
}

// draw replaces the previous block. It uses a single write to avoid flicker.
func (d *drawing) draw(lines []string) error {
	var b strings.Builder
	b.WriteString(app.HideCursor)
	d.home(&b)
	for _, line := range lines {
		b.WriteString(line + app.ClearRight + "\n")
	}
	b.WriteString(app.ClearBelow)
	d.lines = len(lines)
	_, err := io.WriteString(d.w, b.String())
	return err
}

// home moves the cursor to the start of the block.
func (d *drawing) home(b *strings.Builder) {
	b.WriteByte('\r')
	for range d.lines {
		b.WriteString("\x1b[A")
	}
}

// end shows the cursor again, below the block.
func (d *drawing) end() { _, _ = io.WriteString(d.w, app.ShowCursor) }
