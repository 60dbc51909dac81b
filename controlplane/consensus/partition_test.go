package consensus

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/state"
	"github.com/tunemesh/tunemesh/test/memnet"
)

// setCut disconnects the server from the others, or reconnects it.
func (s *stream) setCut(cut bool) {
	s.mu.Lock()
	s.cut = cut
	s.mu.Unlock()
	s.closeConns()
}

// A leader without a connection to the others acknowledges no writes and serves no reads. After
// the network has healed, all servers have the writes that the new leader acknowledged meanwhile.
func TestAnIsolatedLeaderAcknowledgesNoWritesAndAnswersNoReads(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var nodes []*Node
		for i := range 3 {
			l := memnet.Listen()
			n, err := Open(Config{ID: fmt.Sprintf("s%d", i), Dir: t.TempDir(), Layer: l, Advertise: l.Addr().String(), Bootstrap: i == 0,
				Fatal: func(err error) { t.Error(err) }})
			if err != nil {
				t.Fatal(err)
			}
			defer func() {
				if err := n.Close(); err != nil {
					t.Error(err)
				}
			}()
			nodes = append(nodes, n)
		}
		old := nodes[0]
		<-old.LeadershipChanges()
		ctx, cancel := context.WithTimeout(context.Background(), 60*time.Second)
		defer cancel()
		for _, n := range nodes[1:] {
			if err := old.AddVoter(ctx, state.Server{ID: n.ID(), RaftAddress: n.RaftAddress()}); err != nil {
				t.Fatal(err)
			}
		}
		write := func(n *Node, id string) error {
			_, err := n.Apply(ctx, state.CreateDataset{Dataset: api.Dataset{ID: id, SHA256: "x"}})
			return err
		}
		if err := write(old, "before"); err != nil {
			t.Fatal(err)
		}

		time.Sleep(time.Second) // both followers catch up
		old.stream.setCut(true)
		var readers sync.WaitGroup
		stop := make(chan struct{})
		readers.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				if err := old.ConsistentRead(ctx); err == nil {
					t.Error("a leader without a quorum served a read")
					return
				}
				time.Sleep(time.Millisecond)
			}
		})
		if err := write(old, "lost"); !errors.Is(err, ErrUnknownOutcome) && !errors.Is(err, ErrNotLeader) {
			t.Errorf("a write on the isolated leader: %v", err)
		}
		var next *Node
		select {
		case <-nodes[1].LeadershipChanges():
			next = nodes[1]
		case <-nodes[2].LeadershipChanges():
			next = nodes[2]
		case <-ctx.Done():
			t.Fatal("no new leader")
		}
		if err := write(next, "during"); err != nil {
			t.Fatal(err)
		}
		close(stop)
		readers.Wait()

		old.stream.setCut(false)
		// Write another entry, to wait for it on all servers.
		for write(next, "after") != nil && ctx.Err() == nil {
			// The return of the old leader may cause an election.
			for _, n := range nodes {
				if n.IsLeader() {
					next = n
				}
			}
			time.Sleep(50 * time.Millisecond)
		}
		for _, n := range nodes {
			for {
				_, err := n.Store().Dataset("after")
				if err == nil {
					break
				}
				if ctx.Err() != nil {
					t.Fatalf("%s never caught up", n.ID())
				}
				time.Sleep(10 * time.Millisecond)
			}
			for _, id := range []string{"before", "during"} {
				if _, err := n.Store().Dataset(id); err != nil {
					t.Errorf("%s lost an acknowledged write: %v", n.ID(), err)
				}
			}
			if _, err := n.Store().Dataset("lost"); err == nil {
				t.Errorf("%s has the write that only the isolated leader had", n.ID())
			}
		}
	})
}
