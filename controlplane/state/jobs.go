package state

import (
	"slices"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// submitted has what a job was submitted with, if it was changed since. A repeated submission is
// compared with it.
type submitted struct {
	Name   string            `json:"name,omitempty"`
	Labels map[string]string `json:"labels,omitempty"`
}

// spec returns the spec with which a job was submitted.
func (j *jobRow) spec() api.JobSpec {
	spec := j.JobSpec
	if j.Submitted != nil {
		spec.Name, spec.Labels = j.Submitted.Name, j.Submitted.Labels
	}
	return spec
}

func (m *mutation) job(id string) (*jobRow, error) {
	if r := tableJobs.get(m, id); r != nil {
		return r, nil
	}
	return nil, m.view().noJob(id)
}

// Job returns a job.
func (v View) Job(id string) (api.Job, error) {
	r := tableJobs.get(v, id)
	if r == nil {
		return api.Job{}, v.noJob(id)
	}
	return r.Job, nil
}

// noJob returns the error for a job that does not exist or no longer exists.
func (v View) noJob(id string) error {
	if d := tableDeletions.get(v, string(api.DeletionJob), id); d != nil {
		return notFound("job %q was deleted on %s", id, d.DeletedAt.UTC().Format("2006-01-02"))
	}
	return notFound("there is no job %q", id)
}

// JobFilter selects jobs. Empty fields match every job.
type JobFilter struct {
	States    []api.JobState
	Owner     string // id or name
	DatasetID string
	Model     string
	Workspace string
	Name      string // a part of the name, in any case
	// Labels are names and values that must all be there. An empty value stands for any.
	Labels [][2]string
	// BeforeAt and BeforeID are the creation time and the id of the last job on the previous page.
	BeforeAt time.Time
	BeforeID string
}

func (f JobFilter) matches(j api.Job) bool {
	for _, want := range f.Labels {
		if have, ok := j.Labels[want[0]]; !ok || want[1] != "" && have != want[1] {
			return false
		}
	}
	return j.ID != f.BeforeID && (len(f.States) == 0 || slices.Contains(f.States, j.State)) &&
		(f.Owner == "" || j.Owner.ID == f.Owner || j.Owner.Name == f.Owner) &&
		(f.Workspace == "" || HomeOf(j.Workspace) == f.Workspace) &&
		(f.DatasetID == "" || j.DatasetID == f.DatasetID) && (f.Model == "" || j.Model == f.Model) &&
		strings.Contains(strings.ToLower(j.Name), strings.ToLower(f.Name))
}

// Jobs returns jobs, newest first. A limit of 0 means no limit.
func (v View) Jobs(f JobFilter, limit int) ([]api.Job, error) {
	newest := jobsByCreation.backward(v)
	if f.BeforeID != "" {
		newest = jobsByCreation.downFrom(v, f.BeforeAt, f.BeforeID)
	}
	jobs := []api.Job{}
	for j := range newest {
		if !f.matches(j.Job) {
			continue
		}
		if jobs = append(jobs, j.Job); len(jobs) == limit {
			break
		}
	}
	return jobs, nil
}

// JobsSince returns the jobs that changed after an index, in the order of their last changes. If
// there are more than limit, ok is false.
func (v View) JobsSince(after uint64, limit int) (jobs []api.Job, ok bool) {
	for j := range jobsByChange.upFrom(v, after+1) {
		if len(jobs) == limit {
			return nil, false
		}
		jobs = append(jobs, j.Job)
	}
	return jobs, true
}

// Serving returns the jobs that serve a model, or did, newest first.
func (v View) Serving() []api.Job {
	return collect(servingJobs.backward(v), func(r *jobRow) api.Job { return r.Job })
}

// EventArchives returns the parts of a job's events that are in the object store, oldest
// first. It returns none for an unknown job.
func (v View) EventArchives(jobID string) []api.EventArchive {
	if r := tableJobs.get(v, jobID); r != nil {
		return r.Archives
	}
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
