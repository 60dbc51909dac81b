package redis

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/events"
	"github.com/tunemesh/tunemesh/internal/wait"
)

// block is how long Redis holds a read that finds nothing. Canceling its context does not end the
// read, so an idle follower may take this long to stop. Tests change it.
var block = time.Second

const (
	// lookEvery is how often a follower checks that its stream was not replaced.
	lookEvery = time.Second
	// linger is how long a follower keeps running without readers. A reader that writes out
	// what it got comes back soon.
	linger = 5 * time.Second
	// readCount limits the entries of one blocking read.
	readCount = 256
	// keptBytes limits the JSON size of a followed job's newest events in memory. Up to twice
	// as much may accumulate.
	keptBytes = 256 << 10

	firstBackoff = 50 * time.Millisecond
	lastBackoff  = 2 * time.Second
)

// follower reads one job's stream for all readers in this process and keeps the newest events
// in memory. Only one follower per job blocks in Redis.
type follower struct {
	log *Log
	job string

	// Guarded by log.mu.
	waiting int
	idle    time.Time // since when no reader waits

	mu sync.Mutex
	// ready is true if gen and last match the stream in Redis.
	ready bool
	// doubts counts the reasons to check the counters again. What was read before the newest
	// reason must not be trusted.
	doubts       int
	looked       time.Time
	gen          string
	last         uint64 // last number read
	lastAppended uint64 // last number returned to an append of this process
	newest       []entry
	bytes        int // size of the JSON in newest
	bell         chan struct{}
}

// Wait implements events.Log. It keeps waiting while Redis is unreachable.
func (l *Log) Wait(ctx context.Context, job string, after uint64) error {
	if err := events.CheckNames(job, events.SourceState); err != nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	f, err := l.join(job)
	if err != nil {
		return err
	}
	defer l.leave(f)
	for {
		there, bell := f.beyond(after)
		if there {
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-l.life.Done():
			return events.ErrClosed
		case <-bell:
		}
	}
}

// join returns the job's follower and starts one if needed.
func (l *Log) join(job string) (*follower, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return nil, events.ErrClosed
	}
	f := l.followers[job]
	if f == nil {
		f = &follower{log: l, job: job, bell: make(chan struct{})}
		l.followers[job] = f
		l.readers.Go(f.run)
	}
	f.waiting++
	return f, nil
}

func (l *Log) leave(f *follower) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if f.waiting--; f.waiting == 0 {
		f.idle = time.Now()
	}
}

// following returns the job's follower, or nil.
func (l *Log) following(job string) *follower {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.followers[job]
}

// over reports whether a follower should end. It then also removes it from the list.
func (l *Log) over(f *follower) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.closed && (f.waiting > 0 || time.Since(f.idle) < linger) {
		return false
	}
	delete(l.followers, f.job)
	return true
}

func (f *follower) run() {
	l, pause := f.log, firstBackoff
	for !l.over(f) {
		err := f.step(l.life)
		if err == nil {
			pause = firstBackoff
			if l.unreachable.CompareAndSwap(true, false) {
				l.config.Log.Info("the event store is reachable again", "store", l.where)
			}
			continue
		}
		if l.life.Err() != nil {
			continue
		}
		f.doubt()
		if l.unreachable.CompareAndSwap(false, true) {
			l.config.Log.Warn("cannot follow events; retrying", "store", l.where, "job", f.job, "error", l.fault("follow", err))
		}
		// The jitter keeps followers from retrying all at once.
		_ = wait.Sleep(l.life, pause/2+rand.N(pause))
		pause = min(2*pause, lastBackoff)
	}
}

// step performs one read, which takes at most as long as block.
func (f *follower) step(ctx context.Context) error {
	l := f.log
	if look, doubts := f.mustLook(); look {
		gen, last, err := l.state(ctx, l.tails, f.job)
		if err != nil {
			return err
		}
		f.checkStream(gen, last, doubts)
		return nil
	}
	stream, _ := l.keys(f.job)
	from, doubts := f.cursor()
	// Do not use XRead: go-redis would wait 10 s longer for a dead connection.
	cmd := goredis.NewXStreamSliceCmd(ctx, "XREAD", "COUNT", readCount, "BLOCK",
		block.Milliseconds(), "STREAMS", stream, strconv.FormatUint(from, 10))
	cmd.SetFirstKeyPos(6)
	if err := l.tails.Process(ctx, cmd); err != nil && !errors.Is(err, goredis.Nil) {
		return err
	}
	var list []entry
	for _, s := range cmd.Val() {
		for _, m := range s.Messages {
			e, err := decode(f.job, m)
			if err != nil {
				return err
			}
			list = append(list, e)
		}
	}
	f.take(list, doubts)
	return nil
}

func (f *follower) mustLook() (look bool, doubts int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return !f.ready || time.Since(f.looked) >= lookEvery, f.doubts
}

func (f *follower) cursor() (from uint64, doubts int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.last, f.doubts
}

// doubt makes the follower check the counters before it reads on.
func (f *follower) doubt() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.doubts++
	f.ready = false
}

// checkStream compares the counters with the followed stream.
func (f *follower) checkStream(gen string, last uint64, doubts int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if doubts != f.doubts {
		return
	}
	changed := !f.ready
	switch first := f.looked.IsZero(); {
	case first:
		f.gen, f.last = gen, last
		f.lastAppended = max(f.lastAppended, last)
	case f.gen != "" && gen != f.gen && last >= f.last && f.last == f.log.config.Base(f.job).Last:
		// The stream continues after the archive.
		f.gen, f.newest, f.bytes = gen, nil, 0
	case (f.gen != "" && gen != f.gen) || last < f.last:
		f.log.config.Log.Warn("a job's stream in Redis was lost or reset; the agents send the missing lines again",
			"job", f.job, "had", f.last, "has", last)
		f.gen, f.last, f.lastAppended = gen, last, last
		f.newest, f.bytes = nil, 0
		changed = true
	default:
		f.gen = gen
	}
	f.ready, f.looked = true, time.Now()
	if changed {
		f.ringLocked()
	}
}

// take adds events that were read.
func (f *follower) take(list []entry, doubts int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if doubts != f.doubts || len(list) == 0 {
		return
	}
	for _, e := range list {
		if e.event.Seq != f.last+1 { // events in between were deleted
			f.newest, f.bytes = nil, 0
		}
		f.newest = append(f.newest, e)
		f.bytes += e.bytes
		f.last = e.event.Seq
	}
	f.trimLocked()
	f.ringLocked()
}

// trimLocked drops the oldest events in memory. It waits until there are twice as many as
// needed, so that not every read has to move them.
func (f *follower) trimLocked() {
	ring := f.log.config.RingEvents
	if len(f.newest) <= 2*ring && f.bytes <= 2*keptBytes {
		return
	}
	over := 0
	for over < len(f.newest) && (len(f.newest)-over > ring || f.bytes > keptBytes) {
		f.bytes -= f.newest[over].bytes
		over++
	}
	f.newest = slices.Delete(f.newest, 0, over)
}

// ringLocked wakes all waiting readers.
func (f *follower) ringLocked() {
	close(f.bell)
	f.bell = make(chan struct{})
}

// appended passes on the result of an append in this process. Later reads must find the new
// events, and a replaced stream is noticed at once.
func (f *follower) appended(gen string, last uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if gen == f.gen {
		f.lastAppended = max(f.lastAppended, last)
		return
	}
	f.lastAppended = last
	f.doubts++
	f.ready = false
	f.ringLocked()
}

// beyond reports whether there is an event after a number. If not, bell closes when there may
// be one.
func (f *follower) beyond(after uint64) (there bool, bell <-chan struct{}) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.last > after || (!f.ready && f.lastAppended > after), f.bell
}

// read returns events from memory. ok is false if Redis may have others.
func (f *follower) read(after uint64, max int) (out []api.Event, ok bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.ready {
		return nil, false
	}
	if after >= f.last {
		return nil, after >= f.lastAppended
	}
	first := f.last - uint64(len(f.newest)) // of what is before the memory
	if after < first {
		return nil, false
	}
	for _, e := range f.newest[after-first:] {
		if len(out) == max {
			break
		}
		out = append(out, e.event)
	}
	return out, true
}

// generation returns the name of the followed stream. ok is false if it is not known.
func (f *follower) generation() (gen string, ok bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.gen, f.ready && f.gen != ""
}
