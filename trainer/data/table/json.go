package table

import (
	"bytes"
	"fmt"
	"io"

	"github.com/tunemesh/tunemesh/api/contract"
)

// jsonReader reads JSON objects: one per line (JSONL), or from an array or a sequence of
// objects that span lines (JSON).
type jsonReader struct {
	*source
	o       Options
	format  Format
	columns []string
	index   map[string]int
	cells   []string
	set     []bool
	nested  []bool
	long    []byte // a row that does not fit into the window
	maxRow  int64  // bytes
	first   bool   // cells already holds the first row
	array   bool   // inside the brackets of an array
	ended   bool   // behind the closing bracket
	row     int64
	line    int64 // on which the row starts
	next    int64 // on which the next row starts, or later
	err     error
}

// openJSON reads the first row, so that its keys are the first columns.
func openJSON(src *source, format Format, o Options) (*jsonReader, error) {
	j := &jsonReader{source: src, o: o, format: format, index: map[string]int{}, maxRow: 4*o.MaxCellBytes + bufferSize, next: 1}
	for _, name := range o.Columns {
		j.addColumn(name)
	}
	if err := j.advance(); err == io.EOF {
		return nil, fault(o, "EMPTY_FILE", "the file has no rows", "upload a file with JSON objects, one for each row")
	} else if err != nil {
		return nil, err
	}
	j.first = true
	return j, nil
}

func (j *jsonReader) Format() Format    { return j.format }
func (j *jsonReader) Columns() []string { return j.columns }
func (j *jsonReader) Nested(i int) bool { return j.nested[i] }
func (j *jsonReader) Row() int64        { return j.row }
func (j *jsonReader) Line() int64       { return j.line }

func (j *jsonReader) Next() ([]string, error) {
	if j.err == nil && !j.first {
		j.err = j.advance()
	}
	j.first = false
	if j.err != nil {
		return nil, j.err
	}
	return j.cells, nil
}

func (j *jsonReader) advance() error {
	read := j.readLine
	if j.format.Kind == JSON {
		read = j.readObject
	}
	for {
		row, last, err := read()
		if err == io.EOF && j.row > 0 && len(j.columns) == 0 {
			return j.fault("NO_COLUMNS", "the rows have no keys", "", "each row must be an object with the same keys: {\"text\": \"...\", \"label\": \"...\"}")
		}
		if err != nil {
			return err
		}
		if row = bytes.TrimSpace(row); len(row) == 0 {
			continue
		}
		j.row++
		if j.row > j.o.MaxRows {
			return j.fault("TOO_MANY_ROWS", fmt.Sprintf("the file has more than %d rows", j.o.MaxRows),
				"", "raise dataset.max_rows, or upload a part of the file")
		}
		if err := j.parse(string(row), last); err != nil {
			return err
		}
		return nil
	}
}

// readLine returns the next line. last is true if it does not end with a line break.
func (j *jsonReader) readLine() (line []byte, last bool, err error) {
	j.line = j.next
	j.next++
	j.long = j.long[:0]
	for {
		w := j.window()
		i := bytes.IndexByte(w, '\n')
		switch {
		case i >= 0:
			j.pos += i + 1
			w = w[:i]
		case j.eof:
			if len(w) == 0 && len(j.long) == 0 {
				return nil, true, io.EOF
			}
			j.pos = j.end
			last = true
		default:
			if err := j.keep(); err != nil {
				return nil, false, err
			}
			continue
		}
		if len(j.long) > 0 {
			j.long = append(j.long, w...)
			w = j.long
		}
		return w, last, nil
	}
}

// readObject returns the next object of an array or a sequence. last is true if the file ends
// inside it.
func (j *jsonReader) readObject() (object []byte, last bool, err error) {
	if err := j.findObject(); err != nil {
		return nil, false, err
	}
	j.line, j.long = j.next, j.long[:0]
	depth, quoted, escaped := 0, false, false
	for {
		w := j.window()
		for i, c := range w {
			switch {
			case c == '\n':
				j.next++
			case escaped:
				escaped = false
			case quoted:
				escaped, quoted = c == '\\', c != '"'
			case c == '"':
				quoted = true
			case c == '{', c == '[':
				depth++
			case c == '}', c == ']':
				depth--
			}
			if depth == 0 {
				j.pos += i + 1
				if len(j.long) == 0 {
					return w[:i+1], false, nil
				}
				j.long = append(j.long, w[:i+1]...)
				return j.long, false, nil
			}
		}
		j.long = append(j.long, w...)
		j.pos = j.end
		if int64(len(j.long)) > j.maxRow {
			return nil, false, j.rowTooLong()
		}
		if j.eof {
			return j.long, true, nil
		}
		if err := j.fill(); err != nil {
			return nil, false, err
		}
	}
}

// findObject moves to the start of the next object and checks what stands before it.
func (j *jsonReader) findObject() error {
	comma := false
	for {
		more, err := j.more()
		if err != nil {
			return err
		}
		if !more {
			j.row++ // errors name the row that is missing
			if j.array && !j.ended {
				return j.fault("TRUNCATED", "the file ends inside the JSON array", "", "the file is truncated; upload it again")
			}
			j.row--
			return io.EOF
		}
		c := j.buf[j.pos]
		switch {
		case c == '\n':
			j.next++
		case c == ' ' || c == '\t' || c == '\r':
		case c == '[' && j.row == 0 && !j.array:
			j.array = true
		case c == ']' && j.array && !j.ended && !comma:
			j.ended = true
		case c == ',' && j.row > 0 && !comma && !j.ended:
			comma = true
		case c == '{' && !j.ended && (!j.array || comma == (j.row > 0)):
			return nil
		default:
			j.row++
			j.line = j.next
			return j.unexpected()
		}
		j.pos++
	}
}

// unexpected describes what stands where an object should start.
func (j *jsonReader) unexpected() error {
	if err := j.fillWindow(); err != nil {
		return err
	}
	w := j.window()
	p := objectParser{s: string(w[:min(len(w), 4096)])}
	if _, _, ok := p.value(); ok && !j.ended && w[0] != '{' {
		return j.fault("NOT_AN_OBJECT", fmt.Sprintf("the row is %s, not an object: %s", kindOf(p.s), clip(p.s[:p.i])),
			"", `each row must be an object: {"text": "...", "label": "..."}`)
	}
	return j.fault("BAD_JSON", fmt.Sprintf("the file is not valid JSON at %q", clip(p.s)), "", hintJSON)
}

const hintJSON = "jq . FILE shows what is invalid"

// keep moves the window to long if it is full, and reads more.
func (j *jsonReader) keep() error {
	if w := j.window(); len(w) == len(j.buf) {
		j.long = append(j.long, w...)
		j.pos = j.end
		if int64(len(j.long)) > j.maxRow {
			return j.rowTooLong()
		}
	}
	return j.fill()
}

// rowTooLong names the value that is too large if it can tell from the part read so far.
func (j *jsonReader) rowTooLong() error {
	j.row++
	if err := j.parse(string(bytes.TrimSpace(j.long)), true); err != nil && err.Code == "CELL_TOO_LARGE" {
		return err
	}
	return j.fault("ROW_TOO_LARGE", fmt.Sprintf("the row is longer than %d bytes", j.maxRow),
		"", "check for a missing quote or bracket; a value can have dataset.max_cell_bytes")
}

func (j *jsonReader) fault(code, message, column, hint string) *contract.Error {
	e := fault(j.o, code, message, hint)
	e.Row, e.Column = j.row, column
	if j.line != j.row {
		e.Message += fmt.Sprintf(" (line %d)", j.line)
	}
	return e
}
