package state

import (
	"slices"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// MaxCheckpoints is how many checkpoints of a stage are kept in the state.
const MaxCheckpoints = 16

// RecordCheckpoint records an uploaded checkpoint of a live attempt. It replaces
// a checkpoint of the same name; the newest MaxCheckpoints are kept.
type RecordCheckpoint struct {
	Fence uint64               `json:"fence"`
	Saved api.CheckpointReport `json:"saved"`
	At    time.Time            `json:"at"`
}

func init() { register[RecordCheckpoint](protocol{version: 1, since: 1}) }

func (RecordCheckpoint) Kind() string { return "record_checkpoint" }

func (RecordCheckpoint) object() string { return "" }

func (RecordCheckpoint) within(View) error { return nil }

func (c RecordCheckpoint) apply(m *mutation) (Result, error) {
	if c.Saved.Name == "" {
		return Result{}, invalid("name", "is required")
	}
	a := tableAttempts.get(m, c.Fence)
	if a == nil {
		return Result{}, staleFence("there is no attempt with the fence %d", c.Fence)
	}
	have := stagesByName.get(m, a.JobID, a.Stage)
	if !maySave(a, have) {
		return Result{}, staleFence("attempt %d of stage %s of job %s is no longer current and cannot save checkpoints",
			a.Number, a.Stage, a.JobID)
	}
	s := *have
	kept := slices.DeleteFunc(slices.Clone(s.Checkpoints), func(k api.Checkpoint) bool { return k.Name == c.Saved.Name })
	kept = append(kept, api.Checkpoint{Name: c.Saved.Name, Fence: c.Fence, Files: c.Saved.Files, CreatedAt: c.At})
	s.Checkpoints = kept[max(0, len(kept)-MaxCheckpoints):]
	s.Index = m.index
	tableStages.put(m, &s)
	return Result{Created: true}, nil
}

// maySave reports whether an attempt of a stage may store checkpoints: it is live, or
// it was cancelled and has not stopped yet. No later attempt may have been placed.
func maySave(a *attemptRow, s *stageRow) bool {
	if s == nil || s.Fence != a.Fence {
		return false
	}
	return !a.State.Terminal() || a.State == api.AttemptCancelled && a.StoppedAt == nil
}

// MaySave reports whether the attempt with a fence may store checkpoints: it is live,
// or it was cancelled and is still stopping.
func (v View) MaySave(fence uint64) bool {
	txn := v.begin()
	a := tableAttempts.get(txn, fence)
	return a != nil && maySave(a, stagesByName.get(txn, a.JobID, a.Stage))
}
