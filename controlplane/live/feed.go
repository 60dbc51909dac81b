package live

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/tunemesh/tunemesh/controlplane/state"
	"github.com/tunemesh/tunemesh/internal/wait"
)

const (
	// feedPause is the least time between two rounds of the feed, and feedTick the most. What only
	// the leader knows, such as the load of nodes, is compared once per tick.
	feedPause = 200 * time.Millisecond
	feedTick  = time.Second
	// feedRounds is how many rounds are kept for slow viewers.
	feedRounds = 256
	// feedObjects limits the number of jobs, datasets and models that a new viewer gets of each,
	// newest first.
	feedObjects = 200
	// feedScopes is how many overviews are kept for viewers with different workspaces.
	feedScopes = 50
	// feedWaiting limits how many ready stages are checked for a new reason why they wait.
	feedWaiting = 1000
)

// feed turns changes of the state into messages for all viewers of the event stream. It compares
// and encodes once, however many viewers there are, and does nothing while there are none.
//
// A message holds the current state of an object, not the difference to an earlier one. So a viewer
// that comes back needs only the objects that changed since its cursor, a Raft index, and any server
// can find those in its state.
type feed struct {
	hub *Hub

	mu      sync.Mutex
	viewers int
	stop    context.CancelFunc // of the loop; nil if it does not run
	rounds  []round
	first   int           // number of rounds[0]
	next    chan struct{} // closed at the next round
	// now is shared by viewers that arrive at about the same time. The key is the Scope of their view.
	now map[string]*overview

	taking sync.Mutex // held while an overview is made; lock it before mu
	loops  sync.WaitGroup
}

// overview is the current state of all objects that a new viewer gets.
type overview struct {
	taken    time.Time
	at       int // number of the first round that it may lack
	index    uint64
	messages []message
}

// join registers a viewer. It returns the state at this moment. The viewer continues with the round
// number overview.at, and calls leave at the end.
func (f *feed) join(ctx context.Context, view state.View) *overview {
	f.taking.Lock()
	defer f.taking.Unlock()
	f.mu.Lock()
	f.viewers++
	if f.stop == nil {
		f.start()
	}
	scope := view.Scope()
	now, at := f.now[scope], f.first+len(f.rounds)
	f.mu.Unlock()
	if now == nil || time.Since(now.taken) > feedTick {
		now = f.hub.overview(context.WithoutCancel(ctx), view) // also for the viewers that wait for it
		now.at = at
		f.mu.Lock()
		if f.now == nil || len(f.now) > feedScopes {
			f.now = map[string]*overview{}
		}
		f.now[scope] = now
		f.mu.Unlock()
	}
	return now
}

// start runs the loop. It first looks at what has no index, so that no change after the first
// overview is missed.
func (f *feed) start() {
	ctx, stop := context.WithCancel(f.hub.c.Closing)
	f.stop, f.now = stop, nil
	if f.next == nil {
		f.next = make(chan struct{})
	}
	f.hub.Progress.collect(true)
	last := &seen{nodes: map[string]string{}}
	index := f.hub.changes(ctx, f.hub.c.State.Index(), last).index
	f.loops.Go(func() { f.run(ctx, index, last) })
}

func (f *feed) leave() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.viewers--; f.viewers == 0 {
		f.stop()
		f.stop, f.now = nil, nil
		f.first, f.rounds = f.first+len(f.rounds), nil
		f.hub.Progress.collect(false)
	}
}

// after returns the rounds from a number on, and a channel that is closed at the next one. ok is
// false if some of them are no longer kept.
func (f *feed) after(number int) (list []round, next <-chan struct{}, ok bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if number < f.first {
		return nil, nil, false
	}
	return f.rounds[number-f.first:], f.next, true
}

// run makes rounds until ctx ends.
func (f *feed) run(ctx context.Context, index uint64, last *seen) {
	for ctx.Err() == nil {
		began := time.Now()
		changed := f.hub.c.State.Watch(state.TopicIndex)
		r := f.hub.changes(ctx, index, last)
		if ctx.Err() != nil {
			return
		}
		if len(r.messages) > 0 {
			f.publish(ctx, r)
		}
		index = r.index
		tick, cancel := context.WithTimeout(ctx, feedTick)
		_ = changed.Wait(tick)
		cancel()
		_ = wait.Sleep(ctx, feedPause-time.Since(began))
	}
}

func (f *feed) publish(ctx context.Context, r round) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if ctx.Err() != nil { // another loop may run already
		return
	}
	f.rounds = append(f.rounds, r)
	if over := len(f.rounds) - feedRounds; over > 0 {
		f.rounds, f.first = slices.Clone(f.rounds[over:]), f.first+over
	}
	close(f.next)
	f.next = make(chan struct{})
}
