// Package memstate is a real replicated state without Raft, for testing rules without a cluster.
package memstate

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/events"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// ErrDeposed is the error of a consistent read on a server that has lost its leadership.
var ErrDeposed = errors.New("another server leads")

// State applies commands at once, as a leader without followers would.
type State struct {
	Store *state.Store
	// Deposed makes consistent reads fail while IsLeader is still true, as on a leader that was frozen.
	Deposed atomic.Bool

	t  testing.TB
	mu sync.Mutex
}

// New returns a state with the newest protocol and a node with each of these ids.
func New(t testing.TB, nodes ...string) *State {
	store, err := state.New()
	if err != nil {
		t.Fatal(err)
	}
	s := &State{Store: store, t: t}
	s.Must(state.SetMinVersion{Version: api.ProtocolVersion})
	for _, id := range nodes {
		capability := api.Capability{CPU: api.CPU{Cores: 8}, MemoryBytes: 8 << 30, DiskBytes: 100 << 30}
		s.Must(state.UpsertNode{Node: api.Node{ID: id, Name: id, Capability: capability}, At: time.Now().UTC()})
	}
	return s
}

// Apply applies a command, and returns the error with which the state refuses it.
func (s *State) Apply(_ context.Context, c state.Command) (state.Result, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	entry, err := state.Encode(c)
	if err != nil {
		return state.Result{}, err
	}
	result, err := s.Store.Apply(s.Store.Index()+1, entry)
	return result, errors.Join(err, result.Err, errors.Join(result.Errs...))
}

// Must is like Apply, but ends the test after an error.
func (s *State) Must(c state.Command) state.Result {
	s.t.Helper()
	result, err := s.Apply(context.Background(), c)
	if err != nil {
		s.t.Fatalf("%T: %v", c, err)
	}
	return result
}

// ConsistentRead returns ErrDeposed or nil.
func (s *State) ConsistentRead(context.Context) error {
	if s.Deposed.Load() {
		return ErrDeposed
	}
	return nil
}

// IsLeader returns true.
func (s *State) IsLeader() bool { return true }

// Submit creates a job whose only stage is named "only". The default workspace is "".
func (s *State) Submit(workspace, job string) {
	s.t.Helper()
	pipeline := api.Pipeline{Stages: []api.StageSpec{{Name: "only", Command: []string{"true"}}}}
	s.Must(state.CreateJob{Spec: api.JobSpec{ID: job, Workspace: workspace}, Pipeline: pipeline.Normalize(), At: time.Now().UTC()})
}

// Place starts an attempt of a job from Submit, and returns its fence.
func (s *State) Place(job, node string) uint64 {
	s.t.Helper()
	placement := state.Placement{JobID: job, Stage: "only", NodeID: node, At: time.Now().UTC()}
	return s.Must(state.PlaceAttempts{Placements: []state.Placement{placement}}).Placed[0].Fence
}

// Events returns an event log on disk, which is closed at the end of the test.
func Events(t testing.TB) events.Log {
	log, err := events.OpenDisk(events.DiskConfig{Dir: t.TempDir(), Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = log.Close() })
	return log
}
