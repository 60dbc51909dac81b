package assistant

import (
	_ "embed"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/tunemesh/tunemesh/trainer/data/profile"
)

//go:embed data/columns.txt
var partNamesText string

// partNames maps words in the names of columns to the part that such a column plays.
var partNames = byEntry(partNamesText)

// part returns the part that a column plays by its name, or "". Compounds such as Kundenfrage and
// subcategory are what their last part is.
func (c *column) part() string {
	for w := range strings.FieldsFuncSeq(strings.ToLower(c.name), func(r rune) bool { return strings.ContainsRune(" _-./()", r) }) {
		if p := partNames[w]; p != nil {
			return p[0]
		}
		for _, end := range sortedKeys(partNames) {
			if utf8.RuneCountInString(end) >= 5 && strings.HasSuffix(w, end) {
				return partNames[end][0]
			}
		}
	}
	return ""
}

// correct returns the task that the values show, if the names of the columns did not tell it or the
// few rows of a sample mislead. Its name is empty if found is right.
func (s *sample) correct(found task) task {
	if found.name == "" {
		return s.guess()
	}
	in, out := s.column(found.input), s.column(found.target)
	switch found.name {
	case "qa", "chat", "summarization", "completion":
		if in != nil && out != nil && in != out && out.isLabel() && out.words <= 2.5 &&
			out.distinct <= max(2, out.filled/2) && in.distinct > out.distinct {
			return task{"classification", in.name, out.name, "repeated_answers",
				fmt.Sprintf("%q has only %d different values in %d rows", out.name, out.distinct, out.filled), 0.8}
		}
	}
	if found.name != "completion" || in != nil && out != nil {
		return task{}
	}
	// The whole texts would be learned, although another column says what to make of them.
	text := out
	if text == nil {
		text = in
	}
	if text == nil {
		return task{}
	}
	for _, c := range s.columns {
		if c == text || c.filled*10 < s.rows*8 || c.isKey() {
			continue
		}
		if share(text, c, quotes) > 0.7 || !profile.Metadata(c.name) && (c.isLabel() || c.json > 0.8 || c.isText()) {
			return s.guess()
		}
	}
	return task{}
}

// guess finds the task from the values alone.
func (s *sample) guess() task {
	var texts, labels, objects, spans []*column
	for _, c := range s.columns {
		switch {
		case c.name == "" || c.filled*2 < s.rows || c.isKey():
		case c.json > 0.8:
			if !profile.Metadata(c.name) && !strings.HasPrefix(strings.ToLower(c.name), "meta") {
				objects = append(objects, c)
			}
		case c.part() == "label" && c.distinct >= 2 && c.words <= 4:
			labels = append(labels, c)
		case c.isText() || c.part() != "" && c.part() != "label" && c.part() != "headline":
			texts = append(texts, c)
		case c.isLabel() && !profile.Metadata(c.name):
			labels = append(labels, c)
		case c.words > 0 && c.numeric < 0.5:
			spans = append(spans, c)
		}
	}
	// The longest text is the input, except that a question is always one.
	slices.SortStableFunc(texts, func(a, b *column) int { return int(b.words*10) - int(a.words*10) })
	if len(texts) == 0 {
		return task{}
	}
	main := texts[0]
	switch {
	case len(objects) == 1 && (len(labels) == 0 || share(main, objects[0], copies) > 0.5):
		return task{"extraction", main.name, objects[0].name, "json_answers", fmt.Sprintf("%q has JSON values", objects[0].name), 0.85}
	case len(texts) >= 2:
		if t := s.pair(texts); t.name != "" && (len(labels) == 0 || t.sure >= 0.8) {
			return t
		}
	}
	if len(labels) > 0 {
		best, score := labels[0], 0.0
		for _, c := range labels { // of two that fit equally well, the answer usually stands further right
			n := c.likeLabels()
			if s.rows >= leastRows && len(labels) > 1 {
				n += 10 * learnable(main.cells[:min(s.rows, readRows)], c.cells[:min(s.rows, readRows)])
			}
			if c == labels[0] || n >= score {
				best, score = c, n
			}
		}
		return task{"classification", main.name, best.name, "repeated_values",
			fmt.Sprintf("%q has %d different short values in %d rows", best.name, best.distinct, best.filled), 0.8}
	}
	spans = slices.DeleteFunc(spans, func(c *column) bool { return c.part() == "headline" })
	for _, c := range spans {
		if quoted := share(main, c, quotes); quoted > 0.7 {
			return task{"extraction", main.name, c.name, "quoted_answers",
				fmt.Sprintf("%.0f %% of the values in %q are parts of the texts in %q", 100*quoted, c.name, main.name), 0.75}
		}
	}
	spans = slices.DeleteFunc(spans, func(c *column) bool { return profile.Metadata(c.name) })
	if len(texts) == 1 && len(spans) == 1 && main.questions > 0.6 {
		return task{"qa", main.name, spans[0].name, "questions",
			fmt.Sprintf("%q has questions, and %q short answers", main.name, spans[0].name), 0.8}
	}
	if len(texts) == 1 && len(spans) == 0 {
		return task{"completion", "", main.name, "only_text", fmt.Sprintf("%q is the only column with text", main.name), 0.8}
	}
	return task{}
}

// rivals returns two columns with answers to the same question, such as response_a and response_b, or nil.
func (s *sample) rivals() (one, other *column) {
	for i, a := range s.columns {
		for _, b := range s.columns[i+1:] {
			n := len(a.name) - 1
			if n < 3 || len(b.name) != n+1 || a.name[:n] != b.name[:n] || !a.isText() || !b.isText() {
				continue
			}
			if slices.ContainsFunc(s.columns, func(c *column) bool { return c != a && c != b && c.isText() }) {
				return a, b
			}
		}
	}
	return nil, nil
}

// readRows is how many rows are enough to see which labels follow from the texts.
const readRows = 1000

// likeLabels scores how much short values that repeat look like labels rather than like counts or codes.
func (c *column) likeLabels() float64 {
	score := 0.0
	if c.part() == "label" {
		score += 4
	}
	if c.numeric < 0.5 {
		score++
	}
	if c.codes > 0.5 {
		score -= 2
	}
	return score
}

// pair finds the task of several columns with texts.
func (s *sample) pair(texts []*column) task {
	var question, answer, summary, user, reply *column
	for _, c := range texts {
		switch {
		case c.part() == "user":
			user = c
		case c.part() == "reply":
			reply = c
		case c.part() == "question" || question == nil && c.questions > 0.6:
			question = c
		case c.part() == "answer":
			answer = c
		case c.part() == "summary":
			summary = c
		}
	}
	main := texts[0]
	if summary != nil && summary != main {
		return task{"summarization", main.name, summary.name, "local_names", fmt.Sprintf("%q is a summary by its name", summary.name), 0.9}
	}
	if user != nil && reply != nil {
		return task{"chat", user.name, reply.name, "local_names",
			fmt.Sprintf("%q and %q are the sides of a conversation by their names", user.name, reply.name), 0.9}
	}
	if question != nil {
		if answer == nil { // the other column, or of two the shorter one: the longer one is the context
			for _, c := range texts {
				if c != question {
					answer = c
				}
			}
		}
		return task{"qa", question.name, answer.name, "questions",
			fmt.Sprintf("%.0f %% of the values in %q are questions", 100*question.questions, question.name), 0.85}
	}
	for _, c := range texts[1:] {
		if said := share(main, c, repeats); said > 0.5 {
			return task{"summarization", main.name, c.name, "shorter_text",
				fmt.Sprintf("%q says in fewer words what %q says, in %.0f %% of the rows", c.name, main.name, 100*said), 0.8}
		}
	}
	if len(texts) == 2 {
		first, second := texts[0], texts[1]
		if slices.Index(s.columns, first) > slices.Index(s.columns, second) {
			first, second = second, first
		}
		return task{"chat", first.name, second.name, "two_texts", fmt.Sprintf("each text in %q has a reply in %q", first.name, second.name), 0.6}
	}
	return task{}
}
