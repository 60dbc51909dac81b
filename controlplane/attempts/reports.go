package attempts

import (
	"context"
	"fmt"
	"slices"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/controlplane/artifacts"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// Checkpoint records a checkpoint, if its files belong to the attempt and are in the store.
func (s *Agents) Checkpoint(ctx context.Context, caller string, fence uint64, saved api.CheckpointReport) error {
	a, err := s.saving(ctx, caller, fence, saved.Name)
	if err != nil {
		return err
	}
	if err := artifacts.CheckSegment(saved.Name); err != nil {
		return problem.Field("name", "%v", err)
	}
	if len(saved.Files) == 0 || len(saved.Files) > maxFiles {
		return problem.Field("files", "has %d items, want 1 to %d", len(saved.Files), maxFiles)
	}
	owns := func(f api.Artifact) bool { return artifacts.OwnsCheckpoint(f, a.JobID, saved.Name, fence) }
	if err := checkClaims("files", saved.Files, owns, "checkpoint "+saved.Name); err != nil {
		return err
	}
	if err := s.c.Files.Verify(ctx, "files", saved.Files); err != nil {
		return err
	}
	_, err = s.c.Raft.Apply(ctx, state.RecordCheckpoint{Fence: fence, Saved: saved, At: s.c.Clock().UTC()})
	return err
}

// maxOutput limits a stage's output in bytes, as the stage contract documents.
const maxOutput = 64 << 10

var reportable = []api.AttemptState{api.AttemptRunning, api.AttemptSucceeded, api.AttemptFailed, api.AttemptCancelled}

// Report records the start or the end of an attempt, if its artifacts belong to it and are in the store.
func (s *Agents) Report(ctx context.Context, caller string, fence uint64, r api.AttemptReport) error {
	a, err := s.Attempt(ctx, caller, fence)
	switch {
	case err != nil:
		return err
	case !slices.Contains(reportable, r.State):
		return problem.Field("state", "is %q, want running, succeeded, failed or cancelled", r.State)
	case len(r.Output) > maxOutput:
		return problem.Field("output", "is %d bytes, at most %d are allowed: write large results to artifacts", len(r.Output), maxOutput)
	case len(r.Output) > 0 && string(r.Output) != "null" && r.Output[0] != '{':
		return problem.Field("output", "is not a JSON object")
	case len(r.Artifacts) > maxFiles:
		return problem.Field("artifacts", "has %d items, at most %d are allowed", len(r.Artifacts), maxFiles)
	case r.State == api.AttemptFailed && r.Error == nil:
		return problem.Field("error", "is required if the state is failed")
	case r.Error != nil:
		r.Error.Retryable = contract.Class(r.Error.Class).Retryable()
	}
	owns := func(f api.Artifact) bool { return artifacts.Owns(f, a.JobID, fence) }
	if err := checkClaims("artifacts", r.Artifacts, owns, "files"); err != nil {
		return err
	}
	// Dispatch refuses or ignores the report of an attempt that has ended, so the store is not needed.
	if !a.State.Terminal() && len(r.Artifacts) > 0 {
		if err := s.c.Files.Verify(ctx, "artifacts", r.Artifacts); err != nil {
			return err
		}
	}
	return s.c.Dispatch.Report(ctx, fence, r)
}

// checkClaims refuses files that are not the attempt's own: people would get links to whatever a node
// names. It removes their URLs, which do not belong in the state.
func checkClaims(field string, files []api.Artifact, owns func(api.Artifact) bool, what string) error {
	for i := range files {
		files[i].URL = ""
		if err := artifacts.CheckName(files[i].Name); err != nil {
			return problem.Field(fmt.Sprintf("%s[%d].name", field, i), "%v", err)
		}
		if !owns(files[i]) {
			return problem.Field(fmt.Sprintf("%s[%d].key", field, i), "is not a key of this attempt's %s", what)
		}
	}
	return nil
}
