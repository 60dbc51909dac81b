package rest

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/consensus"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// Garbage finds and removes what the mesh no longer needs. *garbage.Collector implements it.
type Garbage interface {
	// Find returns what Collect would remove.
	Find(ctx context.Context) (api.Garbage, error)
	// Collect returns what it removed, even if there is also an error.
	Collect(ctx context.Context, by string) (api.Garbage, error)
}

// deletionWait is how long a response waits until the files are gone.
const deletionWait = 20 * time.Second

func (s *Server) deletionRoutes() {
	again := func(o *huma.Operation) {
		o.Description = "Responds when the files are removed from the object store, or with pending set if that takes long. Repeating the request returns the same deletion for a week. Users can delete what they created themselves and the private models of their workspaces; anything else requires the role admin."
	}
	add(s, api.RoleUser, op("DELETE", "/api/v1/jobs/{id}", tagJobs, "delete-job", "Delete a job that has ended, with all its files and events", again), s.deleteJob)
	add(s, api.RoleUser, op("DELETE", "/api/v1/jobs/{id}/checkpoints", tagJobs, "delete-checkpoints", "Delete checkpoints of a job that has ended", again), s.deleteCheckpoints)
	add(s, api.RoleUser, op("DELETE", "/api/v1/datasets/{id}", tagDatasets, "delete-dataset", "Delete a dataset", again), s.deleteDataset)
	add(s, api.RoleUser, op("DELETE", "/api/v1/models/{name}", tagModels, "delete-model", "Delete a base model", again), s.deleteModel)
	if s.Garbage == nil {
		return
	}
	add(s, api.RoleUser, op("GET", "/api/v1/garbage", tagServer, "find-garbage", "List what the mesh no longer needs, the largest first", garbageOrder.sorts), s.findGarbage)
	add(s, api.RoleAdmin, op("DELETE", "/api/v1/garbage", tagServer, "collect-garbage", "Remove what the mesh no longer needs"), s.collectGarbage)
}

// DependentsIn says what to do with the jobs that use what is deleted. It is exported for huma, like
// ReadParams.
type DependentsIn struct {
	Cascade bool `query:"cascade" doc:"also delete the jobs that use it"`
	Force   bool `query:"force" doc:"delete it although jobs use it; they keep their results, but cannot be resumed"`
	DryRun  bool `query:"dry_run" doc:"delete nothing, and return the jobs that use it and the space that would be freed"`
}

type deleteIn struct {
	IfMatch
	ID string `path:"id" maxLength:"256"`
	DependentsIn
}

type deleteModelIn struct {
	IfMatch
	Name string `path:"name" maxLength:"256"`
	DependentsIn
}

type deletionOut = one[api.Deletion]

func (s *Server) deleteJob(ctx context.Context, in *deleteIn) (*deletionOut, error) {
	if job, err := s.view(ctx).Job(in.ID); err == nil {
		if err := s.mayDelete(ctx, "job "+job.ID, job.Workspace, job.Owner); err != nil {
			return nil, err
		}
	}
	return s.delete(ctx, api.DeletionJob, in.ID, in.DependentsIn, func(d state.Dependents) state.Command {
		return in.guard(state.KindJob, in.ID, state.DeleteJob{JobID: in.ID, Dependents: d, By: auth.Caller(ctx).Name, At: s.Clock().UTC()})
	})
}

func (s *Server) deleteDataset(ctx context.Context, in *deleteIn) (*deletionOut, error) {
	if dataset, err := s.view(ctx).Dataset(in.ID); err == nil {
		if err := s.mayDelete(ctx, "dataset "+dataset.ID, dataset.Workspace, dataset.Owner); err != nil {
			return nil, err
		}
	}
	return s.delete(ctx, api.DeletionDataset, in.ID, in.DependentsIn, func(d state.Dependents) state.Command {
		return in.guard(state.KindDataset, in.ID, state.DeleteDataset{ID: in.ID, Dependents: d, By: auth.Caller(ctx).Name, At: s.Clock().UTC()})
	})
}

func (s *Server) deleteModel(ctx context.Context, in *deleteModelIn) (*deletionOut, error) {
	if _, err := s.view(ctx).Model(in.Name); err == nil && !s.changesModel(ctx, in.Name) {
		return nil, sharedModel(in.Name)
	}
	return s.delete(ctx, api.DeletionModel, in.Name, in.DependentsIn, func(d state.Dependents) state.Command {
		return in.guard(state.KindModel, in.Name, state.DeleteModel{Name: in.Name, Dependents: d, By: auth.Caller(ctx).Name, At: s.Clock().UTC()})
	})
}

// delete applies the command that build returns, and waits until the files are gone. The state
// refuses what does not exist, and accepts what is already deleted.
func (s *Server) delete(ctx context.Context, kind api.DeletionKind, id string, in DependentsIn, build func(state.Dependents) state.Command) (*deletionOut, error) {
	users := s.view(ctx).Dependents(kind, id)
	if in.DryRun {
		return s.planDeletion(ctx, kind, id, in.Cascade, users)
	}
	d := state.Dependents{Force: in.Force && !in.Cascade}
	if in.Cascade || in.Force {
		for _, j := range users {
			if err := s.mayDelete(ctx, "job "+j.ID+", which uses it,", j.Workspace, j.Owner); err != nil {
				return nil, err
			}
			if in.Cascade {
				d.Jobs = append(d.Jobs, j.ID)
			}
		}
	}
	_, err := s.Raft.Apply(ctx, build(d))
	if errors.Is(err, state.ErrInUse) {
		p := problem.New(http.StatusConflict, api.ProblemInUse, "%v", err)
		p.Hint = "delete these jobs first; on the command line, --cascade does it, and --force keeps them, but then they cannot be resumed"
		return nil, p
	}
	if err != nil {
		return nil, err
	}
	return s.awaitDeletion(ctx, kind, id)
}

func (s *Server) awaitDeletion(ctx context.Context, kind api.DeletionKind, id string) (*deletionOut, error) {
	ctx, cancel := context.WithTimeout(ctx, deletionWait)
	defer cancel()
	if _, err := s.view(ctx).Deletion(kind, id); err != nil {
		return nil, err
	}
	d, err := s.whole.AwaitDeletion(ctx, kind, id)
	return &deletionOut{d}, err
}

// mayDelete returns an error unless the caller created something or is an admin of its workspace.
func (s *Server) mayDelete(ctx context.Context, what, workspace string, by api.Owner) error {
	createdBy := by.Name
	if s.accounts.Controls(auth.Caller(ctx), workspace, by) {
		return nil
	}
	if createdBy == "" {
		return problem.Forbidden("deleting %s requires the role admin", strings.TrimSuffix(what, ","))
	}
	return problem.Forbidden("%s was created by %s: only %s or an admin can delete it", what, createdBy, createdBy)
}

type deleteCheckpointsIn struct {
	ID    string   `path:"id" maxLength:"256"`
	Names []string `query:"name" doc:"names of the checkpoints, separated by commas; all by default" maxItems:"100"`
	Force bool     `query:"force" doc:"also delete the checkpoint from which the job would continue when it is resumed"`
}

func (s *Server) deleteCheckpoints(ctx context.Context, in *deleteCheckpointsIn) (*deletionOut, error) {
	job, err := s.view(ctx).Job(in.ID)
	if err == nil {
		err = s.mayDelete(ctx, "job "+job.ID, job.Workspace, job.Owner)
	}
	if err != nil {
		return nil, err
	}
	result, err := s.Raft.Apply(ctx, state.DeleteCheckpoints{JobID: job.ID, Names: in.Names, Force: in.Force, By: auth.Caller(ctx).Name, At: s.Clock().UTC()})
	if errors.Is(err, state.ErrInUse) {
		p := problem.New(http.StatusConflict, api.ProblemInUse, "%v", err)
		p.Hint = "use --force to delete it anyway, or name the other checkpoints"
		return nil, p
	}
	if err != nil {
		return nil, err
	}
	if _, err := s.view(ctx).Deletion(api.DeletionCheckpoints, job.ID); err != nil && !result.Created {
		if len(in.Names) > 0 {
			return nil, problem.NotFound("job %s has no checkpoint %s", job.ID, strings.Join(in.Names, ", "))
		}
		return nil, problem.NotFound("job %s has no checkpoints", job.ID)
	}
	return s.awaitDeletion(ctx, api.DeletionCheckpoints, job.ID)
}

var garbageOrder = order[api.GarbageItem]{id: func(i api.GarbageItem) string { return i.Kind + " " + i.ID + " " + i.Reason }, usual: "-bytes", by: map[string]func(api.GarbageItem) string{
	"bytes": func(i api.GarbageItem) string { return number(i.Bytes) },
	"files": func(i api.GarbageItem) string { return number(i.Files) },
	"kind":  func(i api.GarbageItem) string { return i.Kind },
}}

func (s *Server) findGarbage(ctx context.Context, in *ListParams) (*one[api.Garbage], error) {
	if err := s.fresh(ctx, in.ReadParams); err != nil {
		return nil, err
	}
	g, err := s.Garbage.Find(ctx)
	if err != nil {
		return nil, s.garbageFailed(err)
	}
	g = garbageIn(s.view(ctx), g)
	page, err := garbageOrder.page(g.Items, *in)
	if err != nil {
		return nil, err
	}
	g.Items, g.Next = page.Body.Items, page.Body.Next
	return &one[api.Garbage]{g}, nil
}

// garbageIn returns the garbage that belongs to the workspaces of a view.
func garbageIn(view state.View, g api.Garbage) api.Garbage {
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

func (s *Server) collectGarbage(ctx context.Context, _ *struct{}) (*one[api.Garbage], error) {
	g, err := s.Garbage.Collect(ctx, auth.Caller(ctx).Name)
	if g.Items == nil {
		g.Items = []api.GarbageItem{}
	}
	return &one[api.Garbage]{g}, s.garbageFailed(err)
}

// garbageFailed converts errors of the object store. Errors of state and consensus pass
// unchanged.
func (s *Server) garbageFailed(err error) error {
	var domain *state.Error
	for _, known := range []error{consensus.ErrNotLeader, consensus.ErrUnknownOutcome, consensus.ErrOverloaded, consensus.ErrDiskFull, context.Canceled, context.DeadlineExceeded} {
		if errors.Is(err, known) {
			return err
		}
	}
	if err == nil || errors.As(err, &domain) {
		return err
	}
	return s.storeFailed("cannot collect garbage", err)
}
