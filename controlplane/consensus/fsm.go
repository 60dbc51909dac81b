package consensus

import (
	"context"
	"io"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/tunemesh/tunemesh/controlplane/state"
	"github.com/tunemesh/tunemesh/internal/failpoint"
)

// fsm applies committed entries to the state.
type fsm struct {
	store    *state.Store
	fatal    func(error)
	progress progress
	// broken is the error of an entry that could not be applied. No later entry may be applied
	// after it.
	broken error
}

type applied struct {
	result state.Result
	fault  error
}

// Apply implements raft.FSM.
func (f *fsm) Apply(l *raft.Log) any {
	if f.broken != nil {
		return applied{fault: f.broken}
	}
	_ = failpoint.At(failpoint.BeforeEntryApplied)
	result, err := f.store.Apply(l.Index, l.Data)
	if err != nil {
		f.broken = err
		f.fatal(err)
		return applied{fault: err}
	}
	_ = failpoint.At(failpoint.AfterEntryApplied)
	f.progress.advance(l.Index)
	return applied{result: result}
}

// StoreConfiguration implements raft.ConfigurationStore. It counts membership changes as applied.
func (f *fsm) StoreConfiguration(index uint64, _ raft.Configuration) { f.progress.advance(index) }

// Snapshot implements raft.FSM. It is cheap, because the state is immutable.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) { return snapshot{f.store.At()}, nil }

// Restore implements raft.FSM.
func (f *fsm) Restore(r io.ReadCloser) error {
	defer func() { _ = r.Close() }()
	if err := f.store.Restore(r); err != nil {
		return err
	}
	_ = failpoint.At(failpoint.AfterStateRestored)
	f.progress.advance(f.store.Index())
	return nil
}

type snapshot struct{ view state.View }

// Persist implements raft.FSMSnapshot.
func (s snapshot) Persist(sink raft.SnapshotSink) error {
	err := s.view.WriteSnapshot(sink)
	if err == nil {
		err = failpoint.At(failpoint.BeforeSnapshotNamed)
	}
	if err != nil {
		_ = sink.Cancel()
		return err
	}
	if err := sink.Close(); err != nil {
		return err
	}
	return failpoint.At(failpoint.BeforeLogTrimmed)
}

// Release implements raft.FSMSnapshot.
func (snapshot) Release() {}

// progress is the highest index known to be applied. Raft's AppliedIndex counts entries that were
// handed over but may not be applied yet.
type progress struct {
	mu    sync.Mutex
	index uint64
	// changed is closed when index grows. It is nil if nobody waits.
	changed chan struct{}
}

func (p *progress) advance(index uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if index <= p.index {
		return
	}
	p.index = index
	if p.changed != nil {
		close(p.changed)
		p.changed = nil
	}
}

func (p *progress) at() uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.index
}

func (p *progress) wait(ctx context.Context, index uint64) error {
	for {
		p.mu.Lock()
		if p.index >= index {
			p.mu.Unlock()
			return nil
		}
		if p.changed == nil {
			p.changed = make(chan struct{})
		}
		changed := p.changed
		p.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
