// Package parquettest builds hostile Parquet files for tests. No writer makes such files, so it encodes
// their Thrift structures itself (parquet.thrift in github.com/apache/parquet-format).
package parquettest

import (
	"bytes"
	"encoding/binary"
	"slices"
)

// Types of Thrift's compact protocol.
const (
	i32    = 5
	i64    = 6
	text   = 8
	list   = 9
	record = 12
)

// Each field begins with the difference between its id and that of the field before it.
func field(step, kind byte, value []byte) []byte { return append([]byte{step<<4 | kind}, value...) }

func number(step, kind byte, n int64) []byte { return field(step, kind, binary.AppendVarint(nil, n)) }

func name(s string) []byte { return append([]byte{byte(len(s))}, s...) }

func fields(all ...[]byte) []byte { return append(slices.Concat(all...), 0) }

func items(step, kind byte, all ...[]byte) []byte {
	return field(step, list, append(binary.AppendUvarint([]byte{0xF0 | kind}, uint64(len(all))), slices.Concat(all...)...))
}

func group(children int64) []byte { return fields(field(4, text, name("g")), number(1, i32, children)) }

// file returns a file whose only column has one 32-bit integer in each row. page is its only page.
func file(schema [][]byte, rows int64, page []byte, more ...[]byte) []byte {
	size := int64(len(page))
	column := fields(number(1, i32, 1), items(1, i32, []byte{0}), items(1, text, name("text")), number(1, i32, 0),
		number(1, i64, rows), number(1, i64, size), number(1, i64, size), number(2, i64, 4))
	rowGroup := fields(items(1, record, fields(number(2, i64, 4), field(1, record, column))), number(1, i64, size), number(1, i64, rows))
	footer := fields(number(1, i32, 1), items(1, record, schema...), number(1, i64, rows), items(1, record, rowGroup), slices.Concat(more...))
	return slices.Concat([]byte("PAR1"), page, footer, binary.LittleEndian.AppendUint32(nil, uint32(len(footer))), []byte("PAR1"))
}

// Repetitions of a column.
const (
	required = 0
	repeated = 2
)

func leaf(repetition int64, more ...[]byte) []byte {
	return fields(number(1, i32, 1), number(2, i32, repetition), field(1, text, name("text")), slices.Concat(more...))
}

func page(values int64, data []byte) []byte {
	const plain, rle = 0, 3
	header := fields(number(1, i32, values), number(1, i32, plain), number(1, i32, rle), number(1, i32, rle))
	size := int64(len(data))
	return append(fields(number(1, i32, 0), number(1, i32, size), number(1, i32, size), field(2, record, header)), data...)
}

var seven = []byte{7, 0, 0, 0}

// Nested returns a file whose column lies in depth groups. The library needs memory for the square of it.
func Nested(depth int) []byte {
	return file(append(slices.Repeat([][]byte{group(1)}, depth+1), leaf(required)), 1, page(1, seven))
}

// Decimal returns a file of a few hundred bytes with numbers that have scale digits after the point.
func Decimal(scale int64) []byte {
	const decimal, rows = 5, 20
	column := leaf(required, number(2, i32, decimal), number(1, i32, scale), number(1, i32, 9))
	return file([][]byte{group(1), column}, rows, page(rows, bytes.Repeat(seven, rows)))
}

// LongList returns a small file whose only row is a list with n empty places.
func LongList(n int64) []byte {
	levels := func(runs ...[]byte) []byte {
		all := slices.Concat(runs...)
		return append(binary.LittleEndian.AppendUint32(nil, uint32(len(all))), all...)
	}
	run := func(length int64, level byte) []byte {
		return append(binary.AppendUvarint(nil, uint64(length)<<1), level)
	}
	var repetitions, definitions []byte
	for left := n - 1; left > 0; left -= 1 << 20 { // the library refuses longer runs
		repetitions = append(repetitions, run(min(left, 1<<20), 1)...)
		definitions = append(definitions, run(min(left, 1<<20), 0)...)
	}
	return file([][]byte{group(1), leaf(repeated)}, 1, page(n, append(levels(run(1, 0), repetitions), levels(run(1, 0), definitions)...)))
}

// DeepFooter returns a file with an unknown field that is nested depth times. The library skips it by recursion.
func DeepFooter(depth int) []byte {
	unknown := slices.Concat(field(15, record, nil), bytes.Repeat(field(1, record, nil), depth), make([]byte, depth+1))
	return file([][]byte{group(1), leaf(required)}, 1, page(1, seven), unknown)
}
