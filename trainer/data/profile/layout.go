package profile

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/data/table"
)

// layout tells how a value could hold a whole table.
type layout int

const (
	noTable layout = iota
	rowList        // a list of several objects
	inside         // an object with such a list in one of its fields
	oneRow         // an object whose keys are column names
	column         // the values of one column, as a list or with the row numbers as keys
)

// layoutOf returns the layout of a value, and for inside, the field with the rows.
func layoutOf(cell string) (layout, string) {
	var list []json.RawMessage
	var fields map[string]json.RawMessage
	switch {
	case !looksLikeJSON(cell):
		return noTable, ""
	case isRecords([]byte(cell)):
		return rowList, ""
	case json.Unmarshal([]byte(cell), &list) == nil:
		return column, ""
	case json.Unmarshal([]byte(cell), &fields) != nil || len(fields) == 0:
		return noTable, ""
	}
	numbered := true
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if isRecords(fields[name]) {
			return inside, name
		}
		_, err := strconv.Atoi(name)
		numbered = numbered && err == nil
	}
	if numbered {
		return column, ""
	}
	return oneRow, ""
}

// isRecords reports whether a value is a list of several objects.
func isRecords(value []byte) bool {
	var rows []map[string]json.RawMessage
	return json.Unmarshal(value, &rows) == nil && len(rows) > 1
}

// refuseOneObject returns an error if the file is a single JSON object that holds the whole table.
func (p *Profile) refuseOneObject() error {
	if p.Rows != 1 || p.Format.Kind != table.JSON && p.Format.Kind != table.JSONL {
		return nil
	}
	if slices.ContainsFunc(p.Columns, func(c Column) bool { return c.chat }) {
		return nil // one conversation, perhaps with a list of tools
	}
	e := &contract.Error{Class: contract.ClassBadInput, Code: "ROWS_IN_FIELD", File: p.File, Row: 1}
	count := map[layout]int{}
	var names []string
	for _, c := range p.Columns {
		count[c.layout]++
		names = append(names, c.Name)
		path := fmt.Sprintf(".[%q]", c.Name)
		switch c.layout {
		case rowList:
			e.Message = "the file is one JSON object, whose rows are in this field"
		case inside:
			e.Message = fmt.Sprintf("the file is one JSON object, whose rows are in this field, under %q", c.rowsIn)
			path += fmt.Sprintf("[%q]", c.rowsIn)
		default:
			continue
		}
		e.Column, e.Hint = c.Name, fmt.Sprintf("write the rows alone: jq '%s' FILE > NEW.json", path)
		return e
	}
	switch {
	case len(names) < 2:
		return nil
	case count[oneRow] == len(names):
		e.Message = "the file is one JSON object with a field for each row, not a list of rows"
		e.Hint = "write the rows alone: jq -c '.[]' FILE > NEW.jsonl"
	case count[column] == len(names):
		e.Message = "the file is one JSON object with a field for each column, not a list of rows"
		orient := ""
		if slices.Equal(names, []string{"columns", "index", "data"}) {
			orient = ", orient='split'"
		}
		e.Hint = "write one row per line; with pandas: pd.read_json('FILE'" + orient + ").to_json('NEW.jsonl', orient='records', lines=True)"
	default:
		return nil
	}
	return e
}
