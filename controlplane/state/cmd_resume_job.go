package state

import (
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// ResumeJob makes the failed and cancelled stages of a job pending or ready
// again, resets their tries, and removes the job's dead letters. Succeeded stages
// are never repeated. A job without failed or cancelled stages stays as it is.
type ResumeJob struct {
	JobID string    `json:"job_id"`
	By    string    `json:"by,omitempty"`
	At    time.Time `json:"at"`
}

func init() { register[ResumeJob](protocol{version: 1, since: 1}) }

func (ResumeJob) Kind() string { return "resume_job" }

func (c ResumeJob) object() string { return "job/" + c.JobID }

func (c ResumeJob) within(v View) error { return v.has(api.DeletionJob, c.JobID) }

func (c ResumeJob) apply(m *mutation) (Result, error) {
	j, err := m.job(c.JobID)
	if err != nil {
		return Result{}, err
	}
	if j.State == api.JobSucceeded {
		return Result{}, conflict("job %q has already succeeded: there is nothing to resume", c.JobID)
	}
	if err := m.resumable(j); err != nil {
		return Result{}, err
	}
	reason := "resumed"
	if c.By != "" {
		reason += " by " + c.By
	}
	resumed := false
	for _, s := range m.stages(c.JobID) {
		if s.State != api.StageFailed && s.State != api.StageCancelled {
			continue
		}
		resumed = true
		tableDead.removeAll(m, c.JobID, s.Name)
		next := api.StageReady
		if !m.predecessorsDone(s) {
			next = api.StagePending
		}
		s := *s
		s.Tries, s.Interruptions, s.NotBefore, s.Error, s.FinishedAt = 0, 0, nil, nil, nil
		s.ReadyAt, s.NeedsDiskBytes = nil, 0
		if next == api.StageReady {
			s.ReadyAt = &c.At
		}
		if err := m.move(&s, next, reason, "", c.At); err != nil {
			return Result{}, err
		}
	}
	if !resumed {
		return Result{}, nil
	}
	if j.State != api.JobFailed && j.State != api.JobCancelled {
		return Result{Created: true}, nil
	}
	return Result{Created: true}, m.moveJob(c.JobID, api.JobRunning, reason, c.At)
}

// resumable returns a conflict if something was deleted that the job needs to continue.
func (m *mutation) resumable(j *jobRow) error {
	gone := ""
	switch {
	case j.DatasetID != "" && tableDatasets.get(m, j.DatasetID) == nil:
		gone = "dataset " + j.DatasetID
	case j.Model != "" && j.Base == nil && tableModels.get(m, j.Model) == nil:
		gone = "model " + j.Model
	}
	for _, id := range j.Continues {
		if tableJobs.get(m, id) == nil {
			gone = "job " + id
		}
	}
	if gone == "" {
		return nil
	}
	return conflict("job %q cannot be resumed, because %s was deleted", j.ID, gone)
}
