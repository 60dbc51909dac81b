package app

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"time"

	"golang.org/x/term"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/cli/table"
	"github.com/tunemesh/tunemesh/internal/human"
)

// Result ends a command with the outcome of a request: it returns err, or prints v with --json, or calls text.
func (c *Call) Result(v any, err error, text func()) error {
	switch {
	case err != nil:
		return err
	case c.JSON:
		return c.PrintJSON(v)
	}
	text()
	return nil
}

// Say is Result for a text of one line.
func (c *Call) Say(v any, err error, text string, args ...any) error {
	return c.Result(v, err, func() { c.Println(fmt.Sprintf(text, args...)) })
}

// PrintJSON prints v as indented JSON. A nil slice is [].
func (c *Call) PrintJSON(v any) error { return PrintJSON(c.Out, v) }

// PrintJSON is for commands without a Call.
func PrintJSON(w io.Writer, v any) error {
	if value := reflect.ValueOf(v); value.Kind() == reflect.Slice && value.IsNil() {
		v = []any{}
	}
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	e.SetEscapeHTML(false)
	return e.Encode(v)
}

// Printf prints to standard output. The caller cleans text that others wrote.
func (c *Call) Printf(text string, args ...any) { fmt.Fprintf(c.Out, text, args...) }

// Println is like Printf, for a line.
func (c *Call) Println(args ...any) { fmt.Fprintln(c.Out, args...) }

// Paragraph prints a text after a prefix, cleaned and wrapped to the screen.
func (c *Call) Paragraph(head, text string) {
	c.Println(format.Indent(head, format.Clean(text), c.Screen.Width))
}

// Heading begins a section.
func (c *Call) Heading(text string) { c.Println("\n" + c.Screen.Style.Bold(text)) }

// Table prints a table. If it cannot be written, the command fails when it has ended.
func (c *Call) Table(t *table.Table) {
	c.unwritten = cmp.Or(c.unwritten, t.Write(c.Out, c.Screen.TableWidth(), c.Screen.Style))
}

// Age says how long ago a time was, such as 3h.
func (c *Call) Age(t time.Time) string { return human.Age(t, c.Now()) }

// If returns yes or no, for the cells of tables.
func If(condition bool, yes, no string) string {
	if condition {
		return yes
	}
	return no
}

// Location returns the time zone in which times are shown.
func (a *App) Location() *time.Location { return a.Now().Location() }

// Warn prints a warning on standard error.
func (c *Call) Warn(text string, args ...any) { c.Remark("Warning: ", fmt.Sprintf(text, args...)) }

// Remark prints a text after a head on standard error, unless it is empty.
func (c *Call) Remark(head, text string) {
	if text != "" {
		fmt.Fprintln(c.Err, format.Indent(head, format.Clean(text), c.ScreenOf(c.Err).Width))
	}
}

// By returns the words that name a user after a time, if there is one.
func By(user string) string { return If(user == "", "", " by "+user) }

// When formats a time with its age.
func (c *Call) When(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return t.In(c.Location()).Format("2006-01-02 15:04:05 MST") + " (" + c.Age(t) + " ago)"
}

// Lines prints lines.
func (c *Call) Lines(lines []string) {
	for _, line := range lines {
		c.Println(line)
	}
}

// Note prints a line about the progress of a command, unless the output is JSON.
func (c *Call) Note(text string) {
	if !c.JSON {
		fmt.Fprintln(c.Err, format.Clean(text))
	}
}

// TotalSize returns the size of files in bytes.
func TotalSize(files []api.Artifact) int64 {
	var sum int64
	for _, f := range files {
		sum += f.Size
	}
	return sum
}

// NodeStatus returns the status of a node as people see it.
func NodeStatus(n api.Node) string {
	if n.Approval != "" {
		return n.Approval
	}
	if n.Drain && n.Status == api.NodeAlive {
		return "draining"
	}
	return string(n.Status)
}

// Labels formats labels as KEY=VALUE, sorted.
func Labels(m map[string]string) string {
	var parts []string
	for _, key := range slices.Sorted(maps.Keys(m)) {
		parts = append(parts, key+"="+m[key])
	}
	return strings.Join(parts, " ")
}

// UpperFirst makes a message start like a sentence.
func UpperFirst(s string) string { return strings.ToUpper(s[:min(len(s), 1)]) + s[min(len(s), 1):] }

// ShortDuration formats 24h0m0s as 24h.
func ShortDuration(d time.Duration) string {
	s := d.String()
	if strings.HasSuffix(s, "m0s") {
		s = strings.TrimSuffix(s, "0s")
	}
	if strings.HasSuffix(s, "h0m") {
		s = strings.TrimSuffix(s, "0m")
	}
	return s
}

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

// ClearRight is the ANSI sequence that erases the rest of a line.
const ClearRight = "\x1b[K"

// TableWidth returns the width for tables. Outside a terminal they are never cut, since programs
// may read them.
func (s Screen) TableWidth() int {
	if s.Terminal {
		return s.Width
	}
	return table.Unlimited
}
