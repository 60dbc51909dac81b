package attempts

import (
	"context"
	"errors"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/events"
	"github.com/tunemesh/tunemesh/controlplane/problem"
)

// maxBatch limits the number of events in one request.
const maxBatch = 10_000

// AppendEvents stores each line of an attempt exactly once, and returns which line it needs next. It
// accepts late lines of an attempt that has ended: they may say why it ended.
func (s *Agents) AppendEvents(ctx context.Context, caller string, fence uint64, batch api.EventBatch) (api.EventAck, error) {
	list, next := batch.Events, batch.FirstSeq
	if next == 0 {
		return api.EventAck{}, problem.Field("first_seq", "is 0, but lines are numbered from 1")
	}
	if len(list) > maxBatch {
		return api.EventAck{}, problem.Field("events", "has %d items, at most %d are allowed", len(list), maxBatch)
	}
	a, err := s.Attempt(ctx, caller, fence)
	if err != nil {
		return api.EventAck{}, err
	}
	for i := range list {
		if next, err = nextSeq(next, list[i]); err != nil {
			return api.EventAck{}, err
		}
		s.setOrigin(&list[i], a)
	}
	next, err = s.c.Events.Append(ctx, a.JobID, events.Source(fence), batch.FirstSeq, list)
	if err == nil {
		s.c.Observe(list)
	} else if !errors.Is(err, events.ErrHole) {
		s.c.Log.Error("cannot store events", "job", a.JobID, "fence", fence, "error", err)
		return api.EventAck{}, problem.Unavailable("the event log did not store the events: send them again")
	}
	return api.EventAck{NextSeq: next, Archived: s.archivedUpTo(a, next-1)}, nil
}

// nextSeq returns the number of the line after an event that starts at line seq.
func nextSeq(seq uint64, e api.Event) (uint64, error) {
	if e.Gap == nil {
		return seq + 1, nil
	}
	const maxLines = 1 << 40
	if g := e.Gap; g.From != seq || g.To < g.From || g.To-g.From >= maxLines {
		return 0, problem.Field("events.gap", "covers lines %d to %d, but line %d comes next", g.From, g.To, seq)
	}
	return e.Gap.To + 1, nil
}

// archivedUpTo reports whether an attempt's lines up to last are archived. If the job has ended
// and they are not, they arrived late, and Dispatch is told to archive them.
func (s *Agents) archivedUpTo(a api.Attempt, last uint64) bool {
	parts := s.c.State.EventArchives(a.JobID)
	if len(parts) == 0 {
		return false
	}
	if events.BaseOf(parts).Sources[events.Source(a.Fence)] >= last {
		return true
	}
	if j, err := s.c.State.Job(a.JobID); err == nil && j.State.Terminal() {
		s.c.Dispatch.Late(a.JobID)
	}
	return false
}

// setOrigin overwrites the origin of an event with what the server knows of the attempt, so
// that an agent cannot send events in the name of another attempt.
func (s *Agents) setOrigin(e *api.Event, a api.Attempt) {
	e.JobID, e.Stage, e.Attempt, e.Fence, e.NodeID = a.JobID, a.Stage, a.Number, a.Fence, a.NodeID
	e.From, e.To = "", ""
	switch e.Level {
	case api.LevelInfo, api.LevelWarn, api.LevelError:
	default:
		e.Level = api.LevelInfo
	}
	switch {
	case e.Gap != nil:
		e.Type = api.EventGap
	case e.Type != api.EventMetric: // only the control plane reports state changes
		e.Type = api.EventLog
	}
	if e.Timestamp.IsZero() {
		e.Timestamp = s.c.Clock()
	}
	e.Timestamp = e.Timestamp.UTC()
}
