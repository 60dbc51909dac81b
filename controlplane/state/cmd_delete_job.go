package state

import (
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// DeleteJob deletes a job that has ended.
type DeleteJob struct {
	JobID string `json:"job_id"`
	Dependents
	By string    `json:"by,omitempty"`
	At time.Time `json:"at"`
}

func init() { register[DeleteJob](protocol{version: 1, since: 1}) }

func (DeleteJob) Kind() string { return "delete_job" }

func (c DeleteJob) object() string { return "job/" + c.JobID }

func (c DeleteJob) within(v View) error { return c.withinAll(v, api.DeletionJob, c.JobID) }

func (c DeleteJob) apply(m *mutation) (Result, error) {
	if m.deletion(api.DeletionJob, c.JobID) != nil {
		return Result{}, nil
	}
	j, err := m.job(c.JobID)
	if err != nil {
		return Result{}, err
	}
	if !j.State.Terminal() {
		return Result{}, conflict("job %q is %s: cancel it first", j.ID, j.State)
	}
	with, err := m.dependents(api.DeletionJob, j.ID, c.Dependents)
	if err != nil {
		return Result{}, err
	}
	m.removeJobs(append(with, j), c.By, c.At)
	m.noteJobs(api.DeletionJob, j.ID, with)
	return Result{Created: true}, nil
}
