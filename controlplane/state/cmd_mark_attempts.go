package state

import (
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// MarkUnknown marks attempts on nodes that stopped sending heartbeats. Like
// MarkLost and Reconnected, it ignores attempts that have ended.
type MarkUnknown struct {
	Fences []uint64  `json:"fences"`
	At     time.Time `json:"at"`
}

func init() { register[MarkUnknown](protocol{version: 1, since: 1}) }

func (MarkUnknown) Kind() string { return "mark_unknown" }

func (MarkUnknown) object() string { return "" }

func (MarkUnknown) within(View) error { return nil }

func (c MarkUnknown) apply(m *mutation) (Result, error) {
	for _, fence := range c.Fences {
		have := m.live(fence)
		if have == nil || have.State == api.AttemptUnknown {
			continue
		}
		a := *have
		a.State, a.UnknownAt, a.Index = api.AttemptUnknown, &c.At, m.index
		tableAttempts.put(m, &a)
	}
	return Result{}, nil
}

// Reconnected marks unknown attempts as running again, or as placed if they had
// not started: their nodes came back in time.
type Reconnected struct {
	Fences []uint64  `json:"fences"`
	At     time.Time `json:"at"`
}

func init() { register[Reconnected](protocol{version: 1, since: 1}) }

func (Reconnected) Kind() string { return "reconnected" }

func (Reconnected) object() string { return "" }

func (Reconnected) within(View) error { return nil }

func (c Reconnected) apply(m *mutation) (Result, error) {
	for _, fence := range c.Fences {
		have := m.live(fence)
		if have == nil || have.State != api.AttemptUnknown {
			continue
		}
		a := *have
		a.State, a.UnknownAt, a.Index = api.AttemptRunning, nil, m.index
		if a.StartedAt == nil {
			a.State = api.AttemptPlaced
		}
		tableAttempts.put(m, &a)
	}
	return Result{}, nil
}

// MarkLost marks attempts as lost; their stages become ready again. A lost attempt
// uses up no try, but counts towards MaxInterruptions.
type MarkLost struct {
	Losses []Loss    `json:"losses"`
	At     time.Time `json:"at"`
}

// Loss is one lost attempt.
type Loss struct {
	Fence   uint64    `json:"fence"`
	Reason  string    `json:"reason"`
	RetryAt time.Time `json:"retry_at,omitzero"`
}

func init() { register[MarkLost](protocol{version: 1, since: 1}) }

func (MarkLost) Kind() string { return "mark_lost" }

func (MarkLost) object() string { return "" }

func (MarkLost) within(View) error { return nil }

func (c MarkLost) apply(m *mutation) (Result, error) {
	for _, l := range c.Losses {
		have := m.live(l.Fence)
		if have == nil {
			continue
		}
		a := m.end(have, api.AttemptLost, nil, c.At)
		s := stagesByName.get(m, a.JobID, a.Stage)
		if s == nil || s.Fence != a.Fence || s.State != api.StageRunning {
			continue
		}
		stage := *s
		if err := m.interrupt(&stage, a, l.Reason, nil, Report{At: c.At, RetryAt: l.RetryAt}); err != nil {
			return Result{}, err
		}
	}
	return Result{}, nil
}
