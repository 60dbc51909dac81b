package consensus_test

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tunemesh/tunemesh/controlplane/consensus"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

func openOffline(t *testing.T, dir, id string) *consensus.OfflineNode {
	t.Helper()
	r, err := consensus.OpenOffline(dir, id, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = r.Close() })
	return r
}

// survivor returns the directory of a stopped server whose two peers are lost, the hash of its
// state and its last index. Some of its entries are in a snapshot, others in the log.
func survivor(t *testing.T) (dir, hash string, last uint64) {
	t.Helper()
	dir = t.TempDir()
	config := func(c *consensus.Config) {
		c.SnapshotThreshold, c.SnapshotInterval = 50, 20*time.Millisecond
	}
	kept := server(t, "s1", dir, bootstraps, config)
	waitToLead(t, kept)
	var peers []*consensus.Node
	for _, id := range []string{"s2", "s3"} {
		n := server(t, id, t.TempDir(), config)
		if err := kept.AddVoter(context.Background(),
			state.Server{ID: id, RaftAddress: n.RaftAddress(), HTTPAddress: "http://" + id}); err != nil {
			t.Fatal(err)
		}
		peers = append(peers, n)
	}
	for i := range 120 {
		last = apply(t, kept, dataset(i)).Index
		if i == 80 {
			time.Sleep(time.Second) // the servers take a snapshot
		}
	}
	if found, err := os.ReadDir(filepath.Join(dir, "snapshots")); len(found) != 1 {
		t.Fatalf("%d snapshots, want 1 (%v)", len(found), err)
	}
	hash = kept.Store().Hash()
	for _, n := range append(peers, kept) {
		if err := n.Close(); err != nil {
			t.Fatal(err)
		}
	}
	return dir, hash, last
}

// Two of three servers are lost with their disks. The last one recovers as a cluster of its own. It
// keeps its state, never reuses an index, and accepts new servers.
func TestAServerRecoversFromALostQuorum(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		dir, hash, last := survivor(t)

		r := openOffline(t, dir, "s1")
		if r.Last < last || r.Term == 0 || len(r.Members) != 3 || r.State.Hash() != hash {
			t.Fatalf("found term %d, index %d, want at least %d; members %v", r.Term, r.Last, last, r.Members)
		}
		if _, err := consensus.HasState(dir); err == nil || !strings.Contains(err.Error(), "in use") {
			t.Errorf("the directory is not locked: %v", err)
		}
		if err := r.Recover(); err != nil {
			t.Fatal(err)
		}
		if err := r.Close(); err != nil {
			t.Fatal(err)
		}

		n := server(t, "s1", dir)
		waitToLead(t, n)
		if got := len(n.Store().Datasets()); got != 120 {
			t.Errorf("%d datasets, want 120", got)
		}
		if m := n.Members(); len(m) != 1 || !m[0].Voter {
			t.Errorf("members are %v", m)
		}
		if next := apply(t, n, dataset(1000)).Index; next < last+1<<32 {
			t.Errorf("the next entry has index %d, which the lost servers may have used after %d", next, last)
		}
		joined := server(t, "s4", t.TempDir())
		if err := n.AddVoter(context.Background(),
			state.Server{ID: "s4", RaftAddress: joined.RaftAddress(), HTTPAddress: "http://s4"}); err != nil {
			t.Fatal(err)
		}
		at := apply(t, n, dataset(1001)).Index
		ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
		defer cancel()
		if err := joined.WaitIndex(ctx, at); err != nil {
			t.Fatal(err)
		}
		if joined.Store().Hash() != n.Store().Hash() {
			t.Error("the new server has a different state")
		}
	})
}

// The machine crashes after the new snapshot was written and before the old log was deleted.
func TestARecoverySurvivesACrash(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		dir, _, last := survivor(t)
		log := filepath.Join(dir, "raft.db")
		old, err := os.ReadFile(log)
		if err != nil {
			t.Fatal(err)
		}
		r := openOffline(t, dir, "s1")
		if err := r.Recover(); err != nil {
			t.Fatal(err)
		}
		if err := r.Close(); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(log, old, 0o600); err != nil {
			t.Fatal(err)
		}
		n := server(t, "s1", dir)
		waitToLead(t, n)
		if next := apply(t, n, dataset(1000)).Index; next < last+1<<32 || len(n.Store().Datasets()) != 121 || len(n.Members()) != 1 {
			t.Errorf("index %d, %d datasets, members %v", next, len(n.Store().Datasets()), n.Members())
		}
		// A restart keeps what was written since.
		if err := n.Close(); err != nil {
			t.Fatal(err)
		}
		n = server(t, "s1", dir)
		waitToLead(t, n)
		if len(n.Store().Datasets()) != 121 {
			t.Errorf("%d datasets after a restart", len(n.Store().Datasets()))
		}
	})
}

func TestOnlyAMemberCanRecover(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		if _, err := consensus.OpenOffline(t.TempDir(), "s1", slog.New(slog.DiscardHandler)); err == nil ||
			!strings.Contains(err.Error(), "no log") {
			t.Errorf("an empty directory: %v", err)
		}
		dir, _, _ := survivor(t)
		r := openOffline(t, dir, "s9")
		if _, ok := r.Self(); ok {
			t.Error("s9 is a member")
		}
		if err := r.Recover(); err == nil || !strings.Contains(err.Error(), "removed") {
			t.Errorf("recovering a server that is not a member: %v", err)
		}
	})
}
