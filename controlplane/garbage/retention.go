package garbage

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

const day = 24 * time.Hour

// expired is something that the retention settings no longer allow.
type expired struct {
	kind   api.DeletionKind
	id     string
	reason string
	bytes  int64 // of a dataset
}

// expiredAt returns the ended jobs and unused datasets to delete, jobs first. It leaves out jobs
// that another job needs to be resumed.
func expiredAt(view state.View, now time.Time) ([]expired, error) {
	limit := view.ClusterSettings().Retention
	if !limit.Enabled() {
		return nil, nil
	}
	jobs, err := view.Jobs(state.JobFilter{}, 0)
	if err != nil {
		return nil, err
	}
	var ended []api.Job
	for _, j := range jobs {
		if j.State.Terminal() && j.FinishedAt != nil {
			ended = append(ended, j)
		}
	}
	slices.SortStableFunc(ended, func(a, b api.Job) int { return b.FinishedAt.Compare(*a.FinishedAt) })
	tooOld := func(at time.Time) bool { return limit.Days > 0 && now.Sub(at) > time.Duration(limit.Days)*day }
	var out []expired
	gone := map[string]bool{}
	for i, j := range ended {
		switch {
		case tooOld(*j.FinishedAt):
			out = append(out, expired{kind: api.DeletionJob, id: j.ID, reason: fmt.Sprintf("it ended %d days ago", now.Sub(*j.FinishedAt)/day)})
		case limit.Jobs > 0 && i >= limit.Jobs:
			out = append(out,
				expired{kind: api.DeletionJob, id: j.ID, reason: fmt.Sprintf("newer jobs have ended, and the limit is %d", limit.Jobs)})
		default:
			continue
		}
		gone[j.ID] = true
	}
	out = slices.DeleteFunc(out, func(e expired) bool {
		needed := slices.ContainsFunc(view.Dependents(api.DeletionJob, e.id), func(j api.Job) bool {
			return j.State != api.JobSucceeded && !gone[j.ID]
		})
		if needed {
			delete(gone, e.id)
		}
		return needed
	})
	used := map[string]bool{}
	for _, j := range jobs {
		if !gone[j.ID] {
			used[j.DatasetID] = true
		}
	}
	for _, d := range view.Datasets() {
		if tooOld(d.CreatedAt) && !used[d.ID] {
			out = append(out, expired{api.DeletionDataset, d.ID, "no job uses it", d.Size})
		}
	}
	return out, nil
}

// Expire deletes what the retention settings no longer allow. It returns the number of deleted
// jobs and datasets.
func (c *Collector) Expire(ctx context.Context) (int, error) {
	list, err := expiredAt(c.Store.At(), c.Clock())
	ctx = state.WithActor(ctx, &api.AuditEvent{At: c.Clock().UTC(), Name: "retention settings"})
	count := 0
	for _, e := range list {
		if err != nil {
			break
		}
		var deleted bool
		if deleted, err = c.expire(ctx, e, "retention"); deleted {
			count++
		}
	}
	return count, err
}

// expire deletes one thing. It returns false if the thing is in use by now.
func (c *Collector) expire(ctx context.Context, e expired, by string) (bool, error) {
	at := c.Clock().UTC()
	// Succeeded jobs may still refer to a deleted job, but do not need it.
	var command state.Command = state.DeleteJob{JobID: e.id, Dependents: state.Dependents{Force: true}, By: by, At: at}
	if e.kind == api.DeletionDataset {
		command = state.DeleteDataset{ID: e.id, By: by, At: at}
	}
	_, err := c.Raft.Apply(ctx, command)
	if errors.Is(err, state.ErrConflict) || errors.Is(err, state.ErrNotFound) {
		c.Log.Info("cannot delete an expired item; keeping it", "kind", e.kind, "id", e.id, "error", err)
		return false, nil
	}
	return err == nil, err
}
