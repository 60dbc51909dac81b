package consensus

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tunemesh/tunemesh/controlplane/state"
)

// HasState reports whether a directory contains a log or a snapshot. If so, its owner belongs to a
// cluster or did once. No server may be running on it.
func HasState(dir string) (bool, error) {
	if _, err := os.Stat(filepath.Join(dir, "raft.db")); errors.Is(err, os.ErrNotExist) {
		return false, nil
	}
	bolt, err := openBolt(filepath.Join(dir, "raft.db"))
	if err != nil {
		return false, err
	}
	defer func() { _ = bolt.Close() }()
	snapshots, err := raft.NewFileSnapshotStore(dir, 2, nil)
	if err != nil {
		return false, fmt.Errorf("consensus: snapshots in %s: %w", dir, err)
	}
	exists, err := raft.HasExistingState(bolt, bolt, snapshots)
	if err != nil {
		return false, fmt.Errorf("consensus: read %s: %w", dir, err)
	}
	return exists, nil
}

// Member is a server in Raft's configuration.
type Member struct {
	ID, Address string
	Voter       bool
}

// Members returns the servers in this server's latest Raft configuration. It is empty until a
// leader has contacted this server.
func (n *Node) Members() []Member { return membersOf(n.raft.GetConfiguration().Configuration()) }

func membersOf(c raft.Configuration) (out []Member) {
	for _, s := range c.Servers {
		out = append(out, Member{ID: string(s.ID), Address: string(s.Address), Voter: s.Suffrage == raft.Voter})
	}
	return out
}

// AddVoter adds a voter or changes its addresses. Only the leader can do this, and it needs a
// quorum of the current voters. The new server must be opened on an empty directory without
// Bootstrap.
func (n *Node) AddVoter(ctx context.Context, s state.Server) error {
	return n.add(ctx, s, n.raft.AddVoter)
}

// AddNonvoter adds a server that only follows until AddVoter promotes it. If the server is already
// a voter, it stays one.
func (n *Node) AddNonvoter(ctx context.Context, s state.Server) error {
	return n.add(ctx, s, n.raft.AddNonvoter)
}

type addFunc func(id raft.ServerID, address raft.ServerAddress, prevIndex uint64, timeout time.Duration) raft.IndexFuture

func (n *Node) add(ctx context.Context, s state.Server, addServer addFunc) error {
	if _, err := n.Apply(ctx, state.UpsertServer{Server: s}); err != nil {
		return err
	}
	ctx, cancel := n.withTimeout(ctx)
	defer cancel()
	future := addServer(raft.ServerID(s.ID), raft.ServerAddress(s.RaftAddress), 0, timeLeft(ctx))
	if err := n.await(ctx, future); err != nil {
		return fmt.Errorf("consensus: add server %s: %w", s.ID, err)
	}
	return nil
}

// RemoveServer removes a server from the cluster. Only the leader can do this.
func (n *Node) RemoveServer(ctx context.Context, id string) error {
	bounded, cancel := n.withTimeout(ctx)
	defer cancel()
	future := n.raft.RemoveServer(raft.ServerID(id), 0, timeLeft(bounded))
	if err := n.await(bounded, future); err != nil {
		return fmt.Errorf("consensus: remove server %s: %w", id, err)
	}
	if id == n.config.ID {
		return nil
	}
	_, err := n.Apply(ctx, state.RemoveServer{ID: id})
	return err
}

// TransferLeadership transfers the leadership to a voter, or to the most up-to-date one if id is
// empty. It returns once this server no longer leads.
func (n *Node) TransferLeadership(ctx context.Context, id string) error {
	if !n.IsLeader() {
		return n.notLeader()
	}
	var future raft.Future
	if id == "" {
		future = n.raft.LeadershipTransfer()
	} else {
		for _, m := range n.Members() {
			if m.ID == id {
				future = n.raft.LeadershipTransferToServer(raft.ServerID(id), raft.ServerAddress(m.Address))
			}
		}
	}
	if future == nil {
		return fmt.Errorf("consensus: transfer the leadership: there is no server %s", id)
	}
	ctx, cancel := n.withTimeout(ctx)
	defer cancel()
	select {
	case err := <-n.result(future):
		if err != nil {
			return fmt.Errorf("consensus: transfer the leadership: %w", err)
		}
		return nil
	case <-ctx.Done():
		return fmt.Errorf("consensus: transfer the leadership: %w", ctx.Err())
	}
}

// Applied returns the index up to which this server has applied the log.
func (n *Node) Applied() uint64 { return n.fsm.progress.at() }

// Committed returns the highest index that this server knows to be committed.
func (n *Node) Committed() uint64 { return n.raft.CommitIndex() }

// LeaderID returns the leader's id, or "" if there is none.
func (n *Node) LeaderID() string {
	_, id := n.raft.LeaderWithID()
	return string(id)
}

// RaftAddress returns the HOST:PORT at which other servers reach this one.
func (n *Node) RaftAddress() string { return n.raftAddress }
