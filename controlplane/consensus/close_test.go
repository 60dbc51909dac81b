package consensus

import (
	"context"
	"errors"
	"testing"
	"time"

	"go.uber.org/goleak"
)

// A request that races with Close may land in a queue that Raft no longer reads.
func TestNothingWaitsForRaftAfterClose(t *testing.T) {
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
	n, _ := openSingle(t, t.TempDir())
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	for range 50 { // Raft picks at random between queueing a request and refusing it
		if err := n.await(context.Background(), n.raft.VerifyLeader()); !errors.Is(err, ErrUnknownOutcome) {
			t.Errorf("a read: got %v, want ErrUnknownOutcome", err)
		}
		if err := n.await(context.Background(), n.raft.Apply(nil, time.Second)); !errors.Is(err, ErrUnknownOutcome) {
			t.Errorf("a write: got %v, want ErrUnknownOutcome", err)
		}
	}
}
