package consensus

import (
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
)

// Deleting more entries than fit into one transaction leaves the entries after them. So does
// deleting the end of the log.
func TestManyEntriesAreDeleted(t *testing.T) {
	s, err := openBolt(filepath.Join(t.TempDir(), "raft.db"))
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	const last = 3*maxDelete + 10
	var logs []*raft.Log
	for i := uint64(1); i <= last; i++ {
		logs = append(logs, &raft.Log{Index: i, Data: []byte("x")})
	}
	if err := s.StoreLogs(logs); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ first, last, wantFirst, wantLast uint64 }{
		{1, 2*maxDelete + 5, 2*maxDelete + 6, last},
		{last - 2, last, 2*maxDelete + 6, last - 3},
		{2*maxDelete + 6, last, 0, 0},
	} {
		if err := s.DeleteRange(c.first, c.last); err != nil {
			t.Fatal(err)
		}
		first, err1 := s.FirstIndex()
		end, err2 := s.LastIndex()
		if err1 != nil || err2 != nil || first != c.wantFirst || end != c.wantLast {
			t.Errorf("after deleting %d to %d, the log has %d to %d, want %d to %d (%v, %v)",
				c.first, c.last, first, end, c.wantFirst, c.wantLast, err1, err2)
		}
	}
}

// A restore leaves a gap of 2^32 in the indexes of the log. A compaction that went through it index
// by index kept the disk busy for hours and prevented snapshots.
func TestACompactionSkipsTheGapAfterARestore(t *testing.T) {
	s, err := openBolt(filepath.Join(t.TempDir(), "raft.db"))
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	const gap = 1000 * maxDelete // large enough to notice, small enough to wait for
	var logs []*raft.Log
	for i := uint64(1); i <= 100; i++ {
		logs = append(logs, &raft.Log{Index: i}, &raft.Log{Index: gap + i})
	}
	if err := s.StoreLogs(logs); err != nil {
		t.Fatal(err)
	}
	transactions := func() (n int) {
		if err := s.db.View(func(tx *bbolt.Tx) error { n = tx.ID(); return nil }); err != nil {
			t.Fatal(err)
		}
		return n
	}
	before := transactions()
	if err := s.DeleteRange(1, gap+50); err != nil {
		t.Fatal(err)
	}
	if n := transactions() - before; n != 1 {
		t.Errorf("deleting 150 entries took %d transactions, want 1", n)
	}
	if first, err := s.FirstIndex(); err != nil || first != gap+51 {
		t.Errorf("the log starts at %d, want %d (%v)", first, gap+51, err)
	}
}
