package attempts

import (
	"context"
	"fmt"
	"slices"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// Assignments returns the attempts that a node must run, as soon as their index differs from the parameter have,
// or the context poll ends. It fails unless this server is the confirmed leader.
func (s *Agents) Assignments(ctx, poll context.Context, caller, id string, have uint64) (api.Assignments, error) {
	if err := checkCaller(caller, id); err != nil {
		return api.Assignments{}, err
	}
	err := s.awaitChange(ctx, poll, id, have)
	if err != nil {
		return api.Assignments{}, err
	}
	view := s.c.State.At()
	attempts, index := view.Desired(id)
	out := api.Assignments{Index: index, Attempts: make([]api.Assignment, len(attempts))}
	urls := map[[2]string]string{}
	for i, a := range attempts {
		if out.Attempts[i], err = s.assign(ctx, view, a, urls); err != nil {
			return out, fmt.Errorf("attempts: assignment of job %s, stage %s, fence %d: %w", a.JobID, a.Stage, a.Fence, err)
		}
	}
	return out, nil
}

func (s *Agents) awaitChange(ctx, poll context.Context, id string, have uint64) error {
	asked := s.c.Dispatch.Polling(id)
	if err := s.c.Raft.ConsistentRead(ctx); err != nil {
		return err
	}
	if _, err := s.c.State.Node(id); err != nil {
		return err
	}
	waited := false
	for over := poll.Err() != nil; !over; waited = true {
		changed := s.c.State.WatchNode(id)
		// Any other index is a change, not only a larger one: a mesh that was set up again
		// starts counting from the beginning.
		if _, index := s.c.State.Desired(id); index != have {
			break
		}
		select {
		case <-changed:
		case <-asked:
			over = true
		case <-poll.Done():
			over = true
		}
		if !s.c.Raft.IsLeader() { // placements of a new leader would not appear here
			return problem.NotLeader()
		}
	}
	if !waited {
		return nil
	}
	// The agent stops every attempt that is missing from the response. A server that was frozen while
	// it waited may not know yet that another server leads.
	return s.c.Raft.ConsistentRead(ctx)
}

// assign returns everything that a node needs to run an attempt. urls caches signed URLs by bucket and key,
// because attempts share datasets and models.
func (s *Agents) assign(ctx context.Context, view state.View, a api.Attempt, urls map[[2]string]string) (api.Assignment, error) {
	out, stage, err := Input(view, a)
	if err != nil {
		return out, err
	}
	var files []*api.Artifact
	for i := range out.Inputs {
		files = append(files, &out.Inputs[i].Artifact)
	}
	for _, c := range stage.Checkpoints {
		if out.Checkpoint == nil || !c.CreatedAt.Before(out.Checkpoint.CreatedAt) {
			out.Checkpoint = &c
		}
	}
	if newest := out.Checkpoint; newest != nil {
		newest.Files = slices.Clone(newest.Files) // rows of the state must not change
		for i := range newest.Files {
			files = append(files, &newest.Files[i])
		}
	}
	for _, f := range files {
		object := [2]string{f.Bucket, f.Key}
		if urls[object] == "" {
			if urls[object], err = s.c.Files.Objects.PresignGet(ctx, f.Bucket, f.Key); err != nil {
				return out, err
			}
		}
		f.URL = urls[object]
	}
	return out, nil
}
