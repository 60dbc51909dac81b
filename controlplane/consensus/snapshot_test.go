package consensus_test

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/consensus"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

func backup(t *testing.T, n *consensus.Node) (*bytes.Buffer, uint64) {
	t.Helper()
	view, term := n.Snapshot()
	if term == 0 {
		t.Fatal("no term")
	}
	var b bytes.Buffer
	if err := view.WriteSnapshot(&b); err != nil {
		t.Fatal(err)
	}
	return &b, view.Index()
}

// A backup of a lost cluster is restored into a new one. The new cluster gets the state, keeps its
// own servers and tokens, and continues with indexes that the old cluster cannot have used.
func TestABackupIsRestoredIntoAnotherCluster(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		old := server(t, "gone", t.TempDir(), bootstraps)
		waitToLead(t, old)
		apply(t, old, state.UpsertServer{Server: state.Server{ID: "gone", HTTPAddress: "http://gone"}})
		apply(t, old, state.CreateToken{Token: api.Token{ID: "anna", Role: api.RoleUser, Hash: []byte("a")}})
		for i := range 30 {
			apply(t, old, dataset(i))
		}
		data, at := backup(t, old)
		if err := old.Close(); err != nil {
			t.Fatal(err)
		}

		leader, others := threeServers(t)
		apply(t, leader, state.UpsertServer{Server: state.Server{ID: "s1", HTTPAddress: "http://s1"}})
		apply(t, leader, state.CreateToken{Token: api.Token{ID: "admin", Role: api.RoleAdmin, Hash: []byte("f")}})
		apply(t, leader, dataset(1000))
		ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
		defer cancel()
		if err := others[0].Restore(ctx, bytes.NewReader(data.Bytes())); !errors.Is(err, consensus.ErrNotLeader) {
			t.Fatalf("restore on a follower: %v", err)
		}
		before := leader.Store().Hash()
		if err := leader.Restore(ctx, strings.NewReader(data.String()[:data.Len()-20])); err == nil || leader.Store().Hash() != before {
			t.Fatalf("a truncated backup: %v", err)
		}
		if err := leader.Restore(ctx, bytes.NewReader(data.Bytes())); err != nil {
			t.Fatal(err)
		}
		if err := leader.ConsistentRead(ctx); err != nil {
			t.Fatal(err)
		}
		next := apply(t, leader, dataset(30)).Index
		if next <= at+1<<31 {
			t.Errorf("the first index after the restore is %d, which the old cluster may have used after its backup at %d", next, at)
		}
		for _, n := range append(others, leader) {
			if err := n.WaitIndex(ctx, next); err != nil {
				t.Fatal(err)
			}
			if n.Store().Hash() != leader.Store().Hash() {
				t.Errorf("%s has a different state after the restore", n.ID())
			}
		}
		s := leader.Store()
		if got := len(s.Datasets()); got != 31 {
			t.Errorf("%d datasets, want the backup's 30 and one more", got)
		}
		for _, id := range []string{"anna", "admin"} {
			if _, err := s.Token(id); err != nil {
				t.Errorf("token %s: %v", id, err)
			}
		}
		for _, server := range s.Servers() {
			if server.ID == "gone" {
				t.Error("a server of the lost cluster is listed")
			}
		}
		if _, err := s.Server("s1"); err != nil {
			t.Errorf("a server of this cluster is not listed: %v", err)
		}
		// The cluster also accepts writes after it has lost a server.
		if err := others[0].Close(); err != nil {
			t.Fatal(err)
		}
		if apply(t, leader, dataset(31)); len(leader.Store().Datasets()) != 32 {
			t.Error("a write was lost")
		}
	})
}

// A server killed during a snapshot or a restore leaves files that nothing reads. The next start
// deletes them.
func TestLeftoversOfAKilledServerAreDeleted(t *testing.T) {
	dir := t.TempDir()
	left := []string{"restore-123", filepath.Join("snapshots", "6-100-1795968880239.tmp", "state.bin")}
	for _, name := range left {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte("half"), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	waitToLead(t, server(t, "s1", dir, bootstraps))
	for _, name := range left {
		if _, err := os.Stat(filepath.Join(dir, name)); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s is still there (%v)", name, err)
		}
	}
}
