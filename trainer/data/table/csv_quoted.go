package table

import (
	"bytes"
	"fmt"
)

// quotedRecord reads a record that has quotes or is larger than the window, cell by cell.
// empty is true if it was an empty line, which does not count as a record.
func (c *csvReader) quotedRecord() (empty bool, err error) {
	c.row++ // errors must name this record
	c.rec, c.ends = c.rec[:0], c.ends[:0]
	quotes := false
	for {
		if err := c.skipSpaces(); err != nil {
			return false, err
		}
		more, err := c.source.more()
		if err != nil {
			return false, err
		}
		last := true
		if !more {
			// the file ends after a delimiter: the last cell is empty
		} else if c.source.buf[c.source.pos] == '"' && !c.format.LiteralQuotes {
			quotes = true
			last, err = c.quotedCell()
		} else {
			last, err = c.plainCell()
		}
		if err != nil {
			return false, err
		}
		c.ends = append(c.ends, len(c.rec))
		if last {
			break
		}
		if c.columns == nil && len(c.ends) > maxColumns {
			return false, headerFault(c.o, "TOO_MANY_COLUMNS", fmt.Sprintf("the header has more than %d columns", maxColumns), "", hintNotATable)
		}
		if c.columns != nil && len(c.ends) > len(c.columns)+1000 {
			return false, c.ragged(len(c.ends), " or more")
		}
	}
	if len(c.ends) == 1 && len(c.rec) == 0 && !quotes {
		c.row--
		return true, nil
	}
	text, start := string(c.rec), 0
	c.cells = c.cells[:0]
	for _, end := range c.ends {
		c.cells = append(c.cells, text[start:end])
		start = end
	}
	return false, nil
}

// skipSpaces skips the spaces before a cell in quotes, if the file has them.
func (c *csvReader) skipSpaces() error {
	if !c.format.spacedQuotes {
		return nil
	}
	for {
		w := c.source.window()
		cell := bytes.TrimLeft(w, " ")
		if len(cell) > 0 || c.source.eof || len(w) == len(c.source.buf) {
			if bytes.HasPrefix(cell, []byte{'"'}) {
				c.source.pos += len(w) - len(cell)
			}
			return nil
		}
		if err := c.source.fill(); err != nil {
			return err
		}
	}
}

// take appends the next n bytes of the window to the cell that started at start.
func (c *csvReader) take(n, start int, opened int64) error {
	c.rec = append(c.rec, c.source.buf[c.source.pos:c.source.pos+n]...)
	c.source.pos += n
	if int64(len(c.rec)-start) > c.o.MaxCellBytes {
		return c.tooLarge(len(c.ends), opened)
	}
	if int64(len(c.rec)) > maxRowBytes+c.o.MaxCellBytes {
		return c.fault(-1, "ROW_TOO_LARGE", fmt.Sprintf("the row is larger than %d bytes", maxRowBytes),
			fmt.Sprintf("check for a missing closing quote, and whether the delimiter really is %q", c.comma))
	}
	return nil
}

// plainCell reads a cell that does not start with a quote. last is true if it is the last
// cell of its record.
func (c *csvReader) plainCell() (last bool, err error) {
	start := len(c.rec)
	for {
		more, err := c.source.more()
		if err != nil {
			return false, err
		}
		if !more {
			c.dropCR(start)
			return true, nil
		}
		w := c.source.window()
		i := 0
		for i < len(w) && w[i] != c.comma && w[i] != '\n' {
			i++
		}
		if err := c.take(i, start, 0); err != nil {
			return false, err
		}
		if i == len(w) {
			continue
		}
		c.source.pos++
		if w[i] == '\n' {
			c.next++
			c.dropCR(start)
			return true, nil
		}
		return false, nil
	}
}

func (c *csvReader) dropCR(start int) {
	if n := len(c.rec); n > start && c.rec[n-1] == '\r' {
		c.rec = c.rec[:n-1]
	}
}

// quotedCell reads a cell in quotes. Two quotes inside the cell stand for one.
func (c *csvReader) quotedCell() (last bool, err error) {
	start, opened := len(c.rec), c.next
	c.source.pos++
	for {
		more, err := c.source.more()
		if err != nil {
			return false, err
		}
		if !more {
			return false, c.fault(len(c.ends), "TRUNCATED", fmt.Sprintf("the file ends inside a quoted cell that starts on line %d", opened),
				"if the file is truncated, upload it again; otherwise add the missing closing quote")
		}
		w := c.source.window()
		i := bytes.IndexByte(w, '"')
		n := i
		if i < 0 {
			n = len(w)
		}
		c.next += int64(bytes.Count(w[:n], []byte{'\n'}))
		if err := c.take(n, start, opened); err != nil {
			return false, err
		}
		if i < 0 {
			continue
		}
		c.source.pos++ // the quote
		if more, err = c.source.more(); err != nil {
			return false, err
		}
		if more && c.source.buf[c.source.pos] == '"' {
			if err := c.take(1, start, opened); err != nil {
				return false, err
			}
			continue
		}
		if !more {
			return true, nil
		}
		return c.afterQuote(opened)
	}
}

// afterQuote reads the delimiter or line break after a closing quote.
func (c *csvReader) afterQuote(opened int64) (last bool, err error) {
	b := c.source.buf[c.source.pos]
	c.source.pos++
	if b == '\r' {
		more, err := c.source.more()
		if err != nil {
			return false, err
		}
		if !more {
			return true, nil
		}
		if b = c.source.buf[c.source.pos]; b == '\n' {
			c.source.pos++
		} else {
			b = '\r'
		}
	}
	switch b {
	case c.comma:
		return false, nil
	case '\n':
		c.next++
		return true, nil
	}
	return false, c.fault(len(c.ends), "BAD_QUOTE", fmt.Sprintf("%q follows the closing quote of the cell that starts on line %d; want a delimiter or a line break", b, opened),
		`double the quotes inside a quoted cell: "say ""hello"" to me"`)
}
