package assistant

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"io"
	"slices"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/data/profile"
	"github.com/tunemesh/tunemesh/trainer/data/table"
)

// Rewrite returns a copy of a file with the accepted proposals in effect. All other rows stay byte for
// byte as they are.
func Rewrite(p profile.Profile, name string, data []byte, accepted []Proposal) ([]byte, error) {
	change := map[int64]Proposal{}
	for _, a := range accepted {
		change[a.Row] = a
	}
	f, err := openFile(p, name, data)
	if err != nil {
		return nil, err
	}
	return f.rewrite(func(r fileRow) ([]byte, error) {
		a, touched := change[r.number]
		switch {
		case !touched:
			return r.line, nil
		case a.Better != "":
			return relabeled(p.Format, f.columns, r.cells, r.line, p.Roles.Target.Column, a.Better)
		}
		return nil, nil
	})
}

// dataFile is a file whose rows can be replaced one by one.
type dataFile struct {
	head    []byte // everything before the first row
	columns []string
	rows    []fileRow
}

type fileRow struct {
	number int64    // in the file, counted from 1; a header is row 1
	line   []byte   // as in the file, which can be several lines
	cells  []string // by column
}

func openFile(p profile.Profile, name string, data []byte) (*dataFile, error) {
	f := p.Format
	if f.Kind != table.CSV && f.Kind != table.TSV && f.Kind != table.JSONL || f.Compression != "" || f.Encoding != "" {
		return nil, &contract.Error{Class: contract.ClassUnsupported, Code: "UNSUPPORTED_FORMAT", File: name,
			Message: "only CSV, TSV and JSONL files in UTF-8 can be rewritten, and this is " + f.String(), Hint: "convert it first"}
	}
	r, err := table.Open(bytes.NewReader(data), p.OptionsAgain(name, contract.Config{}.WithDefaults()))
	if err != nil {
		return nil, err
	}
	defer r.Close()
	starts := lineStarts(data)
	out := &dataFile{}
	var from []int // the bytes at which the rows begin
	for {
		cells, err := r.Next()
		if err == io.EOF {
			break
		}
		if err != nil {
			return nil, err
		}
		from = append(from, starts[min(int(r.Line())-1, len(starts)-1)])
		out.rows = append(out.rows, fileRow{number: r.Row(), cells: slices.Clone(cells)})
	}
	from = append(from, len(data))
	out.columns = r.Columns() // JSON has them all only at the end
	out.head = data[:from[0]]
	for i := range out.rows {
		out.rows[i].line = data[from[i]:from[i+1]]
	}
	return out, nil
}

// rewrite returns the file with the lines that change returns for each row.
func (f *dataFile) rewrite(change func(fileRow) ([]byte, error)) ([]byte, error) {
	out := slices.Clone(f.head)
	for _, r := range f.rows {
		line, err := change(r)
		if err != nil {
			return nil, fmt.Errorf("row %d: %w", r.number, err)
		}
		out = append(out, line...)
	}
	return out, nil
}

func lineStarts(data []byte) []int {
	starts := []int{0}
	for i, c := range data {
		if c == '\n' {
			starts = append(starts, i+1)
		}
	}
	return starts
}

// relabeled returns a row with another label.
func relabeled(f table.Format, columns, cells []string, line []byte, column, label string) ([]byte, error) {
	if f.Kind == table.JSONL {
		key, err := json.Marshal(column)
		if err != nil {
			return nil, err
		}
		value, err := quoted(label)
		if err != nil {
			return nil, err
		}
		_, after, found := bytes.Cut(line, key)
		colon := bytes.IndexByte(after, ':')
		var old json.RawMessage
		if !found || colon < 0 || json.NewDecoder(bytes.NewReader(after[colon+1:])).Decode(&old) != nil {
			return nil, fmt.Errorf("cannot find the label in %q", column)
		}
		at := len(line) - len(after) + colon + 1
		at += bytes.Index(line[at:], old)
		return append(append(append([]byte(nil), line[:at]...), value...), line[at+len(old):]...), nil
	}
	for i, name := range columns {
		if name == column && i < len(cells) {
			cells[i] = label
		}
	}
	return separated(f, cells, line)
}

// separated returns the line of a CSV or TSV file with these cells. old is the line that it replaces.
func separated(f table.Format, cells []string, old []byte) ([]byte, error) {
	var b bytes.Buffer
	w := csv.NewWriter(&b)
	w.Comma = []rune(f.Delimiter + "\t")[0]
	w.UseCRLF = bytes.HasSuffix(old, []byte("\r\n"))
	if err := w.Write(cells); err != nil {
		return nil, err
	}
	w.Flush()
	return b.Bytes(), w.Error()
}

// quoted returns a text as a JSON string, with <, > and & as they are.
func quoted(text string) ([]byte, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	err := e.Encode(text)
	return bytes.TrimSuffix(b.Bytes(), []byte("\n")), err
}
