package rest

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/catalog"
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
	return s.delete(ctx, api.DeletionJob, state.KindJob, *in)
}

func (s *Server) deleteDataset(ctx context.Context, in *deleteIn) (*deletionOut, error) {
	return s.delete(ctx, api.DeletionDataset, state.KindDataset, *in)
}

func (s *Server) deleteModel(ctx context.Context, in *deleteModelIn) (*deletionOut, error) {
	return s.delete(ctx, api.DeletionModel, state.KindModel, deleteIn{in.IfMatch, in.Name, in.DependentsIn})
}

func (s *Server) delete(ctx context.Context, kind api.DeletionKind, guarded state.Kind, in deleteIn) (*deletionOut, error) {
	if in.DryRun {
		return respond(s.editor(ctx).DryRun(kind, in.ID, in.Cascade, func(job string) (files, bytes int64, err error) {
			size, err := s.Objects.JobSize(ctx, job)
			if err != nil {
				err = s.storeFailed("cannot list the files of job "+job, err)
			}
			return size.Files, size.Bytes, err
		}))
	}
	command, err := s.editor(ctx).Delete(kind, in.ID, in.Cascade, in.Force)
	if err != nil {
		return nil, err
	}
	if _, err := s.Raft.Apply(ctx, in.guard(guarded, in.ID, command)); err != nil {
		return nil, inUse(err, "delete these jobs first; on the command line, --cascade does it, "+
			"and --force keeps them, but then they cannot be resumed")
	}
	return s.awaitDeletion(ctx, kind, in.ID)
}

// inUse adds a hint to state.ErrInUse, and returns other errors as they are.
func inUse(err error, hint string) error {
	if errors.Is(err, state.ErrInUse) {
		return problem.New(http.StatusConflict, api.ProblemInUse, "%v", err).WithHint("%s", hint)
	}
	return err
}

// awaitDeletion waits until the files are gone.
func (s *Server) awaitDeletion(ctx context.Context, kind api.DeletionKind, id string) (*deletionOut, error) {
	ctx, cancel := context.WithTimeout(ctx, deletionWait)
	defer cancel()
	if _, err := s.view(ctx).Deletion(kind, id); err != nil {
		return nil, err
	}
	d, err := s.whole.AwaitDeletion(ctx, kind, id)
	return &deletionOut{d}, err
}

type deleteCheckpointsIn struct {
	ID    string   `path:"id" maxLength:"256"`
	Names []string `query:"name" doc:"names of the checkpoints, separated by commas; all by default" maxItems:"100"`
	Force bool     `query:"force" doc:"also delete the checkpoint from which the job would continue when it is resumed"`
}

func (s *Server) deleteCheckpoints(ctx context.Context, in *deleteCheckpointsIn) (*deletionOut, error) {
	command, err := s.editor(ctx).DeleteCheckpoints(in.ID, in.Names, in.Force)
	if err != nil {
		return nil, err
	}
	result, err := s.Raft.Apply(ctx, command)
	if err != nil {
		return nil, inUse(err, "use --force to delete it anyway, or name the other checkpoints")
	}
	if _, err := s.view(ctx).Deletion(api.DeletionCheckpoints, in.ID); err != nil && !result.Created {
		if len(in.Names) > 0 {
			return nil, problem.NotFound("job %s has no checkpoint %s", in.ID, strings.Join(in.Names, ", "))
		}
		return nil, problem.NotFound("job %s has no checkpoints", in.ID)
	}
	return s.awaitDeletion(ctx, api.DeletionCheckpoints, in.ID)
}

var garbageOrder = order[api.GarbageItem]{id: func(i api.GarbageItem) string {
	return i.Kind + " " + i.ID + " " + i.Reason
}, usual: "-bytes", by: map[string]func(api.GarbageItem) string{
	"bytes": func(i api.GarbageItem) string { return number(i.Bytes) },
	"files": func(i api.GarbageItem) string { return number(i.Files) },
	"kind":  func(i api.GarbageItem) string { return i.Kind },
}}

func (s *Server) findGarbage(ctx context.Context, in *ListParams) (*one[api.Garbage], error) {
	g, err := s.Garbage.Find(ctx)
	if err != nil {
		return nil, s.garbageFailed(err)
	}
	g = catalog.GarbageIn(s.view(ctx), g)
	page, err := garbageOrder.page(g.Items, *in)
	if err != nil {
		return nil, err
	}
	g.Items, g.Next = page.Body.Items, page.Body.Next
	return &one[api.Garbage]{g}, nil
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
	for _, known := range []error{consensus.ErrNotLeader, consensus.ErrUnknownOutcome,
		consensus.ErrOverloaded, consensus.ErrDiskFull, context.Canceled, context.DeadlineExceeded} {
		if errors.Is(err, known) {
			return err
		}
	}
	if err == nil || errors.As(err, &domain) {
		return err
	}
	return s.storeFailed("cannot collect garbage", err)
}
