package table

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/parquet-go/parquet-go"

	"github.com/tunemesh/tunemesh/api/contract"
)

// parquetRows is the number of rows that are decoded at a time.
const parquetRows = 64

// parquetReader reads the row groups of a Parquet file one after the other, and page by page.
type parquetReader struct {
	in      *input
	o       Options
	format  Format
	size    int64
	file    *parquet.File
	columns []string
	fields  []*parquet.Column // of the columns
	leaves  [][2]int          // first leaf of each column, and the one behind its last
	plain   []bool            // columns whose type is no group or list
	binary  []bool            // columns with binary data so far
	groups  []parquet.RowGroup
	rows    parquet.Rows
	batch   []parquet.Row
	rest    []parquet.Row // of batch
	cells   []string
	values  [][]parquet.Value // of the current row, by leaf
	row     int64
	err     error
}

func openParquet(in *input, o Options) (reader Reader, err error) {
	defer recovered(o, &err)
	f, size, err := in.seekable()
	if err != nil {
		return nil, err
	}
	if err := checkSchema(f, size, o); err != nil {
		return nil, err
	}
	file, err := parquet.OpenFile(f, size, parquet.SkipPageIndex(true), parquet.SkipBloomFilters(true), parquet.ReadBufferSize(bufferSize))
	if err != nil {
		return nil, fault(o, "BAD_PARQUET", "the Parquet file is damaged: "+err.Error(), "the file may be truncated; upload it again")
	}
	p := &parquetReader{in: in, o: o, format: in.format, size: size, file: file,
		groups: file.RowGroups(), batch: make([]parquet.Row, parquetRows)}
	if len(file.Root().Columns()) > maxColumns {
		return nil, fault(o, "TOO_MANY_COLUMNS", fmt.Sprintf("the file has more than %d columns", maxColumns), "remove columns")
	}
	leaf := 0
	for _, c := range file.Root().Columns() {
		first := leaf
		leaf += countLeaves(c)
		if len(o.Columns) > 0 && !slices.Contains(o.Columns, c.Name()) {
			continue
		}
		p.columns, p.fields, p.leaves = append(p.columns, c.Name()), append(p.fields, c), append(p.leaves, [2]int{first, leaf})
		p.plain, p.binary = append(p.plain, c.Leaf() && !c.Repeated()), append(p.binary, false)
	}
	p.cells, p.values = make([]string, len(p.columns)), make([][]parquet.Value, leaf)
	if file.NumRows() == 0 {
		return nil, fault(o, "NO_ROWS", "the file has no rows", "upload a file with data rows")
	}
	return p, nil
}

// recovered turns a panic of the Parquet library, which it has for some damaged files, into
// an error.
func recovered(o Options, err *error) {
	if r := recover(); r != nil {
		*err = fault(o, "BAD_PARQUET", fmt.Sprintf("the Parquet file is damaged: %v", r), "write the file again")
	}
}

func countLeaves(c *parquet.Column) int {
	if c.Leaf() {
		return 1
	}
	n := 0
	for _, child := range c.Columns() {
		n += countLeaves(child)
	}
	return n
}

func (p *parquetReader) Format() Format    { return p.format }
func (p *parquetReader) Columns() []string { return p.columns }
func (p *parquetReader) Nested(i int) bool { return !p.plain[i] || p.binary[i] }
func (p *parquetReader) Row() int64        { return p.row }
func (p *parquetReader) Line() int64       { return p.row }

// Offset estimates the bytes read from the number of rows.
func (p *parquetReader) Offset() int64 {
	return int64(float64(p.size) * float64(p.row) / float64(p.file.NumRows()))
}

func (p *parquetReader) Close() error {
	var err error
	if p.rows != nil {
		err = p.rows.Close()
		p.rows = nil
	}
	return errors.Join(err, p.in.close())
}

func (p *parquetReader) Next() ([]string, error) {
	if p.err == nil {
		p.err = p.advance()
	}
	if p.err != nil {
		return nil, p.err
	}
	return p.cells, nil
}

func (p *parquetReader) advance() (err error) {
	defer recovered(p.o, &err)
	for len(p.rest) == 0 {
		if err := p.fill(); err != nil {
			return err
		}
	}
	row := p.rest[0]
	p.rest = p.rest[1:]
	p.row++
	if p.row > p.o.MaxRows {
		return p.fault("TOO_MANY_ROWS", fmt.Sprintf("the file has more than %d rows", p.o.MaxRows),
			"", "raise dataset.max_rows, or upload a part of the file")
	}
	row.Range(func(leaf int, values []parquet.Value) bool {
		p.values[leaf] = values
		return true
	})
	for i, field := range p.fields {
		values := p.values[p.leaves[i][0]:p.leaves[i][1]]
		cell := ""
		if !p.plain[i] {
			cell = string(appendJSON(nil, field, values, level{}))
			if cell == "null" {
				cell = ""
			}
		} else if v := values[0][0]; !v.IsNull() {
			var text bool
			cell, text = leafText(field, v)
			p.binary[i] = p.binary[i] || !text
		}
		if int64(len(cell)) > p.o.MaxCellBytes {
			return p.fault("CELL_TOO_LARGE", fmt.Sprintf("the value is larger than %d bytes", p.o.MaxCellBytes),
				p.columns[i], "shorten it, or raise dataset.max_cell_bytes")
		}
		if e := textFault(cell, "value"); e != nil {
			return p.fault(e.code, e.message, p.columns[i], e.hint)
		}
		p.cells[i] = cell
	}
	return nil
}

// fill decodes the next rows.
func (p *parquetReader) fill() error {
	if p.rows == nil {
		if len(p.groups) == 0 {
			if p.row != p.file.NumRows() {
				return p.fault("BAD_PARQUET",
					fmt.Sprintf("the Parquet file is damaged: it has %d rows instead of %d", p.row, p.file.NumRows()), "", "write the file again")
			}
			return io.EOF
		}
		p.rows, p.groups = p.groups[0].Rows(), p.groups[1:]
	}
	n, err := p.rows.ReadRows(p.batch)
	p.rest = p.batch[:n]
	if n == 0 && err == nil {
		err = io.ErrNoProgress
	}
	if errors.Is(err, io.EOF) {
		if n > 0 {
			return nil // the next call returns io.EOF again
		}
		err = p.rows.Close()
		p.rows = nil
	}
	if err != nil {
		p.row++
		return p.fault("BAD_PARQUET", "the Parquet file is damaged: "+err.Error(), "", "write the file again")
	}
	return nil
}

func (p *parquetReader) fault(code, message, column, hint string) *contract.Error {
	e := fault(p.o, code, message, hint)
	e.Row, e.Column = p.row, column
	return e
}
