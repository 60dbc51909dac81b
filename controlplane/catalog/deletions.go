package catalog

import (
	"errors"
	"strings"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

func (e Editor) mayDelete(what, workspace string, by api.Owner) error {
	switch {
	case e.Controls(workspace, by):
		return nil
	case by.Name == "":
		return problem.Forbidden("deleting %s requires the role admin", strings.TrimSuffix(what, ","))
	}
	return problem.Forbidden("%s was created by %s: only %s or an admin can delete it", what, by.Name, by.Name)
}

// Delete deletes a job, a dataset or a base model. With cascade it also deletes the jobs that use it, and
// with force it leaves them unable to resume. Both need the right to delete those jobs.
func (e Editor) Delete(kind api.DeletionKind, id string, cascade, force bool) (state.Command, error) {
	// The state refuses what does not exist, and accepts what is already deleted.
	if err := e.may(kind, id, e.mayDelete); err != nil && !errors.Is(err, state.ErrNotFound) {
		return nil, err
	}
	d := state.Dependents{Force: force && !cascade}
	for _, j := range e.View.Dependents(kind, id) {
		if err := e.mayDelete("job "+j.ID+", which uses it,", j.Workspace, j.Owner); err != nil && (cascade || force) {
			return nil, err
		}
		if cascade {
			d.Jobs = append(d.Jobs, j.ID)
		}
	}
	switch kind {
	case api.DeletionModel:
		return state.DeleteModel{Name: id, Dependents: d, By: e.Name, At: e.Now}, nil
	case api.DeletionDataset:
		return state.DeleteDataset{ID: id, Dependents: d, By: e.Name, At: e.Now}, nil
	}
	return state.DeleteJob{JobID: id, Dependents: d, By: e.Name, At: e.Now}, nil
}

// DeleteCheckpoints deletes the named checkpoints of a job, or all of them.
func (e Editor) DeleteCheckpoints(job string, names []string, force bool) (state.Command, error) {
	return state.DeleteCheckpoints{JobID: job, Names: names, Force: force, By: e.Name, At: e.Now}, e.may(api.DeletionJob, job, e.mayDelete)
}

// DryRun returns what Delete would remove, and the jobs that use it. sizeOf counts the stored files of a job
// and their bytes.
func (e Editor) DryRun(
	kind api.DeletionKind, id string, cascade bool, sizeOf func(job string) (files, bytes int64, err error),
) (api.Deletion, error) {
	d := api.Deletion{Kind: kind, ID: id, DeletedBy: e.Name, DeletedAt: e.Now, DryRun: true, Index: e.View.Index()}
	if err := e.may(kind, id, e.mayDelete); err != nil {
		return d, err
	}
	var jobs []string
	switch kind {
	case api.DeletionDataset:
		dataset, _ := e.View.Dataset(id) // may has found it
		d.Files, d.Bytes = 1, dataset.Size
	case api.DeletionModel:
		for _, f := range e.View.OwnFiles(id) {
			d.Files, d.Bytes = d.Files+1, d.Bytes+f.Size
		}
	case api.DeletionJob:
		jobs = append(jobs, id)
	}
	for _, j := range e.View.Dependents(kind, id) {
		d.Dependents = append(d.Dependents, api.Dependent{JobID: j.ID, Name: j.Name, State: j.State, Owner: j.Owner})
		if cascade {
			d.Jobs = append(d.Jobs, j.ID)
		}
	}
	for _, job := range append(jobs, d.Jobs...) {
		files, bytes, err := sizeOf(job)
		if err != nil {
			return d, err
		}
		d.Files, d.Bytes = d.Files+files, d.Bytes+bytes
	}
	return d, nil
}

// GarbageIn returns the garbage that belongs to the workspaces of a view.
func GarbageIn(view state.View, g api.Garbage) api.Garbage {
	if view.Whole() {
		return g
	}
	out := api.Garbage{UnknownFiles: g.UnknownFiles, UnknownBytes: g.UnknownBytes} // of jobs that nobody here knows
	for _, item := range g.Items {
		_, noJob := view.Job(item.ID)
		_, noDataset := view.Dataset(item.ID)
		_, notDeleted := view.Deletion(api.DeletionJob, item.ID)
		if noJob == nil || noDataset == nil || notDeleted == nil {
			out.Items = append(out.Items, item)
			out.Files, out.Bytes = out.Files+item.Files, out.Bytes+item.Bytes
		}
	}
	return out
}
