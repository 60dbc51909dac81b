package state

import (
	"bufio"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

// A snapshot consists of JSON lines: a header, one line per row, and a last line with
// the number of rows, which reveals a truncated file. Rows are ordered by table and key,
// so equal states give equal bytes.

const (
	snapshotFormat  = "tunemesh-state"
	snapshotVersion = 1
)

type snapshotHeader struct {
	Format  string `json:"format"`
	Version int    `json:"version"`
	Index   uint64 `json:"index"`
}

type snapshotLine struct {
	Table string          `json:"t,omitempty"`
	Row   json.RawMessage `json:"r,omitempty"`
	// End is the number of rows. Only the last line has it.
	End *int `json:"end,omitempty"`
}

// WriteSnapshot writes the state to w. It does not block writers of the state.
func (v View) WriteSnapshot(w io.Writer) error {
	v = v.frozen()
	out := bufio.NewWriterSize(w, 1<<16)
	enc := json.NewEncoder(out)
	if err := enc.Encode(snapshotHeader{snapshotFormat, snapshotVersion, v.Index()}); err != nil {
		return fmt.Errorf("state: write snapshot: %w", err)
	}
	rows := 0
	for _, t := range replicated {
		for row, err := range t.encode(v) {
			if err == nil {
				err = enc.Encode(snapshotLine{Table: t.schema().Name, Row: row})
			}
			if err != nil {
				return fmt.Errorf("state: write snapshot: %s: %w", t.schema().Name, err)
			}
			rows++
		}
	}
	if err := enc.Encode(snapshotLine{End: &rows}); err != nil {
		return fmt.Errorf("state: write snapshot: %w", err)
	}
	if err := out.Flush(); err != nil {
		return fmt.Errorf("state: write snapshot: %w", err)
	}
	return nil
}

// Restore replaces the whole state with a snapshot in one transaction: readers see the
// old state until the snapshot is complete, and after an error nothing has changed.
// Watches on changed rows fire.
func (s *Store) Restore(r io.Reader) error {
	dec := json.NewDecoder(bufio.NewReaderSize(r, 1<<16))
	var h snapshotHeader
	if err := dec.Decode(&h); err != nil {
		return fmt.Errorf("state: read snapshot: header: %w", err)
	}
	if h.Format != snapshotFormat || h.Version < 1 || h.Version > snapshotVersion {
		return fmt.Errorf("state: read snapshot: unknown format %q version %d: upgrade this server", h.Format, h.Version)
	}
	m := &mutation{txn: s.db.Txn(true)}
	defer m.txn.Abort()
	tableRestores.put(m, &metaRow{Key: metaRestores, Value: m.view().Restores() + 1})
	tables := map[string]anyTable{}
	for _, t := range replicated {
		tables[t.schema().Name] = t
		t.removeAll(m)
	}
	if m.err != nil {
		return fmt.Errorf("state: read snapshot: %w", m.err)
	}
	for rows := 0; ; rows++ {
		var line snapshotLine
		if err := dec.Decode(&line); err != nil {
			if errors.Is(err, io.EOF) {
				err = io.ErrUnexpectedEOF
			}
			return fmt.Errorf("state: read snapshot: row %d: %w", rows+1, err)
		}
		if line.End != nil {
			if *line.End != rows {
				return fmt.Errorf("state: read snapshot: %d rows, want %d", rows, *line.End)
			}
			m.txn.Commit()
			s.nodes.notifyAll()
			return nil
		}
		t := tables[line.Table]
		if t == nil {
			return fmt.Errorf("state: read snapshot: row %d: unknown table %q", rows+1, line.Table)
		}
		if err := t.decode(m, line.Row); err != nil {
			return fmt.Errorf("state: read snapshot: row %d of %s: %w", rows+1, line.Table, err)
		}
	}
}

// Hash returns the SHA-256 of the whole state. It is the same on all servers at the
// same index.
func (v View) Hash() string {
	h := sha256.New()
	if err := v.WriteSnapshot(h); err != nil {
		return "error: " + err.Error()
	}
	return hex.EncodeToString(h.Sum(nil))
}
