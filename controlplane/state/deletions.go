package state

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// Deleting something takes two entries. The first removes its rows and records a Deletion, so
// that any later leader knows which files to remove from the object store. The second, a
// FinishDeletion, records that they are gone.

// Deletion is the record of a deletion, with the files to remove from the object store. All
// files of a deleted job are removed, besides those listed here.
type Deletion struct {
	api.Deletion
	// Workspace is that of the deleted thing; empty for the default one, and for models that are shared.
	Workspace string         `json:"workspace,omitempty"`
	Remove    []api.Artifact `json:"remove,omitempty"` // only while Pending is set
}

// Ref returns the reference to this state of the deletion.
func (d Deletion) Ref() DeletionRef { return DeletionRef{d.Kind, d.ID, d.Index} }

// DeletionRef identifies a deletion at the index of its last change.
type DeletionRef struct {
	Kind  api.DeletionKind `json:"kind"`
	ID    string           `json:"id"`
	Index uint64           `json:"index"`
}

// Dependents says what happens to the jobs that use what is deleted. Without Force, the command
// is a conflict if a job uses it that is not in Jobs. A job that has not ended always is one.
type Dependents struct {
	Jobs  []string `json:"jobs,omitempty"`  // are deleted too
	Force bool     `json:"force,omitempty"` // other jobs stay, although they may not be resumed any more
}

// DeleteJob deletes a job that has ended.
type DeleteJob struct {
	JobID string `json:"job_id"`
	Dependents
	By string    `json:"by,omitempty"`
	At time.Time `json:"at"`
}

// DeleteDataset deletes a dataset.
type DeleteDataset struct {
	ID string `json:"id"`
	Dependents
	By string    `json:"by,omitempty"`
	At time.Time `json:"at"`
}

// DeleteModel deletes a base model. Files that another model or job needs stay.
type DeleteModel struct {
	Name string `json:"name"`
	Dependents
	By string    `json:"by,omitempty"`
	At time.Time `json:"at"`
}

// DeleteCheckpoints deletes checkpoints of a job that has ended: those with these names, or all.
// Without Force, it is a conflict to delete the newest checkpoint of a stage that may continue.
type DeleteCheckpoints struct {
	JobID string    `json:"job_id"`
	Names []string  `json:"names,omitempty"`
	Force bool      `json:"force,omitempty"`
	By    string    `json:"by,omitempty"`
	At    time.Time `json:"at"`
}

// FinishDeletion records that the files of a deletion are gone. It changes nothing if the
// deletion has changed since.
type FinishDeletion struct {
	Deletion DeletionRef `json:"deletion"`
	// Files and Bytes count what was removed besides the files in Deletion.Remove.
	Files int64 `json:"files"`
	Bytes int64 `json:"bytes"`
}

// ForgetDeletions removes the records of finished deletions.
type ForgetDeletions struct {
	Deletions []DeletionRef `json:"deletions"`
}

// Kinds of commands, as recorded in the log.

func (DeleteJob) Kind() string { return "delete_job" }

func (DeleteDataset) Kind() string { return "delete_dataset" }

func (DeleteModel) Kind() string { return "delete_model" }

func (DeleteCheckpoints) Kind() string { return "delete_checkpoints" }

func (FinishDeletion) Kind() string { return "finish_deletion" }

func (ForgetDeletions) Kind() string { return "forget_deletions" }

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

func (c DeleteDataset) apply(m *mutation) (Result, error) {
	d := tableDatasets.get(m, c.ID)
	if d == nil {
		if m.deletion(api.DeletionDataset, c.ID) != nil {
			return Result{}, nil
		}
		return Result{}, notFound("there is no dataset %q", c.ID)
	}
	with, err := m.dependents(api.DeletionDataset, d.ID, c.Dependents)
	if err != nil {
		return Result{}, err
	}
	m.removeJobs(with, c.By, c.At)
	tableDatasets.remove(m, d)
	m.deleted(api.DeletionDataset, d.ID, d.Workspace, c.By, c.At, []api.Artifact{{Bucket: api.BucketDatasets, Key: d.Key, Size: d.Size}})
	m.noteJobs(api.DeletionDataset, d.ID, with)
	return Result{Created: true}, nil
}

func (c DeleteModel) apply(m *mutation) (Result, error) {
	mod := tableModels.get(m, c.Name)
	if mod == nil {
		if m.deletion(api.DeletionModel, c.Name) != nil {
			return Result{}, nil
		}
		return Result{}, notFound("there is no model %q", c.Name)
	}
	if mod.Bundled {
		return Result{}, conflict("model %q is part of Tunemesh and cannot be deleted", c.Name)
	}
	with, err := m.dependents(api.DeletionModel, mod.Name, c.Dependents)
	if err != nil {
		return Result{}, err
	}
	m.removeJobs(with, c.By, c.At)
	tableModels.remove(m, mod)
	m.deleted(api.DeletionModel, mod.Name, mod.Workspace, c.By, c.At, m.unneeded(mod.Files))
	m.noteJobs(api.DeletionModel, mod.Name, with)
	return Result{Created: true}, nil
}

func (c DeleteCheckpoints) apply(m *mutation) (Result, error) {
	j, err := m.job(c.JobID)
	if err != nil {
		return Result{}, err
	}
	if !j.State.Terminal() {
		return Result{}, conflict("job %q is %s and needs its checkpoints: cancel it first", j.ID, j.State)
	}
	var files []api.Artifact
	for _, s := range m.stages(j.ID) {
		var kept []api.Checkpoint
		for i, k := range s.Checkpoints {
			if len(c.Names) > 0 && !slices.Contains(c.Names, k.Name) {
				kept = append(kept, k)
				continue
			}
			if i == len(s.Checkpoints)-1 && !s.State.Done() && !c.Force {
				return Result{}, inUse("without checkpoint %s, job %q would repeat stage %s from the beginning when it is resumed", k.Name, j.ID, s.Name)
			}
			files = append(files, k.Files...)
		}
		if len(kept) < len(s.Checkpoints) {
			next := *s
			next.Checkpoints, next.Index = kept, m.index
			tableStages.put(m, &next)
		}
	}
	if len(files) == 0 {
		return Result{}, nil
	}
	m.deleted(api.DeletionCheckpoints, j.ID, j.Workspace, c.By, c.At, files)
	return Result{Created: true}, nil
}

func (c FinishDeletion) apply(m *mutation) (Result, error) {
	have := m.deletion(c.Deletion.Kind, c.Deletion.ID)
	if have == nil || have.Index != c.Deletion.Index || !have.Pending {
		return Result{}, nil
	}
	d := *have
	d.Files, d.Bytes = c.Files+int64(len(d.Remove)), c.Bytes
	for _, f := range d.Remove {
		d.Bytes += f.Size
	}
	d.Pending, d.Remove, d.Index = false, nil, m.index
	tableDeletions.put(m, &d)
	return Result{Created: true}, nil
}

func (c ForgetDeletions) apply(m *mutation) (Result, error) {
	for _, ref := range c.Deletions {
		if d := m.deletion(ref.Kind, ref.ID); d != nil && d.Index == ref.Index && !d.Pending {
			tableDeletions.remove(m, d)
		}
	}
	return Result{}, nil
}

func (m *mutation) deletion(kind api.DeletionKind, id string) *Deletion {
	return tableDeletions.get(m, string(kind), id)
}

// deleted records a deletion. It adds to one of the same thing that is still pending.
func (m *mutation) deleted(kind api.DeletionKind, id, workspace, by string, at time.Time, files []api.Artifact) {
	d := Deletion{Workspace: workspace, Deletion: api.Deletion{Kind: kind, ID: id, DeletedBy: by, DeletedAt: at, Pending: true, Index: m.index}}
	if have := m.deletion(kind, id); have != nil && have.Pending {
		d.Remove = slices.Clone(have.Remove)
	}
	for _, f := range files {
		d.Remove = append(d.Remove, api.Artifact{Bucket: f.Bucket, Key: f.Key, Size: f.Size})
	}
	tableDeletions.put(m, &d)
}

// noteJobs adds to a deletion which jobs were deleted with it.
func (m *mutation) noteJobs(kind api.DeletionKind, id string, jobs []*jobRow) {
	d := *m.deletion(kind, id)
	for _, j := range jobs {
		d.Jobs = append(d.Jobs, j.ID)
	}
	tableDeletions.put(m, &d)
}

// removeJobs removes everything that the state knows of these jobs.
func (m *mutation) removeJobs(jobs []*jobRow, by string, at time.Time) {
	for _, j := range jobs {
		tableStages.removeAll(m, j.ID)
		attempts := attemptsByJob.all(m, j.ID)
		m.keepGPUTime(HomeOf(j.Workspace), attempts)
		for _, a := range attempts {
			tableAttempts.remove(m, a)
		}
		tableTransitions.removeAll(m, j.ID)
		tableDead.removeAll(m, j.ID)
		tableJobs.remove(m, j)
	}
	for _, j := range jobs {
		m.deleted(api.DeletionJob, j.ID, j.Workspace, by, at, m.unneeded(j.Base))
	}
}

// unneeded returns the base model files that no model and no job needs. It leaves out those that
// another deletion removes, so that each is counted once.
func (m *mutation) unneeded(files []api.Artifact) []api.Artifact {
	if len(files) == 0 {
		return nil
	}
	needed := map[string]bool{}
	for _, f := range m.view().BaseFiles() {
		needed[f.Key] = true
	}
	for _, d := range tableDeletions.all(m) {
		for _, f := range d.Remove {
			needed[f.Key] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(files), func(f api.Artifact) bool { return needed[f.Key] })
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

// Deletions returns the recorded deletions by kind and id.
func (v View) Deletions() []Deletion { return tableDeletions.list(v) }

// Deletion returns the record of a deletion.
func (v View) Deletion(kind api.DeletionKind, id string) (Deletion, error) {
	d := tableDeletions.get(v, string(kind), id)
	if d == nil {
		return Deletion{}, notFound("no %s %q was deleted", kind, id)
	}
	return *d, nil
}

// AwaitDeletion waits until the files of a deletion, and of the jobs deleted with it, are gone.
// It returns the deletion with the sum of all, and with Pending set if ctx ends before.
func (s *Store) AwaitDeletion(ctx context.Context, kind api.DeletionKind, id string) (api.Deletion, error) {
	for {
		w := s.Watch(TopicDeletions)
		view := s.At()
		d, err := view.Deletion(kind, id)
		if err != nil {
			return api.Deletion{}, err
		}
		total := d.Deletion
		for _, job := range d.Jobs {
			if j, err := view.Deletion(api.DeletionJob, job); err == nil {
				total.Pending = total.Pending || j.Pending
				total.Files, total.Bytes = total.Files+j.Files, total.Bytes+j.Bytes
			}
		}
		if !total.Pending || w.Wait(ctx) != nil {
			return total, nil
		}
	}
}

// pendingOn returns a conflict if files are being removed from the object store that a new model
// needs.
func (m *mutation) pendingOn(mod api.Model) error {
	keys := map[string]bool{}
	for _, f := range mod.Files {
		keys[f.Key] = true
	}
	for _, d := range tableDeletions.all(m) {
		if !d.Pending {
			continue
		}
		same := d.Kind == api.DeletionModel && d.ID == mod.Name
		if same || slices.ContainsFunc(d.Remove, func(f api.Artifact) bool { return keys[f.Key] }) {
			return conflict("files of model %q are being deleted: try again in a moment", mod.Name)
		}
	}
	return nil
}
