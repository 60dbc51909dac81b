package app

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/cli/table"
	"github.com/tunemesh/tunemesh/internal/human"
)

// Location returns the time zone in which times are shown.
func (a *App) Location() *time.Location { return a.Now().Location() }

func (c *Call) Warn(text string, args ...any) {
	fmt.Fprintln(c.Err, format.Indent("Warning: ", format.Clean(fmt.Sprintf(text, args...)), c.ScreenOf(c.Err).Width))
}

// Remark prints a line for people, if there is text.
func (c *Call) Remark(head, text string) {
	if text != "" {
		fmt.Fprintln(c.Err, format.Indent(head, format.Clean(text), c.ScreenOf(c.Err).Width))
	}
}

func By(user string) string {
	if user == "" {
		return ""
	}
	return " by " + user
}

// When formats a time with its age.
func (c *Call) When(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return t.In(c.Location()).Format("2006-01-02 15:04:05 MST") + " (" + human.Age(t, c.Now()) + " ago)"
}

func (c *Call) Lines(lines []string) {
	for _, line := range lines {
		fmt.Fprintln(c.Out, line)
	}
}

// Note prints a line about the progress of a command, unless the output is JSON.
func (c *Call) Note(text string) {
	if !c.JSON {
		fmt.Fprintln(c.Err, format.Clean(text))
	}
}

func TotalSize(files []api.Artifact) int64 {
	var sum int64
	for _, f := range files {
		sum += f.Size
	}
	return sum
}

func NodeStatus(n api.Node) string {
	if n.Approval != "" {
		return n.Approval
	}
	if n.Drain && n.Status == api.NodeAlive {
		return "draining"
	}
	return string(n.Status)
}

func Labels(m map[string]string) string {
	var parts []string
	for _, key := range slices.Sorted(maps.Keys(m)) {
		parts = append(parts, key+"="+m[key])
	}
	return strings.Join(parts, " ")
}

// PrintJSON prints v as indented JSON.
func (c *Call) PrintJSON(v any) error { return PrintJSON(c.Out, v) }

// PrintJSON prints v as indented JSON, for commands without a Call.
func PrintJSON(w io.Writer, v any) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	e.SetEscapeHTML(false)
	return e.Encode(v)
}

// PrintList prints a list as a JSON array; nil is [].
func PrintList[T any](c *Call, list []T) error {
	if list == nil {
		list = []T{}
	}
	return c.PrintJSON(list)
}

// Table prints a table.
func (c *Call) Table(t *table.Table) error {
	return t.Write(c.Out, c.Screen.TableWidth(), c.Screen.Style)
}

func UpperFirst(s string) string {
	if s == "" {
		return s
	}
	return strings.ToUpper(s[:1]) + s[1:]
}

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
