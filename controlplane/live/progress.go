package live

import (
	"cmp"
	"context"
	"sync"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/events"
)

const (
	// progressEvents is how many of an attempt's last events are searched for its progress if this
	// server has not received any.
	progressEvents = 32
	// pendingEvents limits how many events of a job are kept for the next message of the feed.
	pendingEvents = 100
	// maxProgress limits the number of attempts whose progress is kept.
	maxProgress = 10_000
)

// Progress keeps the newest progress of each running attempt. It is not replicated: a new leader
// reads it from the event log. The zero value is ready to use.
type Progress struct {
	mu      sync.Mutex
	byFence map[uint64]*api.JobProgress
	// pending has the events since the last take, by job. It is nil while nobody wants them.
	pending map[string][]api.Event
}

// hasProgress reports whether an event has progress or a metric.
func hasProgress(e api.Event) bool {
	return e.Progress != nil || e.Loss != nil || e.EvalLoss != nil || e.Type == api.EventMetric
}

// Observe records events of one attempt.
func (p *Progress) Observe(list []api.Event) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, e := range list {
		if !hasProgress(e) {
			continue
		}
		p.setLocked(e.Fence, merge(p.byFence[e.Fence], e))
		if p.pending != nil {
			kept := append(p.pending[e.JobID], e)
			p.pending[e.JobID] = kept[max(0, len(kept)-pendingEvents):]
		}
	}
}

func (p *Progress) setLocked(fence uint64, to *api.JobProgress) {
	if p.byFence == nil || len(p.byFence) > maxProgress { // of attempts that have ended; what is missing is read again
		p.byFence = map[uint64]*api.JobProgress{}
	}
	p.byFence[fence] = to
}

// merge returns a copy of the progress with the values of an event.
func merge(have *api.JobProgress, e api.Event) *api.JobProgress {
	next := api.JobProgress{Stage: e.Stage, Attempt: e.Attempt}
	if have != nil {
		next = *have
	}
	next.UpdatedAt = e.Timestamp
	if e.Progress != nil {
		next.Done, next.Total, next.Unit, next.ETASeconds = e.Progress.Done, e.Progress.Total, e.Progress.Unit, e.Progress.ETASeconds
	}
	next.Step, next.Epoch, next.Loss = cmp.Or(e.Step, next.Step), cmp.Or(e.Epoch, next.Epoch), cmp.Or(e.Loss, next.Loss)
	next.EvalLoss, next.TokensPerSec = cmp.Or(e.EvalLoss, next.EvalLoss), cmp.Or(e.TokensPerSec, next.TokensPerSec)
	return &next
}

// latest returns the progress that this server has received for an attempt, or nil. Do not change it.
func (p *Progress) latest(fence uint64) *api.JobProgress {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.byFence[fence]
}

// replace takes over what the leader has received.
func (p *Progress) replace(byFence map[uint64]*api.JobProgress) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.byFence = byFence
}

// of returns the newest progress of a stage's attempt, or nil. Do not change it.
func (p *Progress) of(ctx context.Context, log events.Log, s *api.Stage) *api.JobProgress {
	p.mu.Lock()
	have, known := p.byFence[s.Fence]
	p.mu.Unlock()
	if known {
		return have
	}
	list, err := log.LastOf(ctx, s.JobID, events.Source(s.Fence), progressEvents)
	if err != nil {
		return nil
	}
	for _, e := range list {
		if hasProgress(e) {
			have = merge(have, e)
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if newer, known := p.byFence[s.Fence]; known {
		return newer
	}
	p.setLocked(s.Fence, have) // also if there is none, so that the log is read only once
	return have
}

// collect starts to keep events for take, or stops it.
func (p *Progress) collect(on bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.pending = nil; on {
		p.pending = map[string][]api.Event{}
	}
}

// take returns the events since the last call, by job, and forgets attempts that are not live.
func (p *Progress) take(live map[uint64]api.AttemptState) map[string][]api.Event {
	p.mu.Lock()
	defer p.mu.Unlock()
	for fence := range p.byFence {
		if _, ok := live[fence]; !ok {
			delete(p.byFence, fence)
		}
	}
	out := p.pending
	if out != nil {
		p.pending = map[string][]api.Event{}
	}
	return out
}
