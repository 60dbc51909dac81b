package dispatch

import (
	"context"
	"sync"
	"time"

	"github.com/tunemesh/tunemesh/controlplane/state"
	"github.com/tunemesh/tunemesh/internal/wait"
)

// term holds the loops and the memory of one period as the leader.
type term struct {
	config  Config
	store   *state.Store
	started time.Time

	// The poke channels wake loops for changes that no watch covers.
	placePoke, leasePoke chan struct{}
	archivePoke          chan struct{}
	reports              chan *pendingReport
	// over is closed when the term ends, to release callers of Report.
	over chan struct{}

	mu      sync.Mutex
	leases  map[string]*lease
	reasons map[stageKey]string
	// backoffs has the stages that wait for a retry.
	backoffs map[stageKey]backoff
	// needDisk is true while a stage waits that has filled a disk.
	needDisk bool
	// late maps jobs with lines that arrived after archiving to the time when they arrived.
	late map[string]time.Time
}

type stageKey struct{ job, stage string }

func newTerm(c Config) *term {
	t := &term{
		config: c, store: c.Store, started: c.Clock(),
		placePoke: make(chan struct{}, 1), leasePoke: make(chan struct{}, 1),
		reports: make(chan *pendingReport), over: make(chan struct{}),
		leases: map[string]*lease{}, reasons: map[stageKey]string{},
		archivePoke: make(chan struct{}, 1), late: map[string]time.Time{},
	}
	nodes := c.Store.Nodes()
	_, ttl := pace(len(nodes))
	for _, n := range nodes {
		t.leases[n.ID] = &lease{expires: t.started.Add(max(c.NewLeaderGrace, 2*ttl))}
	}
	return t
}

// run returns after ctx has ended and all loops have stopped.
func (t *term) run(ctx context.Context) error {
	var loops sync.WaitGroup
	defer loops.Wait()
	defer close(t.over)
	loops.Go(func() { t.placeLoop(ctx) })
	loops.Go(func() { t.leaseLoop(ctx) })
	loops.Go(func() { t.reportLoop(ctx) })
	if t.config.Events != nil {
		loops.Go(func() { t.projectLoop(ctx) })
	}
	if t.config.Events != nil && t.config.Archiver != nil {
		loops.Go(func() { t.archiveLoop(ctx) })
	}
	if t.config.Publisher != nil {
		loops.Go(func() { t.publishLoop(ctx) })
	}
	if t.config.Remover != nil {
		loops.Go(func() { t.deletionLoop(ctx) })
	}
	<-ctx.Done()
	return ctx.Err()
}

// earliest is the first of the times at which a loop must run again; zero for never.
type earliest struct{ time.Time }

func (e *earliest) add(at time.Time) {
	if e.IsZero() || at.Before(e.Time) {
		e.Time = at
	}
}

// poke wakes a loop. Several pokes before it wakes count as one.
func poke(ch chan struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}

// sleep first waits for pause, which keeps a loop from running all the time. It then waits for
// a change in w, a poke, or the time at (zero means never). It reports whether the term
// continues.
func (t *term) sleep(ctx context.Context, w state.Watch, poked <-chan struct{}, at time.Time, pause time.Duration) bool {
	if wait.Sleep(ctx, pause) != nil {
		return false
	}
	var due <-chan time.Time
	if !at.IsZero() {
		due = time.After(at.Sub(t.config.Clock()))
	}
	watching, cancel := context.WithCancel(ctx)
	changed := w.Chan(watching)
	// The watch's goroutine must end before the next one starts.
	defer func() {
		cancel()
		<-changed
	}()
	select {
	case <-changed:
		// The deferred function receives once more.
		c := make(chan error, 1)
		c <- nil
		changed = c
	case <-poked:
	case <-due:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
