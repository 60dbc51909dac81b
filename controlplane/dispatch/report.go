package dispatch

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/state"
	"github.com/tunemesh/tunemesh/internal/failpoint"
)

const (
	// Reports are batched: 64 in one entry of 16 KiB gave 188,000 reports a second, single ones
	// 26,000 (measured). Only one batch is in progress at a time. If an entry takes 0.3 s in a
	// busy mesh, batches of 64 would limit it to 200 reports a second.
	maxBatch      = 1024
	maxBatchBytes = 160 << 10
	// A dead letter keeps the attempt's last events, up to this size.
	lastEvents     = 50
	lastEventBytes = 48 << 10
)

type pendingReport struct {
	report state.Report
	size   int
	answer chan error // buffered
}

// report adds a report to the next batch and waits for the result.
func (t *term) report(ctx context.Context, fence uint64, r api.AttemptReport) error {
	p := &pendingReport{report: t.prepare(ctx, fence, r), answer: make(chan error, 1)}
	data, err := json.Marshal(p.report)
	if err != nil {
		return &state.Error{Sentinel: state.ErrInvalid, Message: fmt.Sprintf("cannot record the report: %v", err)}
	}
	p.size = len(data)
	select {
	case t.reports <- p:
	case <-t.over:
		return ErrNotLeading
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case err := <-p.answer:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// prepare adds what the state machine must not compute itself: the time, the jittered backoff,
// and the events for a dead letter.
func (t *term) prepare(ctx context.Context, fence uint64, r api.AttemptReport) state.Report {
	now := t.config.Clock().UTC()
	p := state.Report{Fence: fence, Report: r, At: now}
	if r.State != api.AttemptFailed && r.State != api.AttemptCancelled {
		return p
	}
	view := t.store.At()
	a, err := view.Attempt(fence)
	if err != nil || a.State.Terminal() {
		return p
	}
	stage, err := view.Stage(a.JobID, a.Stage)
	if err != nil {
		return p
	}
	interruptions := view.Interruptions(a.JobID, a.Stage)
	var final bool
	if r.State == api.AttemptCancelled || r.Error != nil && r.Error.KeepsTries() {
		p.RetryAt = now.Add(t.interruptedDelay(interruptions))
		final = interruptions+1 >= state.MaxInterruptions
	} else {
		p.RetryAt = now.Add(t.backoff(stage.Tries))
		final = r.Error != nil && !r.Error.Retryable || stage.Tries+1 >= stage.MaxAttempts
	}
	if final && t.config.Events != nil {
		events, err := t.config.Events.Last(ctx, a.JobID, fence, lastEvents)
		if err != nil {
			t.config.Log.Warn("cannot read the last events for the dead letter", "job", a.JobID, "stage", a.Stage, "fence", fence, "error", err)
		}
		p.LastEvents = newestWithin(events, lastEventBytes)
	}
	return p
}

// newestWithin returns the newest events that fit into size bytes of JSON.
func newestWithin(events []api.Event, size int) []api.Event {
	for i := len(events) - 1; i >= 0; i-- {
		data, err := json.Marshal(events[i])
		if size -= len(data) + 1; err != nil || size < 0 {
			return events[i+1:]
		}
	}
	return events
}

// backoff is exponential with full jitter: a random part of base * 2^failures, up to the cap.
// So attempts that failed together do not all retry together (Brooker, "Exponential Backoff And
// Jitter", AWS 2015).
func (t *term) backoff(failures int) time.Duration {
	most := math.Min(float64(t.config.BackoffBase)*math.Exp2(float64(failures)), float64(backoffCap))
	return time.Duration(t.config.Rand() * most)
}

// interruptedDelay returns the delay after an interruption. The first retry starts at once, for
// example after a machine was restarted.
func (t *term) interruptedDelay(interruptions int) time.Duration {
	if interruptions == 0 {
		return 0
	}
	return t.backoff(interruptions - 1)
}

// reportLoop combines reports into one entry. The next batch collects while one is being
// committed.
func (t *term) reportLoop(ctx context.Context) {
	for {
		var batch []*pendingReport
		size := 0
		select {
		case p := <-t.reports:
			batch, size = append(batch, p), p.size
		case <-ctx.Done():
			return
		}
		var over *pendingReport
		for gathering := true; gathering && len(batch) < maxBatch; {
			select {
			case p := <-t.reports:
				if size += p.size; size > maxBatchBytes {
					over, gathering = p, false
				} else {
					batch = append(batch, p)
				}
			default:
				gathering = false
			}
		}
		t.propose(ctx, batch)
		if over != nil {
			t.propose(ctx, []*pendingReport{over})
		}
	}
}

func (t *term) propose(ctx context.Context, batch []*pendingReport) {
	c := state.ReportAttempts{}
	ending := map[uint64]bool{} // attempts that a report ends, and no earlier one
	for _, p := range batch {
		c.Reports = append(c.Reports, p.report)
		if a, err := t.store.Attempt(p.report.Fence); err == nil && !a.State.Terminal() && p.report.Report.State.Terminal() {
			ending[a.Fence] = true
		}
	}
	err := failpoint.At(failpoint.BeforeReportLogged)
	var result state.Result
	if err == nil {
		result, err = t.config.Raft.Apply(ctx, c)
	}
	if err == nil {
		err = failpoint.At(failpoint.AfterReportAccepted)
	}
	for i, p := range batch {
		refused := err
		if err == nil && i < len(result.Errs) {
			refused = result.Errs[i]
		}
		if fence := p.report.Fence; refused == nil && ending[fence] {
			t.observeEnd(fence)
			ending[fence] = false
		}
		p.answer <- refused
	}
}

// observeEnd reports the duration of an attempt to the observer once its end was accepted.
func (t *term) observeEnd(fence uint64) {
	a, err := t.store.Attempt(fence)
	if err != nil || a.StartedAt == nil || a.FinishedAt == nil {
		return
	}
	t.config.Observer.Ended(t.kindOf(a.JobID, a.Stage), a.State, a.FinishedAt.Sub(*a.StartedAt))
}
