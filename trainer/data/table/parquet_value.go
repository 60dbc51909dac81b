package table

import (
	"encoding/json"
	"fmt"
	"math/big"
	"slices"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/format"
)

// level is a position in a record: the repetition and definition levels of the nodes above
// (Dremel, VLDB 2010).
type level struct{ repetition, definition int }

// appendJSON appends the value of a column as JSON. values has the values of each of its
// leaves.
func appendJSON(b []byte, c *parquet.Column, values [][]parquet.Value, at level) []byte {
	if c.Optional() {
		at.definition++
		if values[0][0].DefinitionLevel() < at.definition {
			return append(b, "null"...)
		}
	}
	if c.Repeated() {
		return appendList(b, c, values, at)
	}
	return appendOne(b, c, values, at)
}

// appendList appends the elements of a repeated column. An element starts at each value with
// the column's repetition level.
func appendList(b []byte, c *parquet.Column, values [][]parquet.Value, at level) []byte {
	at.repetition++
	at.definition++
	b = append(b, '[')
	if values[0][0].DefinitionLevel() >= at.definition {
		rest := slices.Clone(values)
		for n := 0; len(rest[0]) > 0; n++ {
			element := make([][]parquet.Value, len(rest))
			for i, leaf := range rest {
				end := 1
				for end < len(leaf) && leaf[end].RepetitionLevel() > at.repetition {
					end++
				}
				element[i], rest[i] = leaf[:end], leaf[end:]
			}
			if n > 0 {
				b = append(b, ',')
			}
			b = appendOne(b, c, element, at)
		}
	}
	return append(b, ']')
}

func appendOne(b []byte, c *parquet.Column, values [][]parquet.Value, at level) []byte {
	if c.Leaf() {
		return appendLeaf(b, c, values[0][0])
	}
	children := c.Columns()
	if len(children) == 1 &&
		(children[0].Repeated() || c.Repeated() && slices.Contains([]string{"element", "item", "array_element"}, children[0].Name())) {
		// Lists are stored as a group with a repeated group of one element.
		return appendJSON(b, children[0], values, at)
	}
	b = append(b, '{')
	for i, child := range children {
		if i > 0 {
			b = append(b, ',')
		}
		b = appendString(b, child.Name())
		b = append(b, ':')
		n := countLeaves(child)
		b = appendJSON(b, child, values[:n], at)
		values = values[n:]
	}
	return append(b, '}')
}

func appendLeaf(b []byte, c *parquet.Column, v parquet.Value) []byte {
	text, _ := leafText(c, v)
	switch v.Kind() {
	case parquet.Boolean, parquet.Int32, parquet.Int64, parquet.Float, parquet.Double:
		if json.Valid([]byte(text)) { // not for dates, NaN and infinity
			return append(b, text...)
		}
	}
	return appendString(b, text)
}

// appendString appends a JSON string with as few escapes as possible. Invalid UTF-8 stays,
// so that the reader can report it.
func appendString(b []byte, s string) []byte {
	b = append(b, '"')
	for _, c := range []byte(s) {
		switch {
		case c == '"' || c == '\\':
			b = append(b, '\\', c)
		case c == '\n':
			b = append(b, '\\', 'n')
		case c < ' ':
			b = fmt.Appendf(b, "\\u%04x", c)
		default:
			b = append(b, c)
		}
	}
	return append(b, '"')
}

// leafText returns a value as text. ok is false for binary data, of which it tells only the
// size.
func leafText(c *parquet.Column, v parquet.Value) (text string, ok bool) {
	var kind format.LogicalTypeValue
	if t := c.Type().LogicalType(); t != nil {
		kind = t.Value
	}
	switch t := kind.(type) {
	case *format.DateType:
		return time.Unix(int64(v.Int32())*24*60*60, 0).UTC().Format(time.DateOnly), true
	case *format.TimestampType:
		return timestamp(t, v.Int64()).UTC().Format("2006-01-02T15:04:05.999999999"), true
	case *format.DecimalType:
		if v.Kind() == parquet.Int32 || v.Kind() == parquet.Int64 || len(v.ByteArray()) <= maxDecimalBytes {
			return decimal(v, int(t.Scale)), true
		}
		kind = nil // it is no number
	case *format.IntType:
		if !t.IsSigned && v.Kind() == parquet.Int32 {
			return strconv.FormatUint(uint64(v.Uint32()), 10), true
		} else if !t.IsSigned {
			return strconv.FormatUint(v.Uint64(), 10), true
		}
	}
	switch v.Kind() {
	case parquet.Boolean:
		return strconv.FormatBool(v.Boolean()), true
	case parquet.Int32:
		return strconv.FormatInt(int64(v.Int32()), 10), true
	case parquet.Int64:
		return strconv.FormatInt(v.Int64(), 10), true
	case parquet.Float:
		return strconv.FormatFloat(float64(v.Float()), 'g', -1, 32), true
	case parquet.Double:
		return strconv.FormatFloat(v.Double(), 'g', -1, 64), true
	case parquet.ByteArray, parquet.FixedLenByteArray:
		if data := v.ByteArray(); kind == nil && !utf8.Valid(data) {
			return fmt.Sprintf("(%d bytes of binary data)", len(data)), false
		}
		return string(v.ByteArray()), true
	}
	return v.String(), true
}

func timestamp(t *format.TimestampType, n int64) time.Time {
	switch t.Unit.Value.(type) {
	case *format.MilliSeconds:
		return time.UnixMilli(n)
	case *format.MicroSeconds:
		return time.UnixMicro(n)
	}
	return time.Unix(n/1e9, n%1e9)
}

// decimal formats an integer with a decimal point before its last scale digits.
func decimal(v parquet.Value, scale int) string {
	n := new(big.Int)
	switch v.Kind() {
	case parquet.Int32:
		n.SetInt64(int64(v.Int32()))
	case parquet.Int64:
		n.SetInt64(v.Int64())
	default: // two's complement, big endian
		data := v.ByteArray()
		if n.SetBytes(data); len(data) > 0 && data[0] >= 0x80 {
			n.Sub(n, new(big.Int).Lsh(big.NewInt(1), uint(8*len(data))))
		}
	}
	return new(big.Rat).SetFrac(n, new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(scale)), nil)).FloatString(scale)
}
