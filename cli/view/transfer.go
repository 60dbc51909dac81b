package view

import (
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/internal/human"
)

// Transfer is an upload or download in progress.
type Transfer struct {
	Name    string
	Done    int64 // bytes
	Total   int64 // bytes; -1 if unknown
	Elapsed time.Duration
}

// Line draws the transfer in at most width cells: name, bar, bytes, rate and remaining
// time.
func (t Transfer) Line(width int, style format.Style) string {
	bytes := human.Bytes(t.Done)
	if t.Total > 0 {
		bytes += " of " + human.Bytes(t.Total)
	}
	parts := []string{bytes}
	if t.Elapsed >= 500*time.Millisecond && t.Done > 0 {
		rate := float64(t.Done) / t.Elapsed.Seconds()
		parts = append(parts, human.Bytes(int64(rate))+"/s")
		if left := t.Total - t.Done; t.Total > 0 && left > 0 {
			parts = append(parts, "ETA "+human.Seconds(float64(left)/rate))
		} else {
			parts = append(parts, human.Duration(t.Elapsed))
		}
	}
	text := strings.Join(parts, "  ")
	name := format.Cut(format.Clean(t.Name), max(width/3, 10))
	if room := width - format.Width(name) - format.Width(text) - 4; t.Total > 0 && room >= 6 {
		return name + "  " + style.Busy(bar(t.Done, t.Total, min(room, 30))) + "  " + text
	}
	return format.Cut(name+"  "+text, width)
}
