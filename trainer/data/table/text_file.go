package table

import (
	"bytes"
	"fmt"
	"io"
	"strings"

	"github.com/tunemesh/tunemesh/api/contract"
)

// TextColumn is the name of the only column of a plain text file.
const TextColumn = "text"

// textReader reads a plain text file: one text per line, or one per paragraph. It removes
// only the line end after a text.
type textReader struct {
	*source
	o          Options
	format     Format
	row        int64
	line, next int64
	cells      [1]string
	err        error
}

func openText(src *source, format Format, o Options) *textReader {
	return &textReader{source: src, o: o, format: format, next: 1}
}

func (t *textReader) Format() Format    { return t.format }
func (t *textReader) Columns() []string { return []string{TextColumn} }
func (t *textReader) Nested(int) bool   { return false }
func (t *textReader) Row() int64        { return t.row }
func (t *textReader) Line() int64       { return t.line }

func (t *textReader) Next() ([]string, error) {
	if t.err == nil {
		t.err = t.advance()
	}
	return t.cells[:], t.err
}

func (t *textReader) advance() error {
	var text strings.Builder
	cr := false // the line before ended with CRLF
	for {
		line, err := t.nextLine()
		if err != nil && (err != io.EOF || text.Len() == 0) {
			return err
		}
		blank := len(bytes.TrimSpace(line)) == 0
		if blank && text.Len() == 0 {
			continue
		}
		if err == nil && !blank {
			if text.Len() == 0 {
				t.row, t.line = t.row+1, t.next-1
			} else if cr {
				text.WriteString("\r\n")
			} else {
				text.WriteByte('\n')
			}
			line, cr = bytes.CutSuffix(line, []byte{'\r'})
			text.Write(line)
			if int64(text.Len()) > t.o.MaxCellBytes {
				return t.fault("CELL_TOO_LARGE", fmt.Sprintf("the text is larger than %d bytes", t.o.MaxCellBytes),
					"divide it with empty lines, or raise dataset.max_cell_bytes")
			}
		}
		if err != nil || blank || !t.format.Paragraphs {
			break
		}
	}
	if t.row > t.o.MaxRows {
		return t.fault("TOO_MANY_ROWS", fmt.Sprintf("the file has more than %d texts", t.o.MaxRows),
			"raise dataset.max_rows, or upload a part of the file")
	}
	t.cells[0] = text.String()
	if e := textFault(t.cells[0], "text"); e != nil {
		return t.fault(e.code, e.message, e.hint)
	}
	return nil
}

// nextLine returns a line without its LF.
func (t *textReader) nextLine() ([]byte, error) {
	var long []byte
	for {
		w := t.window()
		i := bytes.IndexByte(w, '\n')
		switch {
		case i >= 0:
			t.pos += i + 1
			w = w[:i]
		case t.eof && len(w)+len(long) == 0:
			return nil, io.EOF
		case t.eof:
			t.pos = t.end
		case len(w) == len(t.buf) && int64(len(long)) <= t.o.MaxCellBytes:
			long = append(long, w...)
			t.pos = t.end
			continue
		case len(w) == len(t.buf):
			t.row, t.line = t.row+1, t.next
			return nil, t.fault("CELL_TOO_LARGE", fmt.Sprintf("the line is longer than %d bytes", t.o.MaxCellBytes),
				"divide it, or raise dataset.max_cell_bytes")
		default:
			if err := t.fill(); err != nil {
				return nil, err
			}
			continue
		}
		t.next++
		if len(long) > 0 {
			w = append(long, w...)
		}
		return w, nil
	}
}

func (t *textReader) fault(code, message, hint string) *contract.Error {
	e := fault(t.o, code, message, hint)
	e.Row = t.row
	if t.line != t.row {
		e.Message += fmt.Sprintf(" (line %d)", t.line)
	}
	return e
}
