package table

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/internal/human"
)

// parse reads an object into cells. atEnd is set for the last row: if that row is
// incomplete, the file is truncated.
func (j *jsonReader) parse(line string, atEnd bool) *contract.Error {
	if e := textFault(line, "line"); e != nil {
		return j.fault(e.code, e.message, j.columnAt(line), e.hint)
	}
	p := objectParser{s: line}
	if p.peek() != '{' {
		return j.notAnObject(line)
	}
	p.i++
	j.reset()
	for p.space(); p.peek() != '}'; {
		key, ok := p.text()
		if !ok || !p.colon() {
			return j.badJSON(&p, "", atEnd)
		}
		at := j.slot(key)
		if at > maxColumns {
			return j.fault("TOO_MANY_COLUMNS", fmt.Sprintf("the rows have more than %d different keys", maxColumns),
				key, "each row must be an object with the same keys")
		}
		from := p.i
		value, nested, ok := p.value()
		if int64(p.i-from) > j.o.MaxCellBytes && (int64(len(value)) > j.o.MaxCellBytes || !ok || nested) {
			hint := "shorten it, or raise dataset.max_cell_bytes"
			switch {
			case j.row > 1:
			case p.s[from] == '[':
				hint = fmt.Sprintf("if this field has the rows of the file, write them alone: jq -c '.[%q][]' FILE > NEW.jsonl; otherwise %s", key, hint)
			case p.s[from] == '{':
				hint = "if this field has a whole column, write one row per line; with pandas: df.to_json('NEW.jsonl', orient='records', lines=True); otherwise " + hint
			}
			return j.fault("CELL_TOO_LARGE", fmt.Sprintf("the value is larger than %d bytes", j.o.MaxCellBytes), key, hint)
		}
		if !ok {
			return j.badJSON(&p, key, atEnd)
		}
		if half := halfCharacter(p.s[from:p.i]); half != "" {
			return j.fault("HALF_CHARACTER", fmt.Sprintf("the value contains only one half of a character: %s", half),
				key, "the text was cut inside an emoji or a rare letter: delete the half, or write the text again")
		}
		if strings.IndexByte(value, 0) >= 0 {
			return j.fault("NUL_BYTE", `the value contains a zero byte (\u0000)`, key, "remove the zero byte")
		}
		if at >= 0 {
			if j.set[at] {
				return j.fault("DUPLICATE_COLUMN", "the key occurs twice in the object", key, "rename or delete one of them")
			}
			j.set[at], j.cells[at], j.nested[at] = true, value, j.nested[at] || nested
		}
		if p.space(); p.peek() == ',' {
			p.i++
			if p.space(); p.peek() == '}' {
				return j.badJSON(&p, key, atEnd)
			}
		} else if p.peek() != '}' {
			return j.badJSON(&p, key, atEnd)
		}
	}
	p.i++
	if p.space(); p.i < len(line) {
		return j.fault("BAD_JSON", fmt.Sprintf("unexpected text after the JSON object, at character %d: %q", p.i+1, clip(line[p.i:])),
			"", "put exactly one JSON object on each line")
	}
	return nil
}

func (j *jsonReader) reset() {
	for i := range j.cells {
		j.cells[i], j.set[i] = "", false
	}
}

// slot returns the index of the key's column, or -1 if the caller does not need it.
func (j *jsonReader) slot(key string) int {
	if i, ok := j.index[key]; ok {
		return i
	}
	if len(j.o.Columns) > 0 {
		return -1
	}
	return j.addColumn(strings.Clone(key))
}

func (j *jsonReader) addColumn(name string) int {
	j.index[name] = len(j.columns)
	j.columns = append(j.columns, name)
	j.cells = append(j.cells, "")
	j.set = append(j.set, false)
	j.nested = append(j.nested, false)
	return len(j.columns) - 1
}

// columnAt returns the key of the value with the first invalid byte in line.
func (j *jsonReader) columnAt(line string) string {
	bad := len(strings.ToValidUTF8(line, ""))
	for i, r := range line {
		if r == '\uFFFD' || r == 0 {
			bad = i
			break
		}
	}
	p := objectParser{s: line[:min(bad, len(line))]}
	if p.peek() != '{' {
		return ""
	}
	p.i++
	for {
		p.space()
		key, ok := p.text()
		if !ok || !p.colon() {
			return ""
		}
		if _, _, ok := p.value(); !ok {
			return key
		}
		if p.space(); p.peek() != ',' {
			return ""
		}
		p.i++
	}
}

func (j *jsonReader) notAnObject(line string) *contract.Error {
	if json.Valid([]byte(line)) && line != "" {
		return j.fault("NOT_AN_OBJECT", fmt.Sprintf("the line is %s, not an object: %q", kindOf(line), clip(line)),
			"", `each line must be an object: {"text": "...", "label": "..."}`)
	}
	return j.badJSON(&objectParser{s: line}, "", false)
}

func (j *jsonReader) badJSON(p *objectParser, key string, atEnd bool) *contract.Error {
	if p.i >= len(p.s) {
		if atEnd {
			return j.fault("TRUNCATED", "the file ends inside a JSON object", key, "the file is truncated; upload it again")
		}
		if j.format.Kind == JSON {
			return j.fault("BAD_JSON", "the object is not complete", key, hintJSON)
		}
		return j.fault("BAD_JSON", "the line ends inside a JSON object", key, "put each JSON object on one line and write line breaks inside text as \\n; to convert the file: jq -c . FILE > NEW.jsonl")
	}
	if j.format.Kind == JSON {
		return j.fault("BAD_JSON", fmt.Sprintf("the row is not valid JSON at %q", clip(p.s[p.i:])), key, hintJSON)
	}
	return j.fault("BAD_JSON", fmt.Sprintf("the line is not valid JSON at character %d: %q", p.i+1, clip(p.s[p.i:])),
		key, "put one JSON object on each line; jq -c . FILE shows what is invalid")
}

func kindOf(value string) string {
	switch value[0] {
	case '{':
		return "an object"
	case '[':
		return "an array"
	case '"':
		return "a string"
	case 't', 'f':
		return "true or false"
	case 'n':
		return "null"
	}
	return "a number"
}

// clip shortens a value for a message.
func clip(s string) string { return human.Clip(s, 43) }

// objectParser reads JSON values (RFC 8259) from left to right. On invalid input, i stays
// at the first invalid character.
type objectParser struct {
	s string
	i int
}

func (p *objectParser) peek() byte {
	if p.i < len(p.s) {
		return p.s[p.i]
	}
	return 0
}

func (p *objectParser) space() {
	for p.i < len(p.s) && (p.s[p.i] == ' ' || p.s[p.i] == '\t' || p.s[p.i] == '\r' || p.s[p.i] == '\n') {
		p.i++
	}
}

func (p *objectParser) colon() bool {
	if p.space(); p.peek() != ':' {
		return false
	}
	p.i++
	p.space()
	return true
}

// value reads a value as a cell: a string without quotes, null as an empty cell, a nested
// value as its JSON.
func (p *objectParser) value() (cell string, nested, ok bool) {
	from := p.i
	switch c := p.peek(); {
	case c == '"':
		cell, ok = p.text()
		return cell, false, ok
	case c == '{' || c == '[':
		ok = p.skipNested()
		return p.s[from:p.i], true, ok && json.Valid([]byte(p.s[from:p.i]))
	case c == 't':
		return "true", false, p.word("true")
	case c == 'f':
		return "false", false, p.word("false")
	case c == 'n':
		return "", false, p.word("null")
	}
	ok = p.number()
	return p.s[from:p.i], false, ok
}

func (p *objectParser) word(w string) bool {
	for k := range len(w) {
		if p.peek() != w[k] {
			return false
		}
		p.i++
	}
	return true
}

func (p *objectParser) digits() bool {
	from := p.i
	for p.i < len(p.s) && p.s[p.i] >= '0' && p.s[p.i] <= '9' {
		p.i++
	}
	return p.i > from
}

func (p *objectParser) number() bool {
	if p.peek() == '-' {
		p.i++
	}
	if p.peek() == '0' {
		p.i++
	} else if !p.digits() {
		return false
	}
	if p.peek() == '.' {
		p.i++
		if !p.digits() {
			return false
		}
	}
	if c := p.peek(); c == 'e' || c == 'E' {
		p.i++
		if c := p.peek(); c == '+' || c == '-' {
			p.i++
		}
		return p.digits()
	}
	return true
}

// text reads a string.
func (p *objectParser) text() (string, bool) {
	if p.peek() != '"' {
		return "", false
	}
	from, escaped := p.i, false
	for k := p.i + 1; k < len(p.s); k++ {
		switch c := p.s[k]; {
		case c == '"':
			p.i = k + 1
			if !escaped {
				return p.s[from+1 : k], true
			}
			var s string
			if json.Unmarshal([]byte(p.s[from:p.i]), &s) != nil {
				p.i = from
				return "", false
			}
			return s, true
		case c == '\\':
			escaped = true
			k++
		case c < ' ':
			p.i = k
			return "", false
		}
	}
	p.i = len(p.s)
	return "", false
}

// skipNested moves past the bracket that closes the one at i.
func (p *objectParser) skipNested() bool {
	depth := 0
	for p.i < len(p.s) {
		switch p.s[p.i] {
		case '"':
			if _, ok := p.text(); !ok {
				return false
			}
			continue
		case '{', '[':
			depth++
		case '}', ']':
			depth--
		}
		p.i++
		if depth == 0 {
			return true
		}
	}
	return false
}
