package state

import (
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// CancelJob cancels all unfinished stages and attempts of a job at once: agents
// see the attempts vanish from their desired set. Canceling a cancelled job
// succeeds; canceling a succeeded or failed job is a conflict.
type CancelJob struct {
	JobID  string    `json:"job_id"`
	By     string    `json:"by,omitempty"`
	Reason string    `json:"reason,omitempty"`
	At     time.Time `json:"at"`
}

func init() { register[CancelJob](protocol{version: 1, since: 1}) }

func (CancelJob) Kind() string { return "cancel_job" }

func (c CancelJob) object() string { return "job/" + c.JobID }

func (c CancelJob) within(v View) error { return v.has(api.DeletionJob, c.JobID) }

func (c CancelJob) apply(m *mutation) (Result, error) {
	j, err := m.job(c.JobID)
	if err != nil {
		return Result{}, err
	}
	switch j.State {
	case api.JobCancelled:
		return Result{}, nil
	case api.JobSucceeded, api.JobFailed:
		return Result{}, conflict("job %q has already %s: there is nothing to cancel", c.JobID, j.State)
	}
	reason := "cancelled"
	if c.By != "" {
		reason += " by " + c.By
	}
	if c.Reason != "" {
		reason += ": " + c.Reason
	}
	for _, s := range m.stages(c.JobID) {
		switch s.State {
		case api.StagePending, api.StageReady, api.StageRunning:
		default:
			continue
		}
		if s.State == api.StageRunning {
			if a := m.live(s.Fence); a != nil {
				m.end(a, api.AttemptCancelled, nil, c.At)
			}
		}
		s := *s
		s.FinishedAt = &c.At
		s.NotBefore = nil
		if err := m.move(&s, api.StageCancelled, reason, "", c.At); err != nil {
			return Result{}, err
		}
	}
	return Result{Created: true}, m.moveJob(c.JobID, api.JobCancelled, reason, c.At)
}
