package consensus

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// readiness is the term in which this server leads and has applied everything that earlier leaders
// committed, or 0.
type readiness struct {
	mu      sync.Mutex
	term    uint64
	changed chan struct{}
}

func (r *readiness) set(term uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.term = term
	if r.changed != nil {
		close(r.changed)
		r.changed = nil
	}
}

func (r *readiness) get() (uint64, <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.changed == nil {
		r.changed = make(chan struct{})
	}
	return r.term, r.changed
}

// ConsistentRead returns once reads of Store see everything that was acknowledged before the call
// (linearizability). It uses the read-index method (section 6.4 of the Raft thesis). It works only
// on the leader and costs a round of heartbeats, but no disk write.
func (n *Node) ConsistentRead(ctx context.Context) error {
	ctx, cancel := n.withTimeout(ctx)
	defer cancel()
	term, err := n.leadingTerm(ctx)
	if err != nil {
		return err
	}
	index := n.raft.CommitIndex()
	if err := n.await(ctx, n.raft.VerifyLeader()); err != nil {
		// For a read, an unknown outcome just means that this server may not be the leader.
		if errors.Is(err, ErrUnknownOutcome) && ctx.Err() == nil {
			err = n.notLeader()
		}
		return fmt.Errorf("consensus: read: %w", err)
	}
	if n.raft.CurrentTerm() != term {
		return n.notLeader()
	}
	// Some entries, such as a new leader's first, never reach the state machine. Its progress can
	// then stay just below the commit index until a barrier is written.
	short, cancelShort := context.WithTimeout(ctx, 50*time.Millisecond)
	defer cancelShort()
	if n.fsm.progress.wait(short, index) == nil {
		return nil
	}
	return n.Barrier(ctx)
}

// Leading returns once this server leads and has applied everything that earlier leaders committed.
// Before that, its state may be incomplete. It returns an error if this server is not the leader.
func (n *Node) Leading(ctx context.Context) error {
	ctx, cancel := n.withTimeout(ctx)
	defer cancel()
	_, err := n.leadingTerm(ctx)
	return err
}

// leadingTerm waits until this server may respond as the leader, and returns its term.
func (n *Node) leadingTerm(ctx context.Context) (uint64, error) {
	for {
		term, changed := n.ready.get()
		if !n.IsLeader() {
			return 0, n.notLeader()
		}
		if term != 0 && term == n.raft.CurrentTerm() {
			return term, nil
		}
		// Check again regularly, because a server can stop leading without becoming ready.
		select {
		case <-changed:
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
			return 0, n.notLeader()
		case <-n.stop:
			return 0, n.notLeader()
		}
	}
}

// WaitIndex returns once this server has applied the entry with this index. It makes a client's own
// writes visible on any server.
func (n *Node) WaitIndex(ctx context.Context, index uint64) error {
	if err := n.fsm.progress.wait(ctx, index); err != nil {
		return fmt.Errorf("consensus: wait for index %d (have %d): %w", index, n.fsm.progress.at(), err)
	}
	return nil
}

// IsLeader reports whether this server believes that it is the leader.
func (n *Node) IsLeader() bool { return n.raft.State() == raft.Leader }

// LeaderHTTP returns the base URL of the leader's API, or false if it is not known.
func (n *Node) LeaderHTTP() (string, bool) {
	id := n.LeaderID()
	if id == "" {
		return "", false
	}
	if id == n.config.ID {
		return n.config.HTTPAddress, true
	}
	s, err := n.store.Server(id)
	if err != nil || s.HTTPAddress == "" {
		return "", false
	}
	return s.HTTPAddress, true
}

// LastContact returns when this server last heard from the leader: now on the leader itself, and
// the zero time if it never did.
func (n *Node) LastContact() time.Time {
	if n.IsLeader() {
		return time.Now()
	}
	return n.raft.LastContact()
}

// Stats are Raft's figures for metrics and diagnosis.
type Stats struct {
	State        string `json:"state"`
	Term         uint64 `json:"term"`
	LastIndex    uint64 `json:"last_index"`
	CommitIndex  uint64 `json:"commit_index"`
	AppliedIndex uint64 `json:"applied_index"`
	StateIndex   uint64 `json:"state_index"`
	LeaderID     string `json:"leader_id,omitempty"`
	Voters       int    `json:"voters"`
	Ready        bool   `json:"ready"`
}

// Stats returns the current figures.
func (n *Node) Stats() Stats {
	term, _ := n.ready.get()
	s := Stats{
		State: n.raft.State().String(), Term: n.raft.CurrentTerm(), LastIndex: n.raft.LastIndex(),
		CommitIndex: n.raft.CommitIndex(), AppliedIndex: n.fsm.progress.at(), StateIndex: n.store.Index(),
		LeaderID: n.LeaderID(), Ready: term != 0,
	}
	for _, m := range n.Members() {
		if m.Voter {
			s.Voters++
		}
	}
	return s
}
