package state

import (
	"fmt"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/scheduler"
)

const (
	// MaxPlacements is the largest number of attempts that one entry may place.
	MaxPlacements = 1 << fenceBits
	// The lowest fenceBits bits of a fence tell the placements of one entry apart. JavaScript and
	// many JSON readers represent integers exactly only up to 2^53, which leaves 2^45 entries.
	fenceBits = 8
)

// PlaceAttempts places ready stages on nodes, each as a new attempt. Placements
// are applied in order, and a refused one, reported in Result.Errs, does not
// affect the others.
//
// The fence of an attempt is the Raft index of the entry times MaxPlacements plus
// the position in the entry. Fences are therefore unique and increasing.
type PlaceAttempts struct {
	Placements []Placement `json:"placements"`
}

// Placement places one attempt of a ready stage on a node.
type Placement struct {
	JobID   string      `json:"job_id"`
	Stage   string      `json:"stage"`
	NodeID  string      `json:"node_id"`
	Devices api.Devices `json:"devices"`
	// Slot names a resource that each node has once, such as "training": no two
	// live attempts on a node hold the same slot. Empty means none.
	Slot string `json:"slot,omitempty"`
	// TraceParent is the trace span of the placement.
	TraceParent string    `json:"trace_parent,omitempty"`
	At          time.Time `json:"at"`
}

// Placed identifies an attempt that PlaceAttempts created.
type Placed struct {
	Fence  uint64
	Number int
}

func init() { register[PlaceAttempts](protocol{version: 1, since: 1}) }

func (PlaceAttempts) Kind() string { return "place_attempts" }

func (PlaceAttempts) object() string { return "" }

func (PlaceAttempts) within(View) error { return nil }

func (c PlaceAttempts) apply(m *mutation) (Result, error) {
	if len(c.Placements) > MaxPlacements {
		return Result{}, invalid("placements", "has %d items, at most %d are allowed", len(c.Placements), MaxPlacements)
	}
	result := Result{Errs: make([]error, len(c.Placements)), Placed: make([]Placed, len(c.Placements))}
	for i, p := range c.Placements {
		fence := m.index<<fenceBits | uint64(i)
		number, err := m.place(p, fence)
		if err != nil && !isDomain(err) {
			return Result{}, err
		}
		if result.Errs[i] = err; err == nil {
			result.Placed[i] = Placed{Fence: fence, Number: number}
		}
	}
	return result, nil
}

// place creates an attempt. It returns domain errors before it changes anything,
// so that the rest of the batch can still be applied.
func (m *mutation) place(c Placement, fence uint64) (number int, err error) {
	have := stagesByName.get(m, c.JobID, c.Stage)
	if have == nil {
		return 0, notFound("there is no stage %q in job %q", c.Stage, c.JobID)
	}
	if have.State != api.StageReady {
		return 0, conflict("stage %s of job %s is %s, not ready", c.Stage, c.JobID, have.State)
	}
	if have.NotBefore != nil && c.At.Before(*have.NotBefore) {
		return 0, conflict("stage %s of job %s waits until %s", c.Stage, c.JobID, have.NotBefore.Format(time.RFC3339))
	}
	if err := m.fits(c, have); err != nil {
		return 0, err
	}
	s := *have
	s.Attempt++
	s.Fence, s.NodeID = fence, c.NodeID
	s.NotBefore, s.StartedAt, s.FinishedAt, s.Error = nil, nil, nil, nil
	s.Artifacts = nil // of the failed attempt
	tableAttempts.put(m, &attemptRow{Slot: c.Slot, Attempt: api.Attempt{
		Fence: fence, JobID: c.JobID, Stage: c.Stage, Number: s.Attempt, NodeID: c.NodeID,
		State: api.AttemptPlaced, Devices: c.Devices, TraceParent: c.TraceParent, PlacedAt: c.At, Index: m.index,
	}})
	m.changeDesired(c.NodeID)
	if err := m.moveJob(c.JobID, api.JobRunning, "", c.At); err != nil {
		return 0, fmt.Errorf("job %s has a ready stage but cannot run: %s", c.JobID, err.Error())
	}
	return s.Attempt, m.move(&s, api.StageRunning, "", "", c.At)
}

// fits checks a placement against the current state, since the plan was based on an earlier one.
// scheduler.Verify says which rules may be checked here, and why.
func (m *mutation) fits(c Placement, s *stageRow) error {
	n, err := tableNodes.find(m, c.NodeID)
	switch {
	case err != nil:
		return err
	case n.Approval != "": // the scheduler takes such a node for disconnected, because it gets no lease
		return conflict("node %q is %s: an administrator must approve it first", n.ID, n.Approval)
	case c.Devices.CPUCores < 0 || c.Devices.MemoryBytes < 0:
		return invalid("devices", "must not be negative")
	}
	j, err := m.job(c.JobID)
	if err != nil {
		return err
	}
	stage := scheduler.Request{Workspace: HomeOf(j.Workspace), Requires: s.Requires}
	err = scheduler.Verify(scheduler.NodeOf(&n, m.view().UsageOf(n.ID)), stage, scheduler.Placement{Devices: c.Devices, Slot: c.Slot})
	if err != nil {
		return conflict("%v", err)
	}
	return nil
}
