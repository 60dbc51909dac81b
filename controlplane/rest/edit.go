package rest

import (
	"context"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// editRoutes registers the routes that change names, labels and notes.
func (s *Server) editRoutes() {
	add(s, api.RoleUser, op("PATCH", "/api/v1/jobs/{id}", tagJobs, "edit-job", "Change a job's name, labels and notes"), s.editJob)
	add(s, api.RoleUser, op("PATCH", "/api/v1/datasets/{id}", tagDatasets, "edit-dataset", "Change a dataset's name and notes"), s.editDataset)
	add(s, api.RoleUser, op("PATCH", "/api/v1/models/{name}", tagModels, "edit-model", "Change the notes on a base model"), s.editModel)
}

type editIn struct {
	IfMatch
	ID   string `path:"id" maxLength:"256"`
	Body api.Edit
}

func (s *Server) editJob(ctx context.Context, in *editIn) (*one[api.JobDetail], error) {
	job, err := s.view(ctx).Job(in.ID)
	if err == nil {
		err = s.mayChange(ctx, "job "+job.ID, job.Workspace, job.Owner)
	}
	if err != nil {
		return nil, err
	}
	return s.change(ctx, in.ID, in.guard(state.KindJob, in.ID, edited(api.DeletionJob, in.ID, in.Body)))
}

func edited(kind api.DeletionKind, id string, e api.Edit) state.Describe {
	out := state.Describe{Of: kind, ID: id, Name: e.Name, Notes: e.Notes}
	for _, name := range slices.Sorted(maps.Keys(e.Labels)) {
		out.Labels = append(out.Labels, state.Label{Name: name, Value: e.Labels[name]})
	}
	return out
}

func (s *Server) editDataset(ctx context.Context, in *editIn) (*one[api.Dataset], error) {
	d, err := s.view(ctx).Dataset(in.ID)
	if err == nil {
		err = s.mayChange(ctx, "dataset "+d.ID, d.Workspace, d.Owner)
	}
	switch name := in.Body.Name; {
	case err != nil:
		return nil, err
	case len(in.Body.Labels) > 0:
		return nil, problem.Field("labels", "cannot be set: only jobs have labels")
	case name != nil:
		if err := checkFileName(*name); err != nil {
			return nil, err
		}
		// Jobs read the file by its extension.
		if extension := extensions(d.Name); !strings.HasSuffix(*name, extension) || *name == extension {
			return nil, problem.Field("name", "is %q, but must keep the extension %s", *name, extension)
		}
	}
	if _, err := s.Raft.Apply(ctx, in.guard(state.KindDataset, in.ID, edited(api.DeletionDataset, in.ID, in.Body))); err != nil {
		return nil, err
	}
	d, err = s.view(ctx).Dataset(in.ID)
	return &one[api.Dataset]{d}, err
}

// extensions returns the extension of a file name, with that of a compressed file: .csv.gz.
func extensions(name string) string {
	last := path.Ext(name)
	switch last {
	case ".gz", ".zst", ".bz2", ".xz":
		return path.Ext(strings.TrimSuffix(name, last)) + last
	}
	return last
}

type editModelIn struct {
	IfMatch
	Name string `path:"name" maxLength:"256"`
	Body api.Edit
}

func (s *Server) editModel(ctx context.Context, in *editModelIn) (*one[api.Model], error) {
	switch {
	case in.Body.Name != nil:
		return nil, problem.Field("name", "cannot be changed, because jobs refer to it: import the model under another name")
	case len(in.Body.Labels) > 0:
		return nil, problem.Field("labels", "cannot be set: only jobs have labels")
	}
	if _, err := s.view(ctx).Model(in.Name); err != nil {
		return nil, err
	}
	if !s.changesModel(ctx, in.Name) {
		return nil, sharedModel(in.Name)
	}
	if _, err := s.Raft.Apply(ctx, in.guard(state.KindModel, in.Name, edited(api.DeletionModel, in.Name, in.Body))); err != nil {
		return nil, err
	}
	m, err := s.view(ctx).Model(in.Name)
	return &one[api.Model]{m}, err
}

// mayChange returns an error unless the caller created something or is an admin of its workspace.
func (s *Server) mayChange(ctx context.Context, what, workspace string, by api.Owner) error {
	createdBy := by.Name
	if s.accounts.Controls(auth.Caller(ctx), workspace, by) {
		return nil
	}
	if createdBy == "" {
		createdBy = "somebody else"
	}
	return problem.Forbidden("%s was created by %s: only they or an admin can change it", what, createdBy)
}

// planDeletion returns what a deletion would remove.
func (s *Server) planDeletion(ctx context.Context, kind api.DeletionKind, id string, cascade bool, users []api.Job) (*deletionOut, error) {
	view := s.view(ctx)
	d := api.Deletion{Kind: kind, ID: id, DeletedBy: auth.Caller(ctx).Name, DeletedAt: s.Clock().UTC(), DryRun: true, Index: view.Index()}
	var jobs []string
	switch kind {
	case api.DeletionDataset:
		dataset, err := view.Dataset(id)
		if err != nil {
			return nil, err
		}
		d.Files, d.Bytes = 1, dataset.Size
	case api.DeletionModel:
		if _, err := view.Model(id); err != nil {
			return nil, err
		}
		for _, f := range view.OwnFiles(id) {
			d.Files, d.Bytes = d.Files+1, d.Bytes+f.Size
		}
	case api.DeletionJob:
		if _, err := view.Job(id); err != nil {
			return nil, err
		}
		jobs = append(jobs, id)
	}
	for _, j := range users {
		d.Dependents = append(d.Dependents, api.Dependent{JobID: j.ID, Name: j.Name, State: j.State, Owner: j.Owner})
		if cascade {
			jobs, d.Jobs = append(jobs, j.ID), append(d.Jobs, j.ID)
		}
	}
	for _, job := range jobs {
		size, err := s.Objects.JobSize(ctx, job)
		if err != nil {
			return nil, s.storeFailed("cannot list the files of job "+job, err)
		}
		d.Files, d.Bytes = d.Files+size.Files, d.Bytes+size.Bytes
	}
	return &deletionOut{d}, nil
}
