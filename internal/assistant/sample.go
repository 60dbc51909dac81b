package assistant

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"unicode"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/data/profile"
	"github.com/tunemesh/tunemesh/trainer/data/table"
)

// sample holds some rows of a data file.
type sample struct {
	columns []*column
	rows    int
	numbers []int64 // of the rows in the file
}

// column is a column of a sample with what its values look like.
type column struct {
	name   string
	cells  []string
	filled int
	words  float64 // average, a Chinese or Japanese word counted as two characters
	// Shares of the filled cells.
	json, questions, numeric float64
	codes                    float64 // such as KB-88
	distinct                 int
}

// rowsOf reads the rows of data in the format that was found before.
func rowsOf(p profile.Profile, name string, data []byte) *sample {
	s := &sample{}
	r, err := table.Open(bytes.NewReader(data), p.OptionsAgain(name, contract.Config{}.WithDefaults()))
	if err != nil {
		return s
	}
	defer r.Close()
	for {
		cells, err := r.Next()
		if err != nil {
			break // the end, or a last row that is cut off
		}
		names := r.Columns()
		for len(s.columns) < len(names) {
			s.columns = append(s.columns, &column{name: names[len(s.columns)], cells: make([]string, s.rows)})
		}
		s.rows++
		s.numbers = append(s.numbers, r.Row())
		for i, c := range s.columns {
			cell := ""
			if i < len(cells) {
				cell = strings.TrimSpace(cells[i])
			}
			c.cells = append(c.cells, cell)
		}
	}
	for _, c := range s.columns {
		c.measure()
	}
	return s
}

func (c *column) measure() {
	seen := map[string]bool{}
	for _, cell := range c.cells {
		if cell == "" {
			continue
		}
		c.filled++
		seen[strings.ToLower(cell)] = true
		c.words += float64(wordsIn(cell))
		if len(cell) > 1 && strings.ContainsAny(cell[:1], "{[") && json.Valid([]byte(cell)) {
			c.json++
		}
		if strings.ContainsAny(cell, "?？؟") {
			c.questions++
		}
		if strings.Trim(cell, "0123456789.,-+% eE") == "" {
			c.numeric++
		} else if !strings.ContainsAny(cell, " /") && strings.ContainsAny(cell, "0123456789") {
			c.codes++
		}
	}
	c.distinct = len(seen)
	if n := float64(c.filled); n > 0 {
		c.words, c.json, c.questions, c.numeric, c.codes = c.words/n, c.json/n, c.questions/n, c.numeric/n, c.codes/n
	}
}

// wordsIn counts the words of a text.
func wordsIn(text string) int {
	n, inside, ideographs := 0, false, 0
	for _, r := range text {
		switch {
		case unicode.In(r, unicode.Han, unicode.Hiragana, unicode.Katakana, unicode.Thai):
			ideographs++
			inside = false
		case unicode.IsSpace(r):
			inside = false
		case !inside:
			n, inside = n+1, true
		}
	}
	return n + (ideographs+1)/2
}

func (s *sample) column(name string) *column {
	for _, c := range s.columns {
		if c.name == name && name != "" {
			return c
		}
	}
	return nil
}

// isText reports whether a column has sentences.
func (c *column) isText() bool { return c.words >= 4 && c.json < 0.5 && c.numeric < 0.5 }

// isLabel reports whether a column has short values that repeat. A whole file would have each of them
// more often.
func (c *column) isLabel() bool {
	return c.filled >= 4 && c.distinct >= 2 && c.words <= 3.5 && c.json < 0.5 && float64(c.distinct) <= 0.75*float64(c.filled)
}

// isKey reports whether a column has ids, dates or links: short values without spaces, all different.
func (c *column) isKey() bool {
	if c.filled == 0 || c.words > 1.5 || c.distinct < c.filled || c.json > 0.5 {
		return false
	}
	for _, cell := range c.cells {
		if cell != "" && !strings.ContainsAny(cell, "0123456789") && !strings.Contains(cell, "://") {
			return false
		}
	}
	return true
}

// share returns the share of the rows for which a condition on two columns holds.
func share(a, b *column, holds func(a, b string) bool) float64 {
	n, yes := 0, 0
	for i := range a.cells {
		if i >= len(b.cells) || a.cells[i] == "" || b.cells[i] == "" {
			continue
		}
		n++
		if holds(a.cells[i], b.cells[i]) {
			yes++
		}
	}
	if n == 0 {
		return 0
	}
	return float64(yes) / float64(n)
}

// quotes reports whether b is a part of a.
func quotes(a, b string) bool {
	return len(b) < len(a) && strings.Contains(strings.ToLower(a), strings.ToLower(b))
}

// repeats reports whether b says in fewer words what a says: many of its longer words are in a.
func repeats(a, b string) bool {
	a = strings.ToLower(a)
	long, known := 0, 0
	for w := range strings.FieldsFuncSeq(strings.ToLower(b), func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }) {
		if len([]rune(w)) < 4 {
			continue
		}
		long++
		stem := []rune(w)
		if strings.Contains(a, string(stem[:max(4, len(stem)-2)])) {
			known++
		}
	}
	return long > 0 && known*5 >= long*2 && wordsIn(b)*10 <= wordsIn(a)*7
}

// copies reports whether the JSON in b repeats words and numbers of a, as the answers of an extraction do.
// Other objects describe the row: where it comes from, or who wrote it.
func copies(a, b string) bool {
	a = strings.ToLower(a)
	said, all := 0, 0
	d := json.NewDecoder(strings.NewReader(b))
	d.UseNumber()
	var count func(value any)
	count = func(value any) {
		switch v := value.(type) {
		case map[string]any:
			for _, inner := range v {
				count(inner)
			}
		case []any:
			for _, inner := range v {
				count(inner)
			}
		case string, json.Number:
			all++
			if strings.Contains(a, strings.ToLower(fmt.Sprint(v))) {
				said++
			}
		}
	}
	var value any
	if d.Decode(&value) != nil {
		return false
	}
	count(value)
	return said > 0 && said*3 >= all
}
