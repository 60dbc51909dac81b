package consensus

import (
	"context"
	"sync"
	"time"

	"github.com/tunemesh/tunemesh/controlplane/state"
	"github.com/tunemesh/tunemesh/internal/failpoint"
)

// WhileLeading calls f whenever this server starts to lead, and cancels f's context when it stops.
// By then the state has everything that earlier leaders committed. Only one goroutine may use it.
// Calls never overlap. It returns after f has returned, when ctx ends or the node is closed.
func (n *Node) WhileLeading(ctx context.Context, f func(ctx context.Context)) {
	var running sync.WaitGroup
	defer running.Wait()
	stop := func() {}
	defer func() { stop() }()
	for {
		select {
		case leads := <-n.changes:
			stop()
			running.Wait()
			if leads {
				term, cancel := context.WithCancel(ctx)
				stop = cancel
				running.Go(func() { f(term) })
			}
		case <-ctx.Done():
			return
		case <-n.stop:
			return
		}
	}
}

// leaderLoop turns Raft's notices into Node.changes. Raft keeps only the latest notice, so two
// in a row can be the same. A second "leading" means that we lost the leadership in between and got
// it back (see nomad#4749).
func (n *Node) leaderLoop() {
	var pending leadershipQueue
	for {
		var out chan<- bool
		if len(pending.queue) > 0 {
			out = n.changes
		}
		select {
		case leads := <-n.raft.LeaderCh():
			n.ready.set(0)
			if pending.latest() {
				pending.add(false)
			}
			if leads && n.becomeReady() {
				pending.add(true)
			}
		case out <- pending.head():
			pending.pop()
		case <-n.stop:
			return
		}
	}
}

// leadershipQueue contains the changes that WhileLeading has not received yet:
// at most a stop and a start.
type leadershipQueue struct {
	received bool // the last change that the reader got
	queue    []bool
}

func (t *leadershipQueue) latest() bool {
	if len(t.queue) > 0 {
		return t.queue[len(t.queue)-1]
	}
	return t.received
}

func (t *leadershipQueue) head() bool { return len(t.queue) > 0 && t.queue[0] }

func (t *leadershipQueue) pop() {
	t.received = t.queue[0]
	t.queue = t.queue[1:]
}

// add queues a change. A start that was not delivered yet cancels out with its stop. A stop never
// does, because the work of the last term must end.
func (t *leadershipQueue) add(leads bool) {
	switch {
	case leads == t.latest():
	case !leads && len(t.queue) > 0:
		t.queue = t.queue[:len(t.queue)-1]
	default:
		t.queue = append(t.queue, leads)
	}
}

// becomeReady waits until a new leader has applied all entries of earlier terms, and records its
// address. It reports whether this server still leads.
func (n *Node) becomeReady() bool {
	log := n.config.Log
	for n.IsLeader() {
		term := n.raft.CurrentTerm()
		err := failpoint.At(failpoint.AfterElection)
		if err == nil {
			err = n.Barrier(context.Background())
		}
		if err == nil && n.IsLeader() && n.raft.CurrentTerm() == term {
			n.ready.set(term)
			n.announce()
			log.Info("this server is the leader", "term", term, "index", n.store.Index())
			return true
		}
		log.Warn("cannot lead yet; retrying", "term", term, "error", err)
		select {
		case <-time.After(100 * time.Millisecond):
		case <-n.stop:
			return false
		}
	}
	return false
}

// Self describes this server to others.
func (n *Node) Self() state.Server {
	self := n.config.Self
	self.ID, self.RaftAddress, self.HTTPAddress, self.Index = n.config.ID, n.RaftAddress(), n.config.HTTPAddress, 0
	return self
}

// announce records this server's addresses. A failure does not prevent leading: on a full disk, for
// example, reads still work.
func (n *Node) announce() {
	if n.config.HTTPAddress == "" {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), applyTimeout)
	defer cancel()
	self := n.Self()
	if have, err := n.store.Server(self.ID); err == nil {
		self.Index = have.Index
		if have == self {
			return
		}
	}
	if _, err := n.Apply(ctx, state.UpsertServer{Server: self}); err != nil {
		n.config.Log.Warn("cannot record this server's address", "error", err)
	}
}
