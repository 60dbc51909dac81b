package state

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-memdb"
)

// key has the values that identify a row in an index: strings, uint64s or times. Strings end with a
// zero byte and numbers are big-endian, so keys sort like their parts, and the first parts of a key
// find all rows whose keys start with them.
type key []any

func (k key) encode() ([]byte, error) {
	var b []byte
	for _, part := range k {
		switch v := part.(type) {
		case string:
			b = append(append(b, v...), 0)
		case uint64:
			b = binary.BigEndian.AppendUint64(b, v)
		case time.Time:
			// The sign bit is flipped so that times before 1970 sort first.
			b = binary.BigEndian.AppendUint64(b, uint64(v.UnixNano())^(1<<63))
		default:
			return nil, fmt.Errorf("state: %T cannot be part of a key", part)
		}
	}
	return b, nil
}

// indexer returns the key of a row, or false if the index leaves the row out.
type indexer[R any] func(*R) (key, bool)

func (f indexer[R]) FromObject(row any) (bool, []byte, error) {
	k, ok := f(row.(*R))
	if !ok {
		return false, nil, nil
	}
	b, err := k.encode()
	return err == nil, b, err
}

func (indexer[R]) FromArgs(parts ...any) ([]byte, error) { return key(parts).encode() }

// index reads the rows of a table in the order of a key. The rows that it returns as pointers are
// those of the state, and must not be changed.
type index[R any] struct{ table, name string }

// get returns the first row with a key, or nil.
func (i index[R]) get(from source, k ...any) *R {
	r := from.begin()
	if r.only != nil { // the first row may be hidden
		return first(i.each(r, k...))
	}
	raw, _ := r.txn.First(i.table, i.name, k...)
	row, _ := raw.(*R)
	return row
}

// each yields the rows whose keys start with prefix.
func (i index[R]) each(from source, prefix ...any) iter.Seq[*R] {
	return i.scan(from, (*memdb.Txn).Get, prefix)
}

// backward is like each, but starts with the last row.
func (i index[R]) backward(from source, prefix ...any) iter.Seq[*R] {
	return i.scan(from, (*memdb.Txn).GetReverse, prefix)
}

// upFrom yields the rows whose keys are k or higher.
func (i index[R]) upFrom(from source, k ...any) iter.Seq[*R] {
	return i.scan(from, (*memdb.Txn).LowerBound, k)
}

// downFrom yields the rows whose keys are k or lower, the highest first.
func (i index[R]) downFrom(from source, k ...any) iter.Seq[*R] {
	return i.scan(from, (*memdb.Txn).ReverseLowerBound, k)
}

type seek func(txn *memdb.Txn, table, index string, args ...any) (memdb.ResultIterator, error)

// scan is where a view's workspaces take effect: it leaves out the rows of all others.
func (i index[R]) scan(from source, start seek, k key) iter.Seq[*R] {
	r := from.begin()
	return func(yield func(*R) bool) {
		it, err := start(r.txn, i.table, i.name, k...)
		if err != nil { // a table that is not in the schema, or a key of the wrong type
			panic(err)
		}
		for raw := it.Next(); raw != nil; raw = it.Next() {
			if row, shown := r.show(raw).(*R); shown && !yield(row) {
				return
			}
		}
	}
}

// all returns the rows that each yields as a slice, so that the caller may change the table while iterating.
func (i index[R]) all(from source, prefix ...any) []*R {
	return slices.Collect(i.each(from, prefix...))
}

// list returns copies of the rows of each.
func (i index[R]) list(from source, prefix ...any) []R {
	return collect(i.each(from, prefix...), func(r *R) R { return *r })
}

// watch returns a channel that is closed when a row changes whose key starts with prefix.
func (i index[R]) watch(txn *memdb.Txn, prefix ...any) <-chan struct{} {
	it, err := txn.Get(i.table, i.name, prefix...)
	if err != nil {
		panic(err) // as in scan
	}
	return it.WatchCh()
}

func first[R any](rows iter.Seq[*R]) *R {
	for r := range rows {
		return r
	}
	return nil
}

// collect returns a part of each row. The list is never nil, so that it is [] in JSON.
func collect[R, T any](rows iter.Seq[*R], part func(*R) T) []T {
	out := []T{}
	for r := range rows {
		out = append(out, part(r))
	}
	return out
}

// table holds rows of type R. It is also the index by their unique key.
type table[R any] struct {
	index[R]
	memdb *memdb.TableSchema
}

func newTable[R any](name string, id func(*R) key) table[R] {
	unique := &memdb.IndexSchema{Name: "id", Unique: true, Indexer: indexer[R](func(r *R) (key, bool) { return id(r), true })}
	return table[R]{index[R]{name, "id"}, &memdb.TableSchema{Name: name, Indexes: map[string]*memdb.IndexSchema{"id": unique}}}
}

// by adds an index to a table.
func (t table[R]) by(name string, keyOf indexer[R]) index[R] {
	t.memdb.Indexes[name] = &memdb.IndexSchema{Name: name, AllowMissing: true, Indexer: keyOf}
	return index[R]{t.table, name}
}

// find returns a copy of a row, or ErrNotFound. The message has the singular of the table's name.
func (t table[R]) find(from source, id string) (row R, err error) {
	if r := t.get(from, id); r != nil {
		return *r, nil
	}
	return row, notFound("there is no %s %q", strings.TrimSuffix(t.table, "s"), id)
}

// put adds a row or replaces the one with its key. The row must not be changed afterwards.
func (t table[R]) put(m *mutation, row *R) { m.note(t.table, m.txn.Insert(t.table, row)) }

// remove removes the row with the key of this one, if there is any.
func (t table[R]) remove(m *mutation, row *R) {
	if err := m.txn.Delete(t.table, row); !errors.Is(err, memdb.ErrNotFound) {
		m.note(t.table, err)
	}
}

// removeAll removes the rows whose keys start with prefix.
func (t table[R]) removeAll(m *mutation, prefix ...any) {
	_, err := m.txn.DeleteAll(t.table, t.name, prefix...)
	m.note(t.table, err)
}

// copyFrom copies this table's rows from another state.
func (t table[R]) copyFrom(m *mutation, from source) {
	for row := range t.each(from) {
		t.put(m, row)
	}
}

// anyTable is what the schema and snapshots need of a table, whatever its rows are.
type anyTable interface {
	schema() *memdb.TableSchema
	removeAll(m *mutation, prefix ...any)
	encode(from source) iter.Seq2[[]byte, error]
	decode(m *mutation, data []byte) error
}

func (t table[R]) schema() *memdb.TableSchema { return t.memdb }

func (t table[R]) encode(from source) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		for row := range t.each(from) {
			if !yield(json.Marshal(row)) {
				return
			}
		}
	}
}

func (t table[R]) decode(m *mutation, data []byte) error {
	var row R
	if err := json.Unmarshal(data, &row); err != nil {
		return err
	}
	return m.txn.Insert(t.table, &row)
}
