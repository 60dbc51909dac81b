package table

import (
	"bytes"
	"fmt"
	"io"
	"strings"

	"github.com/tunemesh/tunemesh/api/contract"
)

// csvReader reads CSV and TSV. It splits a record directly if it has no quotes and lies
// completely in the window. Any other record goes through quotedRecord, cell by cell.
type csvReader struct {
	*source
	first   bool // cells already holds the first data row
	o       Options
	format  Format
	comma   byte
	columns []string
	cells   []string
	rec     []byte // unquoted cells of a record with quotes, concatenated
	ends    []int  // end of each cell in rec
	row     int64
	line    int64 // on which the record starts
	next    int64 // on which the next record starts
	err     error
}

// openCSV reads the header, which is on the given line.
func openCSV(src *source, format Format, o Options, line int64) (*csvReader, error) {
	c := &csvReader{source: src, o: o, format: format, comma: format.Delimiter[0], next: line}
	if err := c.record(); err == io.EOF {
		return nil, fault(o, "EMPTY_FILE", "the file has no header row", "upload a file with a header row and data rows")
	} else if err != nil {
		return nil, err
	}
	if err := c.checkText(); err != nil {
		return nil, err
	}
	if format.NoHeader {
		c.first = true
		for i := range c.cells {
			c.columns = append(c.columns, fmt.Sprintf("column_%d", i+1))
		}
		return c, nil
	}
	columns, err := headerNames(c.cells, o)
	if err != nil {
		return nil, err
	}
	c.columns = columns
	if n := orangeRows(src.window(), format.Delimiter, len(columns)); n > 0 {
		src.pos += n
		c.row, c.next, c.format.TypeRows = c.row+2, c.next+2, true
	}
	return c, nil
}

// headerNames checks the header and returns the trimmed column names. A column without a
// name gets the name "".
func headerNames(cells []string, o Options) ([]string, error) {
	if len(cells) > maxColumns {
		return nil, headerFault(o, "TOO_MANY_COLUMNS",
			fmt.Sprintf("the header has %d columns; the maximum is %d", len(cells), maxColumns), "", hintNotATable)
	}
	names := make([]string, len(cells))
	seen := make(map[string]int, len(cells))
	for i, cell := range cells {
		name := strings.TrimSpace(cell)
		if name == "" {
			continue // pandas writes its index without a name
		}
		if first, ok := seen[name]; ok {
			return nil, headerFault(o, "DUPLICATE_COLUMN",
				fmt.Sprintf("columns %d and %d have the same name", first+1, i+1), name, "rename or delete one of them")
		}
		seen[name] = i
		names[i] = strings.Clone(name)
	}
	if len(seen) == 0 {
		return nil, headerFault(o, "EMPTY_COLUMN_NAME", fmt.Sprintf("none of the %d columns has a name", len(cells)),
			"", "the first row must contain the column names")
	}
	return names, nil
}

const hintNotATable = "check that the file is a table with one header row"

func headerFault(o Options, code, message, column, hint string) *contract.Error {
	e := fault(o, code, message, hint)
	e.Row, e.Column = 1, column
	return e
}

func (c *csvReader) Format() Format    { return c.format }
func (c *csvReader) Columns() []string { return c.columns }
func (c *csvReader) Row() int64        { return c.row }
func (c *csvReader) Line() int64       { return c.line }
func (c *csvReader) Nested(int) bool   { return false }

func (c *csvReader) Next() ([]string, error) {
	if c.err != nil {
		return nil, c.err
	}
	if c.first {
		c.first = false
		return c.cells, nil
	}
	if err := c.advance(); err != nil {
		c.err = err
		return nil, err
	}
	return c.cells, nil
}

func (c *csvReader) advance() error {
	if err := c.record(); err == io.EOF && (c.row == 1 || c.format.TypeRows && c.row == 3) {
		return headerFault(c.o, "NO_ROWS", "the file has a header row but no data rows", "",
			"add data rows; if the first row is data, insert a row with the column names above it")
	} else if err != nil {
		return err
	}
	if c.row-1 > c.o.MaxRows {
		return c.fault(-1, "TOO_MANY_ROWS", fmt.Sprintf("the file has more than %d data rows", c.o.MaxRows),
			"raise dataset.max_rows, or upload a part of the file")
	}
	if len(c.cells) != len(c.columns) {
		return c.ragged(len(c.cells), "")
	}
	return c.checkText()
}

func (c *csvReader) ragged(n int, orMore string) error {
	hint := "each row needs as many cells as the header; put a cell that contains a delimiter or a line break in quotes"
	if c.source.eof && c.source.pos == c.source.end && n < len(c.columns) {
		hint = "this is the last row, so the file may be truncated; upload it again"
	}
	return c.fault(-1, "RAGGED_ROW", fmt.Sprintf("the row has %d cells%s, but the header has %d", n, orMore, len(c.columns)), hint)
}

// record reads the next record into cells and skips empty lines.
func (c *csvReader) record() error {
	for {
		c.line = c.next
		line, ok, err := c.plainLine()
		if err != nil {
			return err
		}
		if !ok {
			empty, err := c.quotedRecord()
			if err != nil {
				return err
			}
			if empty {
				continue
			}
			return nil
		}
		if len(line) == 0 {
			continue
		}
		c.row++
		return c.cut(string(line))
	}
}

// plainLine returns the next line if it has no quotes and fits into the window, and ok =
// false otherwise. It returns io.EOF at the end of the file.
func (c *csvReader) plainLine() (line []byte, ok bool, err error) {
	s := c.source
	for {
		w := s.window()
		i := bytes.IndexByte(w, '\n')
		if i < 0 && s.eof {
			if len(w) == 0 {
				return nil, false, io.EOF
			}
			i = len(w)
		}
		if i < 0 {
			if len(w) == len(s.buf) {
				return nil, false, nil
			}
			if err := s.fill(); err != nil {
				return nil, false, err
			}
			continue
		}
		if !c.format.LiteralQuotes && bytes.IndexByte(w[:i], '"') >= 0 {
			return nil, false, nil
		}
		s.pos = min(s.pos+i+1, s.end)
		c.next++
		line = w[:i]
		if i > 0 && line[i-1] == '\r' {
			line = line[:i-1]
		}
		return line, true, nil
	}
}

// cut splits a record without quotes into cells.
func (c *csvReader) cut(line string) error {
	c.cells = c.cells[:0]
	check := int64(len(line)) > c.o.MaxCellBytes
	for {
		i := strings.IndexByte(line, c.comma)
		cell := line
		if i >= 0 {
			cell = line[:i]
		}
		if check && int64(len(cell)) > c.o.MaxCellBytes {
			return c.tooLarge(len(c.cells), 0)
		}
		c.cells = append(c.cells, cell)
		if i < 0 {
			return nil
		}
		line = line[i+1:]
	}
}

// checkText returns an error for invalid UTF-8 and zero bytes.
func (c *csvReader) checkText() error {
	for i, cell := range c.cells {
		if err := textFault(cell, "cell"); err != nil {
			return c.fault(i, err.code, err.message, err.hint)
		}
	}
	return nil
}

// fault returns an error for the current row. index is the index of the cell, or -1.
func (c *csvReader) fault(index int, code, message, hint string) *contract.Error {
	e := fault(c.o, code, message, hint)
	e.Row = c.row
	if c.columns == nil && index >= 0 {
		e.Message = fmt.Sprintf("in the name of column %d: %s", index+1, message)
	} else if index >= 0 && index < len(c.columns) {
		e.Column = c.columns[index]
	} else if index >= 0 {
		e.Message = fmt.Sprintf("in cell %d, but the header has only %d columns: %s", index+1, len(c.columns), message)
	}
	if c.line != c.row {
		e.Message += fmt.Sprintf(" (the row starts on line %d)", c.line)
	}
	return e
}

// tooLarge returns the error for a cell above the size limit. opened is the line of its
// opening quote, or 0.
func (c *csvReader) tooLarge(index int, opened int64) error {
	message := fmt.Sprintf("the cell is larger than %d bytes", c.o.MaxCellBytes)
	hint := "shorten it, or raise dataset.max_cell_bytes"
	if opened > 0 {
		hint += fmt.Sprintf("; if it should be small, check for a missing closing quote: the cell starts on line %d", opened)
	}
	return c.fault(index, "CELL_TOO_LARGE", message, hint)
}
