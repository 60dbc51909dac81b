// Package quota measures what a workspace stores, and refuses jobs and uploads that exceed its quota. It
// knows neither routes nor callers: it gets a view that contains only the caller's workspaces.
package quota

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/artifacts"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
	"github.com/tunemesh/tunemesh/internal/human"
)

// ErrStore means that the object store could not tell which of the earlier uploads it has.
var ErrStore = errors.New("the object store does not respond")

// Keeper enforces the quotas of all workspaces.
type Keeper struct {
	Ledger
	store *state.Store
}

// New returns a Keeper. present reports for each file whether the object store has it.
func New(store *state.Store, present func(context.Context, []api.Artifact) ([]bool, error), clock func() time.Time) *Keeper {
	room := func(workspace string) Room {
		view := store.At().In(workspace)
		w, _ := view.Workspace(workspace) // one that was just deleted has no room
		out := Room{Allowed: w.Quota.StorageBytes, Used: Stored(view, workspace), Known: map[string]bool{}}
		for _, f := range view.BaseFiles() {
			out.Known[f.Key] = true
		}
		return out
	}
	return &Keeper{Ledger{Room: room, Present: present, Clock: clock}, store}
}

// CheckJob returns an error if a workspace may not start a new job. gpus tells whether the job reserves GPUs.
func (k *Keeper) CheckJob(view state.View, workspace string, gpus bool) error {
	w, err := view.Workspace(workspace)
	if err != nil {
		return err
	}
	if allowed := w.Quota.GPUHours; allowed > 0 && gpus {
		if used := view.In(workspace).GPUTime(k.Clock()).Hours(); used >= allowed {
			detail := fmt.Sprintf("workspace %s has used %.1f of %g GPU-hours this month", workspace, used, allowed)
			return k.exceeded(detail, "wait for the next month, or train on the CPU with training.gpus=0")
		}
	}
	return k.CheckStorage(view, workspace, 0)
}

// CheckStorage returns an error if so many more bytes do not fit into a workspace, or if it is full.
func (k *Keeper) CheckStorage(view state.View, workspace string, more int64) error {
	w, err := view.Workspace(workspace)
	allowed := w.Quota.StorageBytes
	if err != nil || allowed == 0 {
		return err
	}
	used := Stored(view, workspace)
	switch {
	case used+max(more, 1) <= allowed:
		return nil
	case more > 1 && used < allowed:
		return k.Refusal(workspace, &FullError{Allowed: allowed, Used: used})
	}
	return k.exceeded(uses(workspace, used, allowed), freeSpace)
}

// Left reports whether a quota limits the storage of a workspace, and how many more bytes it may store.
func Left(view state.View, workspace string) (limited bool, left int64) {
	w, err := view.Workspace(workspace)
	if err != nil || w.Quota.StorageBytes == 0 {
		return false, math.MaxInt64
	}
	return true, max(0, w.Quota.StorageBytes-Stored(view, workspace))
}

// Charge says for which workspace the files of a base model count, and whether it has a quota.
type Charge struct {
	Workspace string
	limited   bool
}

// LinkSize returns the size of an upload URL that accepts no more bytes than were reserved.
func (c Charge) LinkSize(reserved int64) int64 {
	if !c.limited {
		return artifacts.AnySize
	}
	return reserved
}

// ReserveModel reserves room for files of a base model of a workspace. Those of a shared model count for the
// first workspace of the view that has room, or for none if an admin of the mesh adds it. The error is a
// problem or ErrStore.
func (k *Keeper) ReserveModel(
	ctx context.Context, view state.View, workspace string, files []api.Artifact, parts []api.UploadPart,
) (Charge, error) {
	if workspace != "" {
		view = view.In(workspace)
	}
	if view.Whole() {
		return Charge{}, nil
	}
	var refusal error = problem.Forbidden("you are not an editor of any workspace")
	for _, w := range view.Workspaces() {
		if w.Quota.StorageBytes == 0 {
			return Charge{w.Name, false}, nil
		}
		err := k.Reserve(ctx, w.Name, files, parts)
		if err == nil {
			return Charge{w.Name, true}, nil
		}
		full, ok := errors.AsType[*FullError](err)
		if !ok {
			return Charge{}, fmt.Errorf("%w: %w", ErrStore, err)
		}
		refusal = k.Refusal(w.Name, full)
	}
	return Charge{}, refusal
}

const freeSpace = "delete what nobody needs"

// Refusal returns the problem of an upload that does not fit.
func (k *Keeper) Refusal(workspace string, full *FullError) error {
	detail, instead := "the file does not fit: "+uses(workspace, full.Used, full.Allowed), freeSpace
	if full.Reserved > 0 {
		detail += ", and unfinished uploads take another " + human.Bytes(full.Reserved)
		instead += ", finish these uploads or wait a day until they are removed"
	}
	return k.exceeded(detail, instead)
}

func uses(workspace string, used, allowed int64) string {
	return fmt.Sprintf("workspace %s uses %s of %s of storage", workspace, human.Bytes(used), human.Bytes(allowed))
}

// exceeded returns the error for a quota that is used up. It says who can raise it.
func (k *Keeper) exceeded(detail, instead string) error {
	var admins []string
	for _, u := range k.store.Users() {
		if u.Admin && !u.Disabled && len(admins) < 3 {
			admins = append(admins, u.Name)
		}
	}
	who := "an admin of the mesh"
	if len(admins) > 0 {
		who += " (" + strings.Join(admins, ", ") + ")"
	}
	return problem.New(http.StatusForbidden, api.ProblemQuota, "%s", detail).WithHint("%s, or ask %s to raise the quota", instead, who)
}
