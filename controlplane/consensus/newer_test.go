package consensus

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// openSingle opens a server that forms a cluster of its own. Errors passed to Config.Fatal arrive
// in fatal.
func openSingle(t *testing.T, dir string) (n *Node, fatal chan error) {
	t.Helper()
	fatal = make(chan error, 10)
	n, err := Open(Config{ID: "s1", Dir: dir, Bind: "127.0.0.1:0", Bootstrap: true, MinFreeBytes: 1,
		HeartbeatTimeout: 200 * time.Millisecond, Fatal: func(err error) { fatal <- err }})
	if err != nil {
		t.Fatal(err)
	}
	return n, fatal
}

func checkStopped(t *testing.T, fatal chan error, words ...string) {
	t.Helper()
	select {
	case err := <-fatal:
		if !errors.Is(err, state.ErrUnknownCommand) {
			t.Fatalf("stopped with %v, want an unknown command", err)
		}
		for _, w := range words {
			if !strings.Contains(err.Error(), w) {
				t.Errorf("the error does not contain %q: %v", w, err)
			}
		}
	case <-time.After(20 * time.Second):
		t.Fatal("an unknown command did not stop the server")
	}
}

func token(id string) state.Command {
	return state.CreateToken{Token: api.Token{ID: id, Role: api.RoleUser, Hash: []byte(id)}}
}

// A server stops at the first entry with an unknown kind or version. The error names the entry and
// says what to do. After a restart it stops there again, with everything before the entry applied
// and nothing after it.
func TestAnOutdatedServerStopsAtEveryStartAndSaysWhy(t *testing.T) {
	for name, entry := range map[string]string{
		"new kind":    `{"k":"fly_to_mars","v":1,"c":{}}`,
		"new version": `{"k":"set_drain","v":7,"c":{"node_id":"n1","drain":true}}`,
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			n, fatal := openSingle(t, dir)
			<-n.LeadershipChanges()
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			defer cancel()
			if _, err := n.Apply(ctx, token("before")); err != nil {
				t.Fatal(err)
			}
			if err := n.raft.Apply([]byte(entry), time.Second).Error(); err != nil {
				t.Fatal(err)
			}
			kind := strings.Split(entry, `"`)[3]
			checkStopped(t, fatal, kind, "older than the cluster: upgrade it")
			after, err := state.Encode(token("after"))
			if err != nil {
				t.Fatal(err)
			}
			_ = n.raft.Apply(after, time.Second).Error() // written to the log, but must not be applied
			if err := n.Close(); err != nil {
				t.Fatal(err)
			}
			n, fatal = openSingle(t, dir)
			defer func() { _ = n.Close() }()
			checkStopped(t, fatal, kind, "older than the cluster: upgrade it")
			if _, err := n.store.Token("before"); err != nil {
				t.Errorf("an entry before the unknown one is missing: %v", err)
			}
			if _, err := n.store.Token("after"); !errors.Is(err, state.ErrNotFound) {
				t.Errorf("an entry after the unknown one was applied: %v", err)
			}
		})
	}
}

// The golden snapshot of every protocol version can be restored into a cluster, and
// survives a restart.
func TestSnapshotsOfOlderVersionsRestore(t *testing.T) {
	files, err := filepath.Glob("../state/testdata/*/snapshot.jsonl")
	if err != nil || len(files) == 0 {
		t.Fatalf("golden snapshots: %v, %v", files, err)
	}
	for _, file := range files {
		t.Run(filepath.Base(filepath.Dir(file)), func(t *testing.T) {
			want, err := state.New()
			if err != nil {
				t.Fatal(err)
			}
			f, err := os.Open(file)
			if err != nil {
				t.Fatal(err)
			}
			defer f.Close()
			if err := want.Restore(f); err != nil {
				t.Fatal(err)
			}
			if _, err := f.Seek(0, 0); err != nil {
				t.Fatal(err)
			}
			dir := t.TempDir()
			n, _ := openSingle(t, dir)
			<-n.LeadershipChanges()
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			defer cancel()
			if err := n.Restore(ctx, f); err != nil {
				t.Fatal(err)
			}
			same := func() {
				t.Helper()
				got := n.store
				if len(got.Tokens()) != len(want.Tokens()) || len(got.Nodes()) != len(want.Nodes()) ||
					len(got.Models()) != len(want.Models()) || got.MinVersion() != want.MinVersion() {
					t.Errorf("%d tokens, %d nodes, %d models, version %d; want %d, %d, %d, version %d", len(got.Tokens()), len(got.Nodes()),
						len(got.Models()), got.MinVersion(), len(want.Tokens()), len(want.Nodes()), len(want.Models()), want.MinVersion())
				}
				if len(want.Tokens())+len(want.GossipKeys().All())+len(want.Models()) == 0 {
					t.Error("the golden snapshot is empty")
				}
				if n := len(got.GossipKeys().All()); n != 0 {
					t.Errorf("%d gossip keys of the backup were restored, want this cluster's to stay", n)
				}
				for _, k := range want.Nodes() {
					have, err := got.Node(k.ID)
					if err != nil || have.Name != k.Name || have.Digest != k.Digest || have.Drain != k.Drain {
						t.Errorf("node %+v, want %+v, %v", have, k, err)
					}
				}
				for _, id := range []string{"job_01JD0000000000000000000001", "job_01JD0000000000000000000002"} {
					j, err := want.Job(id)
					if err != nil {
						continue // not in the snapshot of every version
					}
					have, err := got.Job(id)
					if err != nil || have.State != j.State || string(have.Config) != string(j.Config) {
						t.Errorf("job %+v, want %+v, %v", have, j, err)
					}
				}
			}
			same()
			if _, err := n.Apply(ctx, state.UpsertNode{Node: api.Node{ID: "n-new"}}); err != nil {
				t.Errorf("cannot write after the restore: %v", err)
			}
			if err := n.Close(); err != nil {
				t.Fatal(err)
			}
			n, _ = openSingle(t, dir)
			defer func() { _ = n.Close() }()
			<-n.LeadershipChanges()
			if err := n.ConsistentRead(ctx); err != nil {
				t.Fatal(err)
			}
			if _, err := n.store.Node("n-new"); err != nil {
				t.Errorf("a write is missing after the restart: %v", err)
			}
		})
	}
}
