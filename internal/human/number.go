package human

import (
	"math"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"
)

// Integer is the constraint for counts.
type Integer interface{ ~int | ~int32 | ~int64 }

// Bytes formats a size in decimal units with at most three digits: 912 B,
// 4.2 MB, 120 GB.
func Bytes(n int64) string { return scaled(n, 1000, []string{"B", "kB", "MB", "GB", "TB", "PB", "EB"}) }

// Memory formats a size in binary units, as is usual for memory: 512 MiB, 23.5 GiB, 24 GiB. It keeps
// one decimal of a large size, as the messages of the mesh do.
func Memory(n int64) string {
	const gib = 1 << 30
	if n >= 10*gib && n < 1024*gib {
		return strings.TrimSuffix(strconv.FormatFloat(float64(n)/gib, 'f', 1, 64), ".0") + " GiB"
	}
	return scaled(n, 1024, []string{"B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"})
}

func scaled(n int64, base float64, units []string) string {
	value, unit := float64(n), 0
	for math.Abs(value) >= base && unit < len(units)-1 {
		value /= base
		unit++
	}
	// Avoid 1000 kB for 999.95 kB: it is 1.0 MB.
	if unit > 0 && unit < len(units)-1 && math.Round(math.Abs(value)) >= base {
		value /= base
		unit++
	}
	digits := 1
	if unit == 0 || math.Abs(value) >= 9.95 {
		digits = 0
	}
	return strings.TrimSpace(strconv.FormatFloat(value, 'f', digits, 64) + " " + units[unit])
}

// Count formats a whole number with thousands separators: 1,204,000.
func Count[N Integer](n N) string { return humanize.Comma(int64(n)) }

// Number formats a measured value with about four digits: 0.412, 24.81, 310,
// 1.2e-05.
func Number(v float64) string {
	size := math.Abs(v)
	switch {
	case math.IsNaN(v) || math.IsInf(v, 0):
		return strconv.FormatFloat(v, 'f', -1, 64)
	case size >= 1e15:
		return strconv.FormatFloat(v, 'g', 2, 64)
	case v == math.Trunc(v):
		return Count(int64(v))
	case size >= 1000:
		return Count(int64(math.Round(v)))
	case size >= 100:
		return strconv.FormatFloat(v, 'f', 1, 64)
	case size >= 10:
		return strconv.FormatFloat(v, 'f', 2, 64)
	case size >= 0.001:
		return strconv.FormatFloat(v, 'f', 3, 64)
	}
	return strconv.FormatFloat(v, 'g', 2, 64)
}

// Measure formats a value that changes on the screen, such as a loss. It is like
// Number, but keeps zero decimals so that the width stays the same.
func Measure(v float64) string {
	if v == math.Trunc(v) && math.Abs(v) < 1000 {
		return strconv.FormatFloat(v, 'f', 3, 64)
	}
	return Number(v)
}

// Percent formats a fraction as a percentage: 0.913 is 91.3 %.
func Percent(v float64) string { return strconv.FormatFloat(100*v, 'f', 1, 64) + " %" }

// Plural formats a count with its noun, which is given in the singular: 1 row, 2 rows, 3 batches.
func Plural[N Integer](n N, noun string) string {
	return Count(n) + " " + english.PluralWord(int(n), noun, "")
}

// Many is like Plural for words that change in other ways: 1 row has, 2 rows have.
func Many[N Integer](n N, one, more string) string {
	return Count(n) + " " + english.PluralWord(int(n), one, more)
}

// Short formats a large number with up to three digits: 1.2 M, 135 M, 7 B.
func Short(n int64) string { return scaled(n, 1000, []string{"", "k", "M", "B", "T", "Q", "E"}) }

// ParseBytes reads a size with a decimal or a binary unit, as Bytes and Memory write them.
func ParseBytes(text string) (n int64, ok bool) {
	size, err := humanize.ParseBytes(text)
	return int64(size), err == nil && size < 1<<62 && !strings.Contains(text, ",") // 1,5 TB would be read as 15 TB
}
