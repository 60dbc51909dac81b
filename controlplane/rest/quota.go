package rest

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"strings"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/artifacts"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/quota"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// checkQuota returns an error if a workspace may not start a new job. gpus tells whether the job reserves
// GPUs. view has only this workspace.
func (s *Server) checkQuota(ctx context.Context, view state.View, workspace string, gpus bool) error {
	w, err := view.Workspace(workspace)
	if err != nil {
		return err
	}
	if allowed := w.Quota.GPUHours; allowed > 0 && gpus {
		if used := view.GPUTime(s.Clock()).Hours(); used >= allowed {
			return s.exceeded("workspace %s has used %.1f of %g GPU-hours this month", "wait for the next month, or train on the CPU with training.gpus=0", workspace, used, allowed)
		}
	}
	return s.checkStorage(ctx, view, workspace, 0)
}

// checkStorage returns an error if so many more bytes do not fit into a workspace, or if it is full. view
// has only this workspace.
func (s *Server) checkStorage(_ context.Context, view state.View, workspace string, more int64) error {
	w, err := view.Workspace(workspace)
	allowed := w.Quota.StorageBytes
	if err != nil || allowed == 0 {
		return err
	}
	used := storedBytes(view, workspace)
	if used+max(more, 1) <= allowed {
		return nil
	}
	const free = "delete what nobody needs"
	if more > 1 && used < allowed {
		return s.exceeded("the file does not fit: workspace %s uses %s of %s of storage", free, workspace, size(used), size(allowed))
	}
	return s.exceeded("workspace %s uses %s of %s of storage", free, workspace, size(used), size(allowed))
}

// storageLeft returns how many more bytes a workspace may store, and whether a quota limits that.
func (s *Server) storageLeft(ctx context.Context, workspace string) (limited bool, left int64) {
	view := s.view(ctx).In(workspace)
	w, err := view.Workspace(workspace)
	if err != nil || w.Quota.StorageBytes == 0 {
		return false, math.MaxInt64
	}
	return true, max(0, w.Quota.StorageBytes-storedBytes(view, workspace))
}

// storedBytes returns the size of the files that count for a workspace. view has only this workspace.
func storedBytes(view state.View, workspace string) int64 {
	total := int64(0)
	for _, use := range storageUse(view) {
		if use.Kind != "base_models" {
			total += use.Bytes
		}
	}
	sizes := map[string]int64{}          // by key, because models share files
	for _, f := range view.BaseFiles() { // also those of replaced models that jobs still need
		if f.Key == artifacts.PrivateBlobKey(workspace, f.SHA256) {
			sizes[f.Key] = f.Size
		}
	}
	for _, m := range view.Models() {
		if m.Workspace == workspace || m.ChargedTo == workspace {
			for _, f := range m.Files {
				sizes[f.Key] = f.Size
			}
		}
	}
	for _, size := range sizes {
		total += size
	}
	return total
}

// roomOf implements quota.Ledger.Room.
func (s *Server) roomOf(workspace string) quota.Room {
	view := s.whole.At().In(workspace)
	w, _ := view.Workspace(workspace) // one that was just deleted has no room
	room := quota.Room{Allowed: w.Quota.StorageBytes, Used: storedBytes(view, workspace), Known: map[string]bool{}}
	for _, f := range view.BaseFiles() {
		room.Known[f.Key] = true
	}
	return room
}

// charge says for which workspace the files of a base model count, and whether it has a quota.
type charge struct {
	workspace string
	limited   bool
}

// links returns a context for URLs that accept no more bytes than were reserved.
func (c charge) links(ctx context.Context, size int64) context.Context {
	if !c.limited {
		return ctx
	}
	return artifacts.WithLinkSize(ctx, size)
}

// reserveModel reserves room for files of a base model of a workspace. Those of a shared model count for the
// first of the caller's workspaces that has room, or for none if an admin of the mesh adds it.
func (s *Server) reserveModel(ctx context.Context, workspace string, files []api.Artifact, parts []api.UploadPart) (charge, error) {
	view := s.view(ctx)
	if workspace != "" {
		view = view.In(workspace)
	}
	if view.Whole() {
		return charge{}, nil
	}
	var refusal error = problem.Forbidden("you are not an editor of any workspace")
	for _, w := range view.Workspaces() {
		if w.Quota.StorageBytes == 0 {
			return charge{w.Name, false}, nil
		}
		var full *quota.FullError
		switch err := s.uploads.Reserve(ctx, w.Name, files, parts); {
		case err == nil:
			return charge{w.Name, true}, nil
		case !errors.As(err, &full):
			return charge{}, s.storeFailed("cannot check earlier uploads", err)
		}
		refusal = s.doesNotFit(w.Name, full)
	}
	return charge{}, refusal
}

func (s *Server) doesNotFit(workspace string, full *quota.FullError) error {
	detail, instead := "the file does not fit: workspace %s uses %s of %s of storage", "delete what nobody needs"
	if full.Reserved > 0 {
		detail += ", and unfinished uploads take another " + size(full.Reserved)
		instead += ", finish these uploads or wait a day until they are removed"
	}
	return s.exceeded(detail, instead, workspace, size(full.Used), size(full.Allowed))
}

// size formats a number of bytes as the command line does.
func size(n int64) string {
	value, unit := float64(n), "B"
	for _, next := range []string{"kB", "MB", "GB", "TB", "PB"} {
		if value < 1000 {
			break
		}
		value, unit = value/1000, next
	}
	if unit == "B" {
		return fmt.Sprintf("%d B", n)
	}
	return fmt.Sprintf("%.1f %s", value, unit)
}

// exceeded returns the error for a quota that is used up. It says who can raise it.
func (s *Server) exceeded(detail, instead string, args ...any) error {
	var admins []string
	for _, u := range s.whole.Users() {
		if u.Admin && !u.Disabled && len(admins) < 3 {
			admins = append(admins, u.Name)
		}
	}
	who := "an admin of the mesh"
	if len(admins) > 0 {
		who += " (" + strings.Join(admins, ", ") + ")"
	}
	p := problem.New(http.StatusForbidden, api.ProblemQuota, detail, args...)
	p.Hint = instead + ", or ask " + who + " to raise the quota"
	return p
}
