package assistant

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"unicode"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/data/pii"
	"github.com/tunemesh/tunemesh/trainer/data/profile"
	"github.com/tunemesh/tunemesh/trainer/data/table"
)

// Name is a name in a text, as a half-open range of bytes. Its kind is person, place or organization.
type Name struct {
	Kind       string
	Start, End int
}

// Redaction says what Redact has replaced.
type Redaction struct {
	Rows   int            `json:"rows"` // with a replacement
	Counts map[string]int `json:"counts"`
	// Names counts each name. People should look at them, because a model makes mistakes.
	Names map[string]int `json:"names"`
}

// Redact returns a copy of a file in which placeholders such as [PERSON] and [EMAIL] stand for personal
// data. find returns the names in texts. The labels of a classification stay as they are.
func Redact(ctx context.Context, name string, data []byte, find func(texts []string) ([][]Name, error)) ([]byte, Redaction, error) {
	done := Redaction{Counts: map[string]int{}, Names: map[string]int{}}
	p, err := profile.Parse(ctx, name, data, contract.Config{}.WithDefaults())
	if err != nil {
		return nil, done, err
	}
	f, err := openFile(p, name, data)
	if err != nil {
		return nil, done, err
	}
	label := ""
	if p.Task == "classification" {
		label = p.Roles.Target.Column
	}
	parts := make([][]textPart, len(f.rows))
	names := map[string][]Name{} // by text, because many rows have the same one
	var texts []string
	for i, r := range f.rows {
		if p.Format.Kind == table.JSONL {
			parts[i] = jsonTexts(r.line, label)
		} else {
			parts[i] = cellTexts(f.columns, r.cells, label)
		}
		for _, t := range parts[i] {
			if _, known := names[t.text]; !known && hasWord(t.text) {
				names[t.text] = nil
				texts = append(texts, t.text)
			}
		}
	}
	found, err := find(texts)
	if err != nil {
		return nil, done, err
	}
	for i, list := range found {
		names[texts[i]] = list
	}
	row := -1
	out, err := f.rewrite(func(r fileRow) ([]byte, error) {
		row++
		changed := false
		line, last := []byte(nil), 0
		for _, t := range parts[row] {
			text := done.replace(t.text, names[t.text])
			if text == t.text {
				continue
			}
			changed = true
			if p.Format.Kind != table.JSONL {
				r.cells[t.start] = text
				continue
			}
			value, err := quoted(text)
			if err != nil {
				return nil, err
			}
			line, last = append(append(line, r.line[last:t.start]...), value...), t.end
		}
		switch {
		case !changed:
			return r.line, nil
		case p.Format.Kind == table.JSONL:
			done.Rows++
			return append(line, r.line[last:]...), nil
		}
		done.Rows++
		return separated(p.Format, r.cells, r.line)
	})
	return out, done, err
}

// hasWord reports whether a text can contain a name, unlike most numbers, dates and ids.
func hasWord(text string) bool {
	before := false
	for _, r := range text {
		letter := unicode.IsLetter(r)
		if before && letter {
			return true
		}
		before = letter
	}
	return false
}

// replace puts placeholders into a text and counts them. An e-mail address that contains a name is an
// e-mail address.
func (d *Redaction) replace(text string, names []Name) string {
	type span struct {
		Name
		placeholder string
	}
	var spans []span
	for _, m := range pii.Find(nil, text) {
		spans = append(spans, span{Name{m.Kind.String(), m.Start, m.End}, m.Kind.Placeholder()})
	}
	rules := spans
	for _, n := range names {
		if !slices.ContainsFunc(rules, func(s span) bool { return n.Start < s.End && s.Start < n.End }) {
			spans = append(spans, span{n, "[" + strings.ToUpper(n.Kind) + "]"})
			d.Names[text[n.Start:n.End]]++
		}
	}
	slices.SortFunc(spans, func(a, b span) int { return a.Start - b.Start })
	var out strings.Builder
	at := 0
	for _, s := range spans {
		out.WriteString(text[at:s.Start] + s.placeholder)
		d.Counts[s.Kind]++
		at = s.End
	}
	return out.String() + text[at:]
}

// textPart is a text in a row: a cell, whose column is start, or a JSON string with its quotes.
type textPart struct {
	text       string
	start, end int
}

func cellTexts(columns, cells []string, label string) (out []textPart) {
	for i, text := range cells {
		if text != "" && (i >= len(columns) || columns[i] != label) {
			out = append(out, textPart{text, i, i})
		}
	}
	return out
}

// jsonTexts returns the strings of a JSON object at any depth, without the keys and the label.
func jsonTexts(line []byte, label string) (out []textPart) {
	depth, key := 0, ""
	for i := 0; i < len(line); i++ {
		switch line[i] {
		case '{', '[':
			depth++
		case '}', ']':
			depth--
		case '"':
			end := i + 1
			for end < len(line) && line[end] != '"' {
				if line[end] == '\\' {
					end++
				}
				end++
			}
			end = min(end+1, len(line))
			var text string
			if json.Unmarshal(line[i:end], &text) != nil {
				return out // the reader of the file has refused such rows before
			}
			if next := strings.TrimLeft(string(line[end:]), " \t"); strings.HasPrefix(next, ":") {
				if depth == 1 {
					key = text
				}
			} else if text != "" && (label == "" || key != label) {
				out = append(out, textPart{text, i, end})
			}
			i = end - 1
		}
	}
	return out
}
