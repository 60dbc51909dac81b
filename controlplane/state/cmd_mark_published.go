package state

import (
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// MarkPublished records that the artifacts of these stages have been copied to
// their well-known names.
type MarkPublished struct {
	Stages []StageRef `json:"stages"`
	At     time.Time  `json:"at"`
}

// StageRef identifies the result of a stage.
type StageRef struct {
	JobID string `json:"job_id"`
	Stage string `json:"stage"`
	Fence uint64 `json:"fence"`
}

func init() { register[MarkPublished](protocol{version: 1, since: 1}) }

func (MarkPublished) Kind() string { return "mark_published" }

func (MarkPublished) object() string { return "" }

func (MarkPublished) within(View) error { return nil }

func (c MarkPublished) apply(m *mutation) (Result, error) {
	for _, ref := range c.Stages {
		have := stagesByName.get(m, ref.JobID, ref.Stage)
		if have == nil || have.Fence != ref.Fence || have.State != api.StageSucceeded || have.Published {
			continue
		}
		s := *have
		s.Published, s.Index = true, m.index
		tableStages.put(m, &s)
	}
	return Result{}, nil
}
