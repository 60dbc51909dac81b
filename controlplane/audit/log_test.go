package audit_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/audit"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// cluster is a state with an object store in memory.
type cluster struct {
	store *state.Store
	index uint64
	files map[string][]byte
	now   time.Time
	log   *audit.Log
	down  bool
}

func (c *cluster) Apply(ctx context.Context, command state.Command) (state.Result, error) {
	if c.down {
		return state.Result{}, errors.New("no quorum")
	}
	entry, err := state.Encode(state.Attribute(ctx, command))
	if err != nil {
		return state.Result{}, err
	}
	c.index++
	r, err := c.store.Apply(c.index, entry)
	return r, errors.Join(err, r.Err)
}

func (c *cluster) PutBytes(_ context.Context, bucket, key string, data []byte) (api.Artifact, error) {
	c.files[key] = slices.Clone(data)
	return api.Artifact{Bucket: bucket, Key: key, Size: int64(len(data))}, nil
}

func (c *cluster) GetRange(_ context.Context, _, key string, offset, length int64) (io.ReadCloser, error) {
	data, ok := c.files[key]
	if !ok {
		return nil, fmt.Errorf("no file %s", key)
	}
	return io.NopCloser(bytes.NewReader(data[offset : offset+length])), nil
}

func newCluster(t *testing.T) *cluster {
	t.Helper()
	c := &cluster{files: map[string][]byte{}, now: time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)}
	var err error
	if c.store, err = state.New(); err != nil {
		t.Fatal(err)
	}
	c.log = audit.New(audit.Config{Raft: c, Store: c.store, Objects: c,
		Clock: func() time.Time { return c.now }, Log: slog.New(slog.DiscardHandler)})
	return c
}

// record appends n entries, one per second, by anna and bert in turn.
func (c *cluster) record(t *testing.T, n int) {
	t.Helper()
	var events []api.AuditEvent
	for i := range n {
		c.now = c.now.Add(time.Second)
		events = append(events, api.AuditEvent{At: c.now, Name: []string{"anna", "bert"}[i%2], Action: "x", Result: api.AuditDone})
	}
	if _, err := c.Apply(t.Context(), state.RecordAudit{Events: events}); err != nil {
		t.Fatal(err)
	}
}

// all reads the log in pages.
func (c *cluster) all(t *testing.T, q audit.Query) []api.AuditEntry {
	t.Helper()
	var out []api.AuditEntry
	for {
		page, next, err := c.log.Read(t.Context(), q)
		if err != nil {
			t.Fatal(err)
		}
		out = append(out, page...)
		if q.After = next; next == 0 {
			return out
		}
	}
}

func TestOldEntriesMoveToTheObjectStoreAndStayReadable(t *testing.T) {
	c := newCluster(t)
	for range 25 { // more parts than one call reads
		c.record(t, 1000)
		if err := c.log.Tidy(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	c.record(t, 7)
	if n := c.store.AuditEntries(); n > 2000 || len(c.files) < 22 {
		t.Fatalf("%d entries are in the state, and %d files in the object store", n, len(c.files))
	}
	var chain api.AuditChain
	for _, e := range c.all(t, audit.Query{Oldest: true, Limit: 1000}) {
		if err := chain.Check(e); err != nil {
			t.Fatal(err)
		}
	}
	if last := chain.Last().Seq; last != 25_007 {
		t.Errorf("the log ends with entry %d, want 25007", last)
	}
	newest := c.all(t, audit.Query{Limit: 999, Actor: "Bert"})
	if len(newest) != 12_503 || newest[0].Seq != 25_006 || newest[12_502].Seq != 2 ||
		!slices.IsSortedFunc(newest, func(a, b api.AuditEntry) int { return int(b.Seq) - int(a.Seq) }) {
		t.Errorf("%d entries by bert, from %d", len(newest), newest[0].Seq)
	}
	day := time.Date(2026, 12, 1, 1, 0, 0, 0, time.UTC)
	if got := c.all(t, audit.Query{Limit: 10, Since: day, Until: day.Add(20 * time.Second)}); len(got) != 21 || got[0].Seq != 3620 {
		t.Errorf("%d entries in 20 seconds: %+v", len(got), got)
	}
	for key := range c.files {
		if strings.Contains(key, "000000001001") {
			delete(c.files, key)
		}
	}
	if _, _, err := c.log.Read(t.Context(), audit.Query{Oldest: true, Limit: 1500}); err == nil ||
		!strings.Contains(err.Error(), "entries 1001 to 2000") {
		t.Errorf("a lost part: %v", err)
	}
}

// An attacker must not be able to fill the log, nor to hide in it.
func TestManyRefusedRequestsNeedFewEntries(t *testing.T) {
	c := newCluster(t)
	for i := range 5000 {
		c.log.RecordSoon(api.AuditEvent{At: c.now, RequestID: fmt.Sprint(i),
			Address: fmt.Sprintf("10.0.%d.1", i%500), Action: "list-jobs", Result: "wrong token"})
	}
	c.down = true
	if err := c.log.Tidy(t.Context()); err == nil {
		t.Error("no error without a quorum")
	}
	c.down = false
	for range 30 { // ten minutes
		c.now = c.now.Add(20 * time.Second)
		if err := c.log.Tidy(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	entries, counted := c.all(t, audit.Query{Limit: 1000}), 0
	for _, e := range entries {
		counted += max(1, e.Count)
	}
	if len(entries) > 101 || counted != 5000 {
		t.Errorf("%d entries stand for %d refused requests, want about 100 for 5000", len(entries), counted)
	}
}

// An admin who reads the state of a follower could hide that behind many refused requests.
func TestARequestOfAnAdminIsNotLostAmongRefusedOnes(t *testing.T) {
	c := newCluster(t)
	for i := range 500 {
		c.log.RecordSoon(api.AuditEvent{At: c.now, Address: fmt.Sprintf("10.0.%d.1", i), Action: "list-jobs", Result: "wrong token"})
	}
	c.log.RecordSoon(api.AuditEvent{At: c.now, TokenID: "anna", Action: "save-snapshot", Result: audit.Requested})
	if err := c.log.Tidy(t.Context()); err != nil {
		t.Fatal(err)
	}
	found := c.all(t, audit.Query{Limit: 1000, Actor: "anna", Action: "save-snapshot"})
	if len(found) != 1 {
		t.Errorf("%d entries, want 1", len(found))
	}
}
