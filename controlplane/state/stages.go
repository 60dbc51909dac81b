package state

import (
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

func (m *mutation) stages(jobID string) []*stageRow {
	return tableStages.all(m, jobID)
}

// Stages returns a job's stages in topological order.
func (v View) Stages(jobID string) ([]api.Stage, error) {
	txn := v.begin()
	if tableJobs.get(txn, jobID) == nil {
		return nil, v.noJob(jobID)
	}
	return stagesOf(tableStages.each(txn, jobID)), nil
}

// Stage returns one stage of a job.
func (v View) Stage(jobID, name string) (api.Stage, error) {
	r := stagesByName.get(v, jobID, name)
	if r == nil {
		return api.Stage{}, notFound("there is no stage %q in job %q", name, jobID)
	}
	return r.Stage, nil
}

// Interruptions returns how many attempts of a stage were interrupted since the job was submitted
// or resumed.
func (v View) Interruptions(jobID, stage string) int {
	if r := stagesByName.get(v, jobID, stage); r != nil {
		return r.Interruptions
	}
	return 0
}

// ReadyStages returns the stages that wait for a placement, by job and position.
func (v View) ReadyStages() []api.Stage { return stagesOf(readyStages.each(v)) }

// UnpublishedStages returns the succeeded stages whose artifacts have not been copied to their
// well-known names yet.
func (v View) UnpublishedStages() []api.Stage { return stagesOf(unpublishedStages.each(v)) }

func stagesOf(rows iter.Seq[*stageRow]) []api.Stage {
	return collect(rows, func(r *stageRow) api.Stage { return r.Stage })
}

// EachStage calls f for each stage of all jobs, by job. f must not change it.
func (v View) EachStage(f func(s *api.Stage)) {
	for s := range tableStages.each(v) {
		f(&s.Stage)
	}
}

// EachReady calls fn for each ready stage and its job, by job and position. fn must not
// change them: they are not copies, because copying a hundred thousand ready stages for
// each plan would be too slow.
func (v View) EachReady(fn func(*api.Job, *api.Stage)) {
	txn := v.begin()
	var job *jobRow
	for s := range readyStages.each(txn) {
		if job == nil || job.ID != s.JobID {
			if job = tableJobs.get(txn, s.JobID); job == nil {
				job = &jobRow{Job: api.Job{JobSpec: api.JobSpec{ID: s.JobID}}}
			}
		}
		fn(&job.Job, &s.Stage)
	}
}

// Ancestors returns the stages that a stage depends on, directly or indirectly, in
// topological order.
func (v View) Ancestors(stage api.Stage) []api.Stage {
	if len(stage.After) == 0 {
		return nil
	}
	txn := v.begin()
	known := map[string]bool{}
	var rows []*stageRow
	for queue := stage.After; len(queue) > 0; queue = queue[1:] {
		if known[queue[0]] {
			continue
		}
		known[queue[0]] = true
		if r := stagesByName.get(txn, stage.JobID, queue[0]); r != nil {
			rows = append(rows, r)
			queue = slices.Concat(queue, r.After)
		}
	}
	slices.SortFunc(rows, func(a, b *stageRow) int { return a.Pos - b.Pos })
	return stagesOf(slices.Values(rows))
}

// DeadLetters returns a job's dead letters by stage name, or those of all jobs if jobID is empty.
func (v View) DeadLetters(jobID string) []api.DeadLetter {
	if jobID == "" {
		return tableDead.list(v)
	}
	return tableDead.list(v, jobID)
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

// promote makes pending stages ready once their predecessors are done.
func (m *mutation) promote(jobID string, at time.Time) error {
	for _, s := range m.stages(jobID) {
		if s.State != api.StagePending || !m.predecessorsDone(s) {
			continue
		}
		s := *s
		s.ReadyAt = &at
		if err := m.move(&s, api.StageReady, "", "", at); err != nil {
			return err
		}
	}
	return nil
}

func (m *mutation) predecessorsDone(s *stageRow) bool {
	for _, name := range s.After {
		p := stagesByName.get(m, s.JobID, name)
		if p == nil || !p.State.Done() {
			return false
		}
	}
	return true
}

// MaxInterruptions is how often attempts of a stage may be interrupted before the stage becomes
// a dead letter. It is high enough for nodes that are switched off every evening, and stops
// a stage that crashes its node each time.
const MaxInterruptions = 100

// interrupt makes the stage ready again without using up a try, or a dead letter after
// MaxInterruptions.
func (m *mutation) interrupt(s *stageRow, a *attemptRow, why string, e *api.StageError, r Report) error {
	s.Interruptions++
	if s.Interruptions < MaxInterruptions {
		return m.retry(s, fmt.Sprintf("attempt %d was interrupted: %s", a.Number, why), e, r.RetryAt, r.At)
	}
	if e == nil {
		e = &api.StageError{Class: "interrupted", Code: "INTERRUPTED", Message: why}
	}
	return m.deadLetter(s, a, e, r.LastEvents, r.At)
}

// retry makes a stage ready for its next attempt.
func (m *mutation) retry(s *stageRow, reason string, e *api.StageError, notBefore, at time.Time) error {
	s.Error, s.ReadyAt, s.FinishedAt, s.NotBefore = e, &at, nil, nil
	if notBefore.After(at) {
		s.NotBefore = &notBefore
	}
	code := ""
	if e != nil {
		code = e.Code
	}
	return m.move(s, api.StageReady, reason, code, at)
}

// deadLetter makes a stage a dead letter. The stages after it stay pending. Resuming the job
// continues here.
func (m *mutation) deadLetter(s *stageRow, a *attemptRow, e *api.StageError, events []api.Event, at time.Time) error {
	s.Error, s.FinishedAt, s.NotBefore = e, &at, nil
	tableDead.put(m, &api.DeadLetter{JobID: s.JobID, Stage: s.Name, Fence: a.Fence,
		Tries: s.Tries, NodeID: a.NodeID, Error: *e, Artifacts: s.Artifacts, Events: events, CreatedAt: at})
	if err := m.move(s, api.StageFailed, e.Message, e.Code, at); err != nil {
		return err
	}
	return m.finishJob(s.JobID, at)
}
