// Package progress reports the progress of a loop, with an estimate of the remaining time.
package progress

import (
	"fmt"
	"sync"
	"time"

	"github.com/tunemesh/tunemesh/api/contract"
)

const (
	// interval is the time between two events: short enough for a smooth progress bar, long
	// enough to cost nothing.
	interval = 500 * time.Millisecond
	// quiet is how long a stage may be silent. Users who see nothing for longer than ten
	// seconds believe that it hangs.
	quiet = 5 * time.Second
)

// Reporter emits at most two progress events per second. Its methods may not be called
// concurrently.
type Reporter struct {
	emit  *contract.Emitter
	now   func() time.Time
	unit  string
	total int64
	every time.Duration
	start time.Time
	from  float64 // units that were finished at the start

	mu   sync.Mutex // guards the fields that Steady's timer uses
	done float64
	last time.Time // of the last event
}

// New returns a Reporter for total units; 0 means unknown.
func New(emit *contract.Emitter, unit string, total int64, now func() time.Time) *Reporter {
	t := now()
	return &Reporter{emit: emit, now: now, unit: unit, total: total, every: interval, start: t, last: t}
}

// NewLong returns a Reporter for work of many hours, of which from units are already finished.
// It reports the first unit at once and later ones every few seconds.
func NewLong(emit *contract.Emitter, unit string, from, total int64, now func() time.Time) *Reporter {
	r := New(emit, unit, total, now)
	r.every, r.from, r.done, r.last = quiet, float64(from), float64(from), time.Time{}
	return r
}

// At reports that done units are finished. It is cheap enough to call every hundred rows.
func (r *Reporter) At(done int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.done = float64(done)
	if r.now().Sub(r.last) >= r.every {
		r.report()
	}
}

// Within records that a part of the next unit is finished, from 0 to 1. It improves the estimate
// of the remaining time while the first units run.
func (r *Reporter) Within(done int64, part float64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.done = float64(done) + part
}

// Progress returns the progress after done units, to be part of another event.
func (r *Reporter) Progress(done int64) *contract.Progress {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.done, r.last = float64(done), r.now()
	p := r.progress()
	return &p
}

// Steady repeats the progress every few seconds while nothing else is reported. Call stop when
// the work ends or pauses.
func (r *Reporter) Steady() (stop func()) {
	return repeat(func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.now().Sub(r.last) >= quiet {
			r.report()
		}
	})
}

// report emits an event. The caller holds the lock.
func (r *Reporter) report() {
	r.last = r.now()
	r.emit.Progress(r.progress())
}

func (r *Reporter) progress() contract.Progress {
	p := contract.Progress{Done: int64(r.done), Total: r.total, Unit: r.unit}
	if left := float64(r.total) - r.done; r.done > r.from && left > 0 {
		p.ETASeconds = r.now().Sub(r.start).Seconds() * left / (r.done - r.from)
	}
	return p
}

// End reports the end of the work and returns how many seconds it took.
func (r *Reporter) End(done int64) float64 {
	r.emit.Progress(contract.Progress{Done: done, Total: done, Unit: r.unit})
	return max(r.now().Sub(r.start).Seconds(), 1e-9)
}

// During says every few seconds what a stage is doing, such as "loading the base model", until
// stop is called. It is for work that cannot be measured, and silent if that is done quickly.
func During(emit *contract.Emitter, what string) (stop func()) {
	began := time.Now()
	return repeat(func() {
		emit.Emit(contract.Event{Level: contract.LevelMetric, Message: fmt.Sprintf("%s: %.0f s so far", what, time.Since(began).Seconds())})
	})
}

// repeat calls f every few seconds until stop is called. It does not call f after that.
func repeat(f func()) (stop func()) {
	var mu sync.Mutex
	var timer *time.Timer
	mu.Lock()
	defer mu.Unlock()
	timer = time.AfterFunc(quiet, func() {
		mu.Lock()
		defer mu.Unlock()
		if timer == nil {
			return
		}
		f()
		timer.Reset(quiet)
	})
	return func() {
		mu.Lock()
		defer mu.Unlock()
		if timer != nil {
			timer.Stop()
			timer = nil
		}
	}
}
