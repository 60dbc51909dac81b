package nodeagent

import (
	"context"
	"os"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/internal/failpoint"
	"github.com/tunemesh/tunemesh/internal/wait"
	"github.com/tunemesh/tunemesh/nodeagent/stagefile"
)

// followAssignments polls the attempts that should run on this node and starts or stops
// attempts accordingly. Every response is complete, so a lost or repeated one does no harm.
//
// The next poll must follow a response at once: the leader ends a poll to find out whether a node
// that gossip has lost is alive.
func (a *Agent) followAssignments(ctx, work context.Context, registered <-chan struct{}) {
	select {
	case <-registered:
	case <-ctx.Done():
		return
	}
	var index uint64
	failures := 0
	for ctx.Err() == nil {
		set, err := a.cp.Assignments(ctx, a.id.NodeID, index, a.cfg.PollWait)
		if ctx.Err() != nil {
			return // start nothing after the end
		}
		if err != nil {
			a.cfg.Logger.Debug("cannot get assignments; retrying", "error", err)
			_ = wait.Sleep(ctx, a.backoff(failures))
			failures++
			continue
		}
		failures = 0
		if index > set.Index {
			index = 0 // the control plane was restored from a backup
		} else {
			index = set.Index
		}
		a.reconcile(work, set)
	}
}

// reconcile starts new attempts and stops those that are no longer assigned.
func (a *Agent) reconcile(work context.Context, set api.Assignments) {
	wanted := map[uint64]bool{}
	var fresh []api.Assignment
	a.mu.Lock()
	for _, as := range set.Attempts {
		wanted[as.Fence] = true
		if a.runners[as.Fence] == nil && !a.finished[as.Fence] {
			fresh = append(fresh, as)
		}
	}
	for fence, r := range a.runners {
		if !wanted[fence] {
			r.stop(reasonCancelled)
		}
	}
	for fence := range a.finished {
		if !wanted[fence] {
			delete(a.finished, fence)
		}
	}
	a.mu.Unlock()
	for _, as := range fresh {
		a.accept(work, as)
	}
}

// accept records the intent to run an attempt and starts its runner.
func (a *Agent) accept(work context.Context, as api.Assignment) {
	log := a.cfg.Logger.With("job", as.JobID, "stage", as.Stage.Name, "fence", as.Fence)
	rec := record{Version: recordVersion, Assignment: withoutLinks(as), Phase: phasePrepare}
	rec.User = a.freeUser(as)
	p := a.attemptPaths(as.Fence)
	if err := checkAssignment(as); err != nil {
		rec.Phase, rec.Failure = phaseExited, failure(contract.ClassInternal, "BAD_ASSIGNMENT", "%v", err)
	}
	_ = stagefile.RemoveAll(p.root)
	err := os.MkdirAll(p.launch(), 0o750)
	if err == nil {
		err = p.save(rec)
	}
	if err == nil {
		err = failpoint.At(failpoint.AfterAttemptRecorded)
	}
	if err != nil {
		// The attempt stays assigned, so it is tried again with the next response. If it never
		// runs, the control plane gives up on it.
		log.Error("cannot start attempt", "error", err)
		return
	}
	a.begin(work, rec, &as)
	log.Info("starting attempt", "attempt", as.Attempt)
}
