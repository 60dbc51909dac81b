package table

import (
	"errors"
	"fmt"
	"io"

	"github.com/tunemesh/tunemesh/api/contract"
)

// Kinds of files.
const (
	CSV     = "csv"
	TSV     = "tsv"
	JSONL   = "jsonl" // one object per line
	JSON    = "json"  // an array of objects, or objects that span lines
	Parquet = "parquet"
	Text    = "text" // one text per line or per paragraph

	FastText = "fasttext" // lines such as "__label__spam Win a prize"
)

// Limits that no option changes.
const (
	maxColumns  = 10_000
	maxRowBytes = 64 << 20 // in addition to one cell of maximum size
	bufferSize  = 256 << 10
)

// Format is the format of a file.
type Format struct {
	Kind        string `json:"kind"`                  // csv, tsv, jsonl, json, parquet, text or fasttext
	Delimiter   string `json:"delimiter,omitempty"`   // of csv and tsv
	NoHeader    bool   `json:"no_header,omitempty"`   // the first row of csv and tsv is data
	BOM         bool   `json:"bom,omitempty"`         // the file starts with U+FEFF
	Encoding    string `json:"encoding,omitempty"`    // utf-16 or windows-1252; empty: UTF-8
	Compression string `json:"compression,omitempty"` // gzip or zstd
	Paragraphs  bool   `json:"paragraphs,omitempty"`  // a text file has one text per paragraph
	// LiteralQuotes is set if quotes in a tsv file are part of the texts and do not enclose cells.
	LiteralQuotes bool `json:"literal_quotes,omitempty"`
	TypeRows      bool `json:"type_rows,omitempty"` // below the header are Orange's two rows with types

	separatorLine int  // bytes of Excel's first line "sep=;"
	spacedQuotes  bool // see the function
}

// Options set how to read a file. The zero value detects everything.
type Options struct {
	Name          string // file name, for messages and format detection
	Kind          string // "", "auto" or one of the kinds
	Delimiter     string // of csv; detected if empty
	NoHeader      bool   // the first row of csv and tsv is data
	LiteralQuotes bool   // quotes in a tsv file are part of the texts
	Encoding      string // Windows1252, or empty for UTF-8 and UTF-16 with a byte order mark
	MaxCellBytes  int64  // default 1 MiB
	MaxRows       int64  // data rows; default 10,000,000
	// Columns lists the columns that the caller needs. The readers of JSON and Parquet
	// skip all others. If it is empty, they read every column.
	Columns []string
}

// Reader reads the rows of a file.
type Reader interface {
	// Format returns the detected or given format.
	Format() Format
	// Columns returns the names of the columns. A CSV column without a name has the
	// name "". For JSON, later rows can add columns.
	Columns() []string
	// Nested reports whether a column had an object or a list so far. The cell then
	// holds its JSON text.
	Nested(column int) bool
	// Next returns the cells of the next row, one for each column. The next call
	// reuses the slice but not the strings. Next returns io.EOF at the end of the
	// file. Any other error is final and either a *contract.Error or an error of the
	// underlying reader.
	Next() ([]string, error)
	// Row returns the number of the current row, counted from 1. A CSV header is
	// row 1.
	Row() int64
	// Line returns the line on which the current row starts, counted from 1.
	Line() int64
	// Offset returns the number of bytes of the file consumed.
	Offset() int64
	// Close releases the reader's memory and temporary files. It does not close the
	// file given to Open.
	Close() error
}

// Open detects the format, reads the header and returns a Reader. If r is an *os.File,
// Parquet is read in place; otherwise it goes through a temporary file.
func Open(r io.Reader, o Options) (Reader, error) {
	if o.MaxCellBytes <= 0 {
		o.MaxCellBytes = 1 << 20
	}
	if o.MaxRows <= 0 {
		o.MaxRows = 10_000_000
	}
	in, err := unwrap(r, o)
	if err != nil {
		return nil, err
	}
	reader, err := open(in, o)
	if err != nil {
		in.close()
		return nil, err
	}
	return reader, nil
}

func open(in *input, o Options) (Reader, error) {
	if in.format.Kind == Parquet {
		return openParquet(in, o)
	}
	src := &source{input: in, buf: make([]byte, bufferSize)}
	if err := src.fillWindow(); err != nil {
		return nil, err
	}
	format, err := detect(src.window(), src.eof, in.format, o)
	if err != nil {
		return nil, err
	}
	if format.BOM && format.Encoding == "" {
		src.pos += len(utf8BOM)
	}
	line := int64(1)
	if format.separatorLine > 0 {
		src.pos += format.separatorLine
		line++
	}
	switch format.Kind {
	case JSONL, JSON:
		return openJSON(src, format, o)
	case Text:
		return openText(src, format, o), nil
	case FastText:
		return &fastTextReader{textReader: openText(src, format, o)}, nil
	}
	return openCSV(src, format, o, line)
}

// source is a sliding window over the text of a file.
type source struct {
	*input
	buf      []byte
	pos, end int
	offset   int64
	eof      bool
}

func (s *source) window() []byte { return s.buf[s.pos:s.end] }

// Offset returns the number of bytes of the file consumed. For compressed and converted
// files, it includes the bytes in the window.
func (s *source) Offset() int64 {
	if s.converted {
		return s.read
	}
	return s.offset - int64(s.end-s.pos)
}

func (s *source) Close() error { return s.close() }

// fill moves the unread bytes to the front of the buffer and reads more, once. It does
// nothing if the window is full or the file has ended.
func (s *source) fill() error {
	if s.eof {
		return nil
	}
	if s.pos > 0 {
		s.end = copy(s.buf, s.buf[s.pos:s.end])
		s.pos = 0
	}
	for tries := 0; s.end < len(s.buf); tries++ {
		n, err := s.text.Read(s.buf[s.end:])
		s.end += n
		s.offset += int64(n)
		if errors.Is(err, io.EOF) {
			s.eof = true
			return nil
		}
		if err != nil {
			return err
		}
		if n > 0 {
			return nil
		}
		if tries == 100 {
			return io.ErrNoProgress
		}
	}
	return nil
}

// fillWindow reads until the window is full or the file ends.
func (s *source) fillWindow() error {
	for !s.eof && s.end-s.pos < len(s.buf) {
		if err := s.fill(); err != nil {
			return err
		}
	}
	return nil
}

// more reports whether there is another byte at pos. It reads more if needed.
func (s *source) more() (bool, error) {
	for s.pos == s.end {
		if s.eof {
			return false, nil
		}
		if err := s.fill(); err != nil {
			return false, err
		}
	}
	return true, nil
}

// fault returns an error about the user's file.
func fault(o Options, code, message, hint string) *contract.Error {
	return &contract.Error{Class: contract.ClassBadInput, Code: code, Message: message, File: o.Name, Hint: hint}
}

// String describes the format for people: "csv with \";\" as delimiter, gzip".
func (f Format) String() string {
	s := f.Kind
	if f.Kind == CSV && f.Delimiter != "," {
		s += fmt.Sprintf(" with %q as delimiter", f.Delimiter)
	}
	if f.Kind == Text && f.Paragraphs {
		s += " with one text per paragraph"
	} else if f.Kind == Text {
		s += " with one text per line"
	}
	for _, more := range []string{f.Encoding, f.Compression} {
		if more != "" {
			s += ", " + more
		}
	}
	return s
}
