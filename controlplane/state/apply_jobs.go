package state

import (
	"bytes"
	"encoding/json"
	"slices"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// checkID refuses ids that would be ambiguous in index keys.
func checkID(field, id string) error {
	if id == "" {
		return invalid(field, "is required")
	}
	if len(id) > 256 {
		return invalid(field, "is %d bytes long, at most 256 are allowed", len(id))
	}
	for _, c := range []byte(id) {
		if c < 0x20 || c == 0x7f {
			return invalid(field, "contains the control character %#x", c)
		}
	}
	return nil
}

func (m *mutation) job(id string) (*jobRow, error) {
	if r := tableJobs.get(m, id); r != nil {
		return r, nil
	}
	return nil, m.view().noJob(id)
}

func (m *mutation) stages(jobID string) []*stageRow {
	return tableStages.all(m, jobID)
}

func (c CreateJob) apply(m *mutation) (Result, error) {
	if err := checkID("id", c.Spec.ID); err != nil {
		return Result{}, err
	}
	if have := tableJobs.get(m, c.Spec.ID); have != nil {
		if have.Owner == c.Owner && sameJSON(have.spec(), c.Spec) {
			return Result{}, nil
		}
		return Result{}, conflict("job %q already exists with another spec or owner: choose another id", c.Spec.ID)
	}
	if m.deletion(api.DeletionJob, c.Spec.ID) != nil {
		return Result{}, conflict("job %q was deleted: choose another id", c.Spec.ID)
	}
	if c.Spec.DatasetID != "" && tableDatasets.get(m, c.Spec.DatasetID) == nil {
		return Result{}, invalid("dataset", "there is no dataset %q: upload it first", c.Spec.DatasetID)
	}
	if c.Model != "" && tableModels.get(m, c.Model) == nil {
		return Result{}, invalid("config.model", "there is no model %q: import it first", c.Model)
	}
	for _, id := range c.Continues {
		if _, err := m.job(id); err != nil {
			return Result{}, invalid("config.training.init_adapter", "%s", err.Error())
		}
	}
	if err := checkShape(c.Pipeline); err != nil {
		return Result{}, err
	}
	tableJobs.put(m, &jobRow{Continues: c.Continues, Job: api.Job{
		JobSpec: c.Spec, State: api.JobPending, Model: c.Model,
		Owner: c.Owner, CreatedAt: c.At, TraceParent: c.TraceParent, Index: m.index,
	}})
	m.record(Transition{JobID: c.Spec.ID, To: string(api.JobPending), Reason: "submitted", At: c.At})
	specs := map[string]api.StageSpec{}
	for _, n := range c.Pipeline.Stages {
		specs[n.Name] = n
	}
	for pos, name := range c.Pipeline.TopologicalOrder() {
		s := &stageRow{Pos: pos, Stage: api.Stage{
			JobID: c.Spec.ID, StageSpec: specs[name], After: c.Pipeline.After(name),
			State: api.StagePending, Index: m.index,
		}}
		tableStages.put(m, s)
	}
	return Result{Created: true}, m.promote(c.Spec.ID, c.At)
}

// checkShape checks only what the state machine relies on. Everything else was checked before the
// command was proposed. Repeating those checks here would apply new rules to old entries.
func checkShape(p api.Pipeline) error {
	if len(p.Stages) == 0 || len(p.Stages) > api.MaxStages {
		return invalid("pipeline.stages", "has %d stages, want 1 to %d", len(p.Stages), api.MaxStages)
	}
	known := map[string]bool{}
	for _, n := range p.Stages {
		if err := checkID("pipeline.stages.name", n.Name); err != nil {
			return err
		}
		if known[n.Name] {
			return invalid("pipeline.stages", "stage %q appears twice", n.Name)
		}
		known[n.Name] = true
	}
	for _, e := range p.Edges {
		if !known[e.From] || !known[e.To] {
			return invalid("pipeline.edges", "%s -> %s names an unknown stage", e.From, e.To)
		}
	}
	if p.TopologicalOrder() == nil {
		return invalid("pipeline.edges", "form a cycle")
	}
	return nil
}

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

func (c TrimTransitions) apply(m *mutation) (Result, error) {
	for _, t := range tableTransitions.all(m, c.JobID) {
		if t.Number <= c.Upto {
			tableTransitions.remove(m, t)
		}
	}
	return Result{}, nil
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

// finishJob ends a job when all its stages are done, or when a stage has failed and
// no other stage can run. Independent branches continue until then.
func (m *mutation) finishJob(jobID string, at time.Time) error {
	done, failed := true, (*stageRow)(nil)
	for _, s := range m.stages(jobID) {
		if s.State == api.StageReady || s.State == api.StageRunning {
			return nil
		}
		done = done && s.State.Done()
		if s.State == api.StageFailed && failed == nil {
			failed = s
		}
	}
	if done {
		return m.moveJob(jobID, api.JobSucceeded, "", at)
	}
	reason := "no stage can run"
	if failed != nil {
		reason = "stage " + failed.Name + " failed"
		if failed.Error != nil {
			reason += ": " + failed.Error.Message
		}
	}
	return m.moveJob(jobID, api.JobFailed, reason, at)
}

func sameJSON(a, b any) bool {
	x, errX := json.Marshal(a)
	y, errY := json.Marshal(b)
	return errX == nil && errY == nil && bytes.Equal(x, y)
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
