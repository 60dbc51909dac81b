package controlplane

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/consensus"
	"github.com/tunemesh/tunemesh/controlplane/state"
	"github.com/tunemesh/tunemesh/internal/wait"
)

// raftDir returns the folder of Raft's log. That of a read replica has another name, so a server that
// votes can never be started as a replica by mistake and forget what it voted for.
func (s *Server) raftDir() string {
	if s.config.Replica {
		return filepath.Join(s.config.Dir, "replica")
	}
	return filepath.Join(s.config.Dir, "raft")
}

// openReplica empties the log of a read replica. It needs nothing from its last start: the leader may have
// removed it meanwhile, and fetching the state takes about a second.
func (s *Server) openReplica(votes bool) error {
	if votes {
		return fmt.Errorf("controlplane: %s belongs to a server that votes, so it cannot be a read replica: choose another --data-dir", s.config.Dir)
	}
	if err := os.RemoveAll(s.raftDir()); err != nil {
		return fmt.Errorf("controlplane: %w", err)
	}
	return nil
}

// catchUp waits until a read replica has the whole state.
func (s *Server) catchUp(ctx context.Context) error {
	s.waiting("fetching the state from the leader")
	for {
		limited, cancel := context.WithTimeout(ctx, 5*time.Second)
		err := s.follow.ConsistentRead(limited)
		cancel()
		if err == nil {
			return nil
		}
		if wait.Sleep(ctx, 300*time.Millisecond) != nil {
			return fmt.Errorf("controlplane: fetch the state from the leader: %w", err)
		}
	}
}

// Retire ends a read replica: it finishes its requests, then leaves the cluster.
func (s *Server) Retire(ctx context.Context) error {
	return errors.Join(s.stopServing(), s.Leave(ctx))
}

// countReplicas returns the number of read replicas in the cluster.
func (s *Server) countReplicas() int {
	n := 0
	for _, server := range s.raft.Store().Servers() {
		if server.Replica {
			n++
		}
	}
	return n
}

// follower lets a read replica read and write like the leader: it asks the leader how new its state must
// be, and has it propose commands.
type follower struct {
	*consensus.Node
	s     *Server
	reads rounds
}

// ConsistentRead returns once reads of Store see everything that was acknowledged before the call.
func (f *follower) ConsistentRead(ctx context.Context) error {
	index, err := f.reads.join(ctx, func(ctx context.Context) (uint64, error) {
		var reply api.ReadIndex
		err := f.callLeader(ctx, http.MethodGet, "/peer/v1/read-index", nil, &reply)
		return reply.Index, err
	})
	if err != nil {
		return err
	}
	limited, cancel := context.WithTimeout(ctx, followTime)
	defer cancel()
	if err = f.WaitIndex(limited, index); err != nil && ctx.Err() == nil {
		return fmt.Errorf("%w: this read replica gets no changes from the leader; perhaps it was removed from the cluster", consensus.ErrNotLeader)
	}
	return err
}

// Apply has the leader propose a command, and returns once this server has applied it too.
func (f *follower) Apply(ctx context.Context, c state.Command) (state.Result, error) {
	entry, err := state.Encode(state.Attribute(ctx, c))
	if err != nil {
		return state.Result{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	var reply api.Proposed
	for {
		err := f.callLeader(ctx, http.MethodPost, "/peer/v1/commands", api.Proposal{Entry: entry}, &reply)
		if err == nil {
			break
		}
		// Retry only if the command was certainly not proposed: during an election.
		if !errors.Is(err, consensus.ErrNotLeader) || wait.Sleep(ctx, 200*time.Millisecond) != nil {
			return state.Result{}, err
		}
	}
	return state.Result{Index: reply.Index, Created: reply.Created}, f.WaitIndex(ctx, reply.Index)
}

// Memory implements rest.Leader.
func (f *follower) Memory(ctx context.Context) (out api.LeaderMemory, err error) {
	err = f.callLeader(ctx, http.MethodGet, "/peer/v1/memory", nil, &out)
	return out, err
}

// callLeader sends a request to the leader. While this server does not know it yet, another one forwards it.
func (f *follower) callLeader(ctx context.Context, method, path string, in, out any) error {
	addresses := f.s.config.Join
	if leader, ok := f.LeaderHTTP(); ok {
		addresses = []string{leader}
	}
	var err error
	for _, address := range addresses {
		if err = f.s.peers.call(ctx, method, address, path, in, out); err == nil {
			return nil
		}
		var p *api.Problem
		switch {
		case errors.As(err, &p) && p.Type == api.ProblemNotLeader && p.Outcome == "":
			err = fmt.Errorf("%w: %w", consensus.ErrNotLeader, err)
		case errors.As(err, &p):
			return p
		case unreachable(err):
			err = fmt.Errorf("%w: %w", consensus.ErrNotLeader, err)
		default:
			return fmt.Errorf("%w: %w", consensus.ErrUnknownOutcome, err)
		}
	}
	return err
}

// followTime is how long a change may take from the leader to a read replica.
const followTime = 5 * time.Second

// rounds combines reads: all that begin while the leader handles one request share the next.
type rounds struct {
	mu      sync.Mutex
	next    *round
	calling sync.Mutex
}

type round struct {
	done  chan struct{}
	index uint64
	err   error
}

// roundTime limits a request to the leader. A new one is elected within two seconds.
const roundTime = 3 * time.Second

func (r *rounds) join(ctx context.Context, call func(context.Context) (uint64, error)) (uint64, error) {
	r.mu.Lock()
	mine := r.next
	if mine == nil {
		mine = &round{done: make(chan struct{})}
		r.next = mine
		go func() {
			r.calling.Lock()
			defer r.calling.Unlock()
			r.mu.Lock()
			r.next = nil // later readers may have seen a later write
			r.mu.Unlock()
			limited, cancel := context.WithTimeout(context.Background(), roundTime)
			defer cancel()
			mine.index, mine.err = call(limited)
			close(mine.done)
		}()
	}
	r.mu.Unlock()
	select {
	case <-mine.done:
		return mine.index, mine.err
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

// unreachable reports whether a call failed before anything was sent.
func unreachable(err error) bool {
	var op *net.OpError
	return errors.As(err, &op) && op.Op == "dial"
}
