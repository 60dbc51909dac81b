package state

import (
	"cmp"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/api"
)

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

// EachLive calls f for each live attempt, by node.
func (v View) EachLive(f func(a *api.Attempt)) {
	for a := range liveAttempts.each(v) {
		f(&a.Attempt)
	}
}
