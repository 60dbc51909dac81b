package consensus

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tunemesh/tunemesh/controlplane/state"
	"github.com/tunemesh/tunemesh/internal/failpoint"
)

// Apply proposes a command and returns its result once a quorum has it on disk and this server has
// applied it. The error is a *state.Error if the state refused the command. After ErrNotLeader,
// ErrOverloaded and ErrDiskFull nothing was done; after ErrUnknownOutcome the command may or may
// not take effect.
func (n *Node) Apply(ctx context.Context, c state.Command) (state.Result, error) {
	entry, err := state.Encode(state.Attribute(ctx, c))
	if err != nil {
		return state.Result{}, err
	}
	if need, have := state.Since(c), n.store.MinVersion(); need > have {
		return state.Result{}, fmt.Errorf("consensus: %w: %s needs protocol version %d, but the cluster uses %d: upgrade all servers first",
			ErrProtocol, c.Kind(), need, have)
	}
	if err := n.disk.check(); err != nil {
		return state.Result{}, err
	}
	if !n.IsLeader() {
		return state.Result{}, n.notLeader()
	}
	ctx, cancel := n.withTimeout(ctx)
	defer cancel()
	if err := failpoint.At(failpoint.BeforeCommandLogged); err != nil {
		return state.Result{}, fmt.Errorf("%w: %w", ErrOverloaded, err)
	}
	future := n.raft.Apply(entry, timeLeft(ctx))
	if err := n.await(ctx, future); err != nil {
		return state.Result{}, fmt.Errorf("consensus: apply %s: %w", c.Kind(), err)
	}
	if err := failpoint.At(failpoint.AfterCommandApplied); err != nil {
		return state.Result{}, fmt.Errorf("%w: %w", ErrUnknownOutcome, err)
	}
	done, ok := future.Response().(applied)
	if !ok {
		return state.Result{}, fmt.Errorf("consensus: apply %s: %w: no result from the state", c.Kind(), ErrUnknownOutcome)
	}
	if done.fault != nil {
		return state.Result{}, fmt.Errorf("consensus: apply %s: %w: %w", c.Kind(), ErrUnknownOutcome, done.fault)
	}
	return done.result, done.result.Err
}

// Barrier returns once this server, as the leader, has applied everything that was committed
// before. It writes to the log; for reads, use ConsistentRead.
func (n *Node) Barrier(ctx context.Context) error {
	ctx, cancel := n.withTimeout(ctx)
	defer cancel()
	future := n.raft.Barrier(timeLeft(ctx))
	if err := n.await(ctx, future); err != nil {
		return fmt.Errorf("consensus: barrier: %w", err)
	}
	// Raft does not pass barriers to the state machine, so count their index here.
	if f, ok := future.(interface{ Index() uint64 }); ok {
		n.fsm.progress.advance(f.Index())
	}
	return nil
}

func (n *Node) withTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, applyTimeout)
}

// timeLeft limits the wait for Raft's queue. Raft takes zero as no limit, so it returns at least 1
// ms.
func timeLeft(ctx context.Context) time.Duration {
	deadline, _ := ctx.Deadline()
	return max(time.Until(deadline), time.Millisecond)
}

// await waits for a future or for ctx, and translates Raft's error.
func (n *Node) await(ctx context.Context, f raft.Future) error {
	select {
	case err := <-n.result(f):
		return n.translate(err)
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", ErrUnknownOutcome, ctx.Err())
	}
}

// result returns a channel for the outcome of a future, which is raft.ErrRaftShutdown if the node is
// closed first.
//
// Raft never completes a future that is still in one of its queues at shutdown, so its goroutine would
// wait forever. Futures have a field for this, but Raft sets it only for its own, and their types are
// not exported.
func (n *Node) result(f raft.Future) <-chan error {
	if v := reflect.ValueOf(f); v.Kind() == reflect.Pointer {
		if field := v.Elem().FieldByName("ShutdownCh"); field.CanSet() {
			field.Set(reflect.ValueOf(n.stop))
		}
	}
	done := make(chan error, 1)
	go func() { done <- f.Error() }()
	return done
}

// translate turns an error of Raft into one of this package.
func (n *Node) translate(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress), errors.Is(err, raft.ErrAbortedByRestore):
		return n.notLeader()
	case errors.Is(err, raft.ErrEnqueueTimeout):
		return fmt.Errorf("%w: %w", ErrOverloaded, err)
	default:
		// After a lost leadership, a shutdown or a failed write, the entry may still be in a log.
		return fmt.Errorf("%w: %w", ErrUnknownOutcome, err)
	}
}

func (n *Node) notLeader() error {
	url, _ := n.LeaderHTTP()
	return &NotLeaderError{LeaderHTTP: url}
}
