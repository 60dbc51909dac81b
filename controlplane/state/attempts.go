package state

import (
	"iter"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/scheduler"
)

// Attempt returns the attempt with this fence.
func (v View) Attempt(fence uint64) (api.Attempt, error) {
	r := tableAttempts.get(v, fence)
	if r == nil {
		return api.Attempt{}, notFound("there is no attempt with the fence %d", fence)
	}
	return r.Attempt, nil
}

// Attempts returns a job's attempts, oldest first.
func (v View) Attempts(jobID string) []api.Attempt { return attemptsOf(attemptsByJob.each(v, jobID)) }

// AttemptsOnNode returns a node's desired set: its live attempts, oldest first.
func (v View) AttemptsOnNode(nodeID string) []api.Attempt {
	return attemptsOf(liveAttempts.each(v, nodeID))
}

// AttemptsOf returns the attempts that ran on a node, newest first, and only those with a fence
// below before, unless that is 0.
func (v View) AttemptsOf(nodeID string, before uint64, limit int) []api.Attempt {
	var out []api.Attempt
	for a := range tableAttempts.downFrom(v, before-1) { // 0 wraps around to the highest fence
		if len(out) >= limit {
			break
		}
		if a.NodeID == nodeID {
			out = append(out, a.Attempt)
		}
	}
	return out
}

// Desired returns a node's desired set and the index of its last change. An agent sends this index
// when it polls for changes.
func (v View) Desired(nodeID string) ([]api.Attempt, uint64) {
	txn := v.begin()
	attempts := attemptsOf(liveAttempts.each(txn, nodeID))
	if d := tableDesired.get(txn, nodeID); d != nil {
		return attempts, d.Index
	}
	return attempts, 0
}

// attemptsOf keeps the order of the rows. Within one key of an index, that is by fence.
func attemptsOf(rows iter.Seq[*attemptRow]) []api.Attempt {
	return collect(rows, func(r *attemptRow) api.Attempt { return r.Attempt })
}

// EachLive calls f for each live attempt, by node.
func (v View) EachLive(f func(a *api.Attempt)) {
	for a := range liveAttempts.each(v) {
		f(&a.Attempt)
	}
}

// UsageOf returns what the live attempts on a node reserve.
func (v View) UsageOf(nodeID string) scheduler.Used {
	var u scheduler.Used
	for a := range liveAttempts.each(v, nodeID) {
		u.Add(a.Devices, a.Slot)
	}
	return u
}

// live returns the attempt with this fence, or nil if it has ended.
func (m *mutation) live(fence uint64) *attemptRow {
	a := tableAttempts.get(m, fence)
	if a == nil || a.State.Terminal() {
		return nil
	}
	return a
}

// end stores the terminal state of an attempt and marks its node's desired set as changed.
func (m *mutation) end(have *attemptRow, s api.AttemptState, e *api.StageError, at time.Time) *attemptRow {
	a := *have
	a.State, a.Error, a.FinishedAt, a.Index = s, e, &at, m.index
	tableAttempts.put(m, &a)
	m.changeDesired(a.NodeID)
	return &a
}
