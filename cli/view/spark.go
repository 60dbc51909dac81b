package view

import (
	"slices"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/internal/human"
)

var sparks = []rune("▁▂▃▄▅▆▇█")

// Sparkline draws values as a curve of at most width cells. If there are more values
// than cells, it averages them.
func Sparkline(values []float64, width int) string {
	if len(values) == 0 || width < 1 {
		return ""
	}
	values = resample(values, width)
	return SparklineFrom(values, width, slices.Min(values), slices.Max(values))
}

// SparklineFrom is like Sparkline, on a scale from low to high. Use it for curves that are compared.
func SparklineFrom(values []float64, width int, low, high float64) string {
	if len(values) == 0 || width < 1 {
		return ""
	}
	values = resample(values, width)
	var b strings.Builder
	for _, v := range values {
		level := 0
		if high > low {
			level = int((v - low) / (high - low) * float64(len(sparks)-1) * 1.0001)
		}
		b.WriteRune(sparks[min(max(level, 0), len(sparks)-1)])
	}
	return b.String()
}

// resample averages values into n buckets if there are more than n.
func resample(values []float64, n int) []float64 {
	if len(values) <= n {
		return values
	}
	out := make([]float64, n)
	for i := range out {
		from, to := i*len(values)/n, (i+1)*len(values)/n
		for _, v := range values[from:to] {
			out[i] += v / float64(to-from)
		}
	}
	return out
}

// bar draws a progress bar of width cells with a resolution of an eighth of a cell.
func bar(done, total int64, width int) string {
	if width < 1 {
		return ""
	}
	eighths := 0
	if total > 0 {
		share := min(max(float64(done)/float64(total), 0), 1)
		eighths = int(share * float64(width) * 8)
	}
	const partial = " ▏▎▍▌▋▊▉"
	out := []rune(strings.Repeat("█", eighths/8))
	if rest := eighths % 8; rest > 0 {
		out = append(out, []rune(partial)[rest])
	}
	return string(out) + strings.Repeat("░", width-len(out))
}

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
	parts := []string{unitText(t.Done, t.Total, "bytes")}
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
