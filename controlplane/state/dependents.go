package state

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/api"
)

// Dependents says what happens to the jobs that use what is deleted. Without Force, the command
// is a conflict if a job uses it that is not in Jobs. A job that has not ended always is one.
type Dependents struct {
	Jobs  []string `json:"jobs,omitempty"`  // are deleted too
	Force bool     `json:"force,omitempty"` // other jobs stay, although they may not be resumed any more
}

// withinAll returns an error unless the view contains an object and all jobs that are deleted with it.
func (d Dependents) withinAll(v View, kind api.DeletionKind, id string) error {
	return cmp.Or(v.has(kind, id), v.has(api.DeletionJob, d.Jobs...))
}

// dependents returns the jobs to delete together with something, or a conflict.
func (m *mutation) dependents(kind api.DeletionKind, id string, c Dependents) ([]*jobRow, error) {
	var with, blocking []*jobRow
	for _, j := range dependentsOf(m, kind, id) {
		switch {
		case !j.State.Terminal():
			return nil, conflict("%s %q is used by job %s, which is %s: cancel it first", kind, id, j.ID, j.State)
		case slices.Contains(c.Jobs, j.ID):
			with = append(with, j)
		case !c.Force:
			blocking = append(blocking, j)
		}
	}
	if len(blocking) > 0 {
		return nil, inUse("%s %q is used by %s", kind, id, describeJobs(blocking))
	}
	return with, nil
}

// describeJobs lists jobs with their states.
func describeJobs(jobs []*jobRow) string {
	const most = 10
	var names []string
	for _, j := range jobs[:min(len(jobs), most)] {
		name := fmt.Sprintf("%s (%s)", j.ID, j.State)
		if j.Name != "" {
			name = fmt.Sprintf("%s (%s, %s)", j.ID, truncate(j.Name), j.State)
		}
		names = append(names, name)
	}
	text := strings.Join(names, ", ")
	if more := len(jobs) - most; more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	if len(jobs) == 1 {
		return "job " + text
	}
	return fmt.Sprintf("%d jobs: %s", len(jobs), text)
}

// dependentsOf returns the jobs that use something, and the jobs that continue from these.
func dependentsOf(txn source, kind api.DeletionKind, id string) []*jobRow {
	jobs := tableJobs.all(txn)
	var out []*jobRow
	known := map[string]bool{}
	add := func(uses func(*jobRow) bool) {
		for _, j := range jobs {
			if ended := j.Serves() && j.State.Terminal(); !ended && !known[j.ID] && uses(j) { // an ended deployment needs nothing
				known[j.ID] = true
				out = append(out, j)
			}
		}
	}
	switch kind {
	case api.DeletionDataset:
		add(func(j *jobRow) bool { return j.DatasetID == id })
	case api.DeletionModel:
		add(func(j *jobRow) bool { return j.Model == id && j.Base == nil })
	case api.DeletionJob:
		known[id] = true
		add(func(j *jobRow) bool { return slices.Contains(j.Continues, id) })
	}
	for i := 0; i < len(out); i++ {
		add(func(j *jobRow) bool { return slices.Contains(j.Continues, out[i].ID) })
	}
	return out
}

// Dependents returns the jobs that use a job, dataset or model, directly or indirectly. A job
// uses another one if it continues to train the other's adapter.
func (v View) Dependents(kind api.DeletionKind, id string) []api.Job {
	var out []api.Job
	for _, j := range dependentsOf(v.begin(), kind, id) {
		out = append(out, j.Job)
	}
	return out
}
