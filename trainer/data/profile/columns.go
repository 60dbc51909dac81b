package profile

import (
	"hash/maphash"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/tunemesh/tunemesh/trainer/data/pii"
)

const (
	maxDistinct   = 2000
	maxExamples   = 3
	exampleLength = 80
)

// columnStats collects the values of a Column over all rows in constant memory.
type columnStats struct {
	name       string
	named      int64 // cells that are the same as name
	filled     int64
	bytes      int64
	longest    int
	notNumeric bool
	notJSON    bool // a value is neither an object nor a list
	chat       bool
	whole      bool
	python     bool
	layout     layout
	rowsIn     string
	more       bool
	values     map[uint64]struct{} // hashes of the first maxDistinct values
	examples   []string
}

func (s *columnStats) add(seed maphash.Seed, cell string) {
	if strings.TrimSpace(cell) == "" {
		return
	}
	s.filled++
	s.bytes += int64(len(cell))
	if cell == s.name {
		s.named++
	}
	s.longest = max(s.longest, len(cell))
	if s.filled == 1 {
		s.chat, s.whole = isConversation(cell)
		s.layout, s.rowsIn = layoutOf(cell)
		s.python = strings.HasPrefix(strings.TrimSpace(cell), "[{'") || strings.HasPrefix(strings.TrimSpace(cell), "{'")
	}
	s.notJSON = s.notJSON || !looksLikeJSON(cell)
	if !s.notNumeric {
		_, err := strconv.ParseFloat(strings.TrimSpace(cell), 64)
		s.notNumeric = err != nil
	}
	if s.more {
		return
	}
	h := maphash.String(seed, cell)
	if _, ok := s.values[h]; ok {
		return
	}
	if len(s.values) == maxDistinct {
		s.more = true
		return
	}
	if s.values == nil {
		s.values = map[uint64]struct{}{}
	}
	s.values[h] = struct{}{}
	if len(s.examples) < maxExamples {
		s.examples = append(s.examples, Example(cell))
	}
}

// Example shortens a value and redacts personal data in it, because more people see
// the profile than the file.
func Example(cell string) string {
	var counts pii.Counts
	text := pii.Redact(cell[:min(len(cell), 4*exampleLength)], &counts)
	text = strings.ToValidUTF8(text, "")
	if utf8.RuneCountInString(text) > exampleLength {
		text = string([]rune(text)[:exampleLength]) + "..."
	}
	return text
}

func (s *columnStats) column() Column {
	c := Column{Name: s.name, Filled: s.filled, Distinct: len(s.values), MoreValues: s.more,
		MaxBytes: s.longest, Numeric: s.filled > 0 && !s.notNumeric, Examples: s.examples,
		json: s.filled > 0 && !s.notJSON, chat: s.chat, whole: s.whole, python: s.python, layout: s.layout, rowsIn: s.rowsIn, headers: s.named}
	if s.filled > 0 {
		c.MeanBytes = float64(s.bytes) / float64(s.filled)
		c.Sentences = c.MeanBytes >= 40 && slices.ContainsFunc(s.examples, func(text string) bool { return strings.Count(text, " ") >= 4 })
	}
	return c
}
