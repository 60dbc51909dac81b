package state

import (
	"cmp"
	"context"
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

func (m *mutation) deletion(kind api.DeletionKind, id string) *Deletion {
	return tableDeletions.get(m, string(kind), id)
}

// deleted records a deletion. It adds to one of the same thing that is still pending.
func (m *mutation) deleted(kind api.DeletionKind, id, workspace, by string, at time.Time, files []api.Artifact) {
	d := Deletion{Workspace: workspace}
	d.Deletion = api.Deletion{Kind: kind, ID: id, DeletedBy: by, DeletedAt: at, Pending: true, Index: m.index}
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

// Removed is a job, dataset, model or node that no longer exists.
type Removed struct {
	Topic api.Topic
	ID    string
	Index uint64
	// Workspace is empty if everybody may know of it.
	Workspace string
}

// RemovedSince returns what was removed after an index, by index. Deletions are remembered for a
// week.
func (v View) RemovedSince(after uint64) []Removed {
	txn := v.begin()
	var out []Removed
	for d := range tableDeletions.each(txn) {
		if d.Index <= after {
			continue
		}
		r := Removed{ID: d.ID, Index: d.Index, Workspace: d.Workspace}
		if d.Kind != api.DeletionModel {
			r.Workspace = HomeOf(d.Workspace)
		}
		gone := false
		switch d.Kind { // a dataset or model may exist again
		case api.DeletionJob:
			r.Topic, gone = api.TopicJobs, tableJobs.get(txn, d.ID) == nil
		case api.DeletionDataset:
			r.Topic, gone = api.TopicDatasets, tableDatasets.get(txn, d.ID) == nil
		case api.DeletionModel:
			r.Topic, gone = api.TopicModels, tableModels.get(txn, d.ID) == nil
		}
		if gone {
			out = append(out, r)
		}
	}
	for r := range tableRevoked.each(txn) {
		// The table also has tokens, whose ids are only letters and digits.
		if r.Index > after && strings.ContainsAny(r.ID, "_-") && tableNodes.get(txn, r.ID) == nil {
			out = append(out, Removed{Topic: api.TopicNodes, ID: r.ID, Index: r.Index})
		}
	}
	slices.SortFunc(out, func(a, b Removed) int { return cmp.Compare(a.Index, b.Index) })
	return out
}
