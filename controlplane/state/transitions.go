package state

import (
	"fmt"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// MaxTransitions is the largest number of transitions kept per job. They are trimmed
// when the job ends, and 64 stages with 20 attempts make only 2,600. The limit matters
// if the event log cannot be written for a long time.
const MaxTransitions = 4096

// record numbers a transition and stores it for the event log.
func (m *mutation) record(t Transition) {
	j := tableJobs.get(m, t.JobID)
	if j == nil {
		m.note(tableTransitions.table, fmt.Errorf("there is no job %q", t.JobID))
		return
	}
	next := *j
	next.LastTransition++
	next.Index = m.index
	tableJobs.put(m, &next)
	t.Number, t.Index, t.Reason = next.LastTransition, m.index, truncate(t.Reason)
	tableTransitions.put(m, &t)
	if t.Number > MaxTransitions {
		if old := tableTransitions.get(m, t.JobID, t.Number-MaxTransitions); old != nil {
			tableTransitions.remove(m, old)
		}
	}
}

// move changes the state of a stage and stores it. s must be a copy of the row.
func (m *mutation) move(s *stageRow, next api.StageState, reason, code string, at time.Time) error {
	if !s.State.CanBecome(next) {
		return fmt.Errorf("stage %s/%s cannot become %s from %s", s.JobID, s.Name, next, s.State)
	}
	t := Transition{JobID: s.JobID, Stage: s.Name, From: string(s.State), To: string(next),
		Attempt: s.Attempt, Fence: s.Fence, NodeID: s.NodeID, Reason: reason, Code: code, At: at}
	s.State, s.Index = next, m.index
	tableStages.put(m, s)
	m.record(t)
	return nil
}

// moveJob changes the state of a job. It does nothing if the job has that state.
func (m *mutation) moveJob(id string, next api.JobState, reason string, at time.Time) error {
	have, err := m.job(id)
	if err != nil || have.State == next {
		return err
	}
	j := *have
	from := j.State
	j.State, j.Reason, j.Index = next, truncate(reason), m.index
	switch next {
	case api.JobRunning:
		j.Reason, j.FinishedAt = "", nil
		if j.StartedAt == nil {
			j.StartedAt = &at
		}
	case api.JobSucceeded, api.JobFailed, api.JobCancelled:
		j.FinishedAt = &at
	}
	tableJobs.put(m, &j)
	m.record(Transition{JobID: id, From: string(from), To: string(next), Reason: reason, At: at})
	return nil
}
