package state

import (
	"fmt"
	"slices"
	"time"
)

// Transition is a state change of a stage, or of the job if Stage is empty. Numbers
// are consecutive per job, from 1.
type Transition struct {
	JobID   string    `json:"job_id"`
	Number  uint64    `json:"number"`
	Stage   string    `json:"stage,omitempty"`
	From    string    `json:"from,omitempty"`
	To      string    `json:"to"`
	Attempt int       `json:"attempt,omitempty"`
	Fence   uint64    `json:"fence,omitempty"`
	NodeID  string    `json:"node,omitempty"`
	Reason  string    `json:"reason,omitempty"`
	Code    string    `json:"code,omitempty"`
	At      time.Time `json:"at"`
	Index   uint64    `json:"index"`
}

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

// truncate limits texts from users before they are stored in many rows.
func truncate(s string) string {
	const limit = 512
	if len(s) <= limit {
		return s
	}
	r := []rune(s[:limit])
	for len(r) > 0 && r[len(r)-1] == '\uFFFD' {
		r = r[:len(r)-1]
	}
	return string(slices.Clip(r)) + "…"
}

// Transitions returns a job's transitions with numbers above after.
func (v View) Transitions(jobID string, after uint64) []Transition {
	var out []Transition
	for t := range tableTransitions.upFrom(v, jobID, after+1) {
		if t.JobID != jobID {
			break
		}
		out = append(out, *t)
	}
	return out
}

// LastTransition returns the number of a job's newest transition, 0 for an unknown job.
func (v View) LastTransition(jobID string) uint64 {
	if r := tableJobs.get(v, jobID); r != nil {
		return r.LastTransition
	}
	return 0
}

// Backlog describes a job that has transitions which are not trimmed yet.
type Backlog struct {
	JobID string
	// Last is the number of the newest transition.
	Last     uint64
	Terminal bool
}

func (j *jobRow) backlog() Backlog {
	return Backlog{JobID: j.ID, Last: j.LastTransition, Terminal: j.State.Terminal()}
}

// Backlog returns a job's backlog. ok is false if there is none.
func (v View) Backlog(jobID string) (b Backlog, ok bool) {
	txn := v.begin()
	j := tableJobs.get(txn, jobID)
	if j == nil {
		return Backlog{}, false
	}
	return j.backlog(), first(tableTransitions.each(txn, jobID)) != nil
}

// BacklogsSince returns the backlogs of jobs that changed after an index, by index.
func (v View) BacklogsSince(after uint64) []Backlog {
	txn := v.begin()
	var out []Backlog
	for j := range jobsByChange.upFrom(txn, after+1) {
		if first(tableTransitions.each(txn, j.ID)) != nil {
			out = append(out, j.backlog())
		}
	}
	return out
}

// TransitionBacklogs returns the backlogs of all jobs, by job id.
func (v View) TransitionBacklogs() []Backlog {
	txn := v.begin()
	var out []Backlog
	// The key JOB\x01 follows all keys of a job, which start with its id and a zero byte.
	for t := first(tableTransitions.each(txn)); t != nil; t = first(tableTransitions.upFrom(txn, t.JobID+"\x01")) {
		if j := tableJobs.get(txn, t.JobID); j != nil {
			out = append(out, j.backlog())
		}
	}
	return out
}
