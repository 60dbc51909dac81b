package simulation

import (
	"context"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/consensus"
	"github.com/tunemesh/tunemesh/controlplane/dispatch"
	"github.com/tunemesh/tunemesh/controlplane/rest"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// plant is a bug that is planted to see whether the checks find it. The zero value is no bug.
type plant struct {
	// forgottenEntries is the number of synced entries that each crash loses.
	forgottenEntries uint64
	// staleFences makes the leader accept a report of an old attempt for the current one.
	staleFences bool
	// staleReads makes each server serve reads from its own state.
	staleReads bool
	// forgetfulLauncher makes restarted agents lose their running stages.
	forgetfulLauncher bool
	// drops decides which batches lose a line in the event store.
	drops func() bool
}

// proposing returns Raft as the dispatcher uses it to propose commands.
func (p plant) proposing(n *consensus.Node) dispatch.Raft {
	if p.staleFences {
		return takesStale{n}
	}
	return n
}

// reading returns Raft as the REST API uses it for reads.
func (p plant) reading(n *consensus.Node) rest.Raft {
	if p.staleReads {
		return readsStale{n}
	}
	return n
}

type readsStale struct{ *consensus.Node }

// IsLeader implements rest.Raft incorrectly: no request is passed on.
func (readsStale) IsLeader() bool { return true }

// Leading does not wait for the leadership that IsLeader claims.
func (readsStale) Leading(context.Context) error { return nil }

// ConsistentRead implements rest.Raft incorrectly.
func (readsStale) ConsistentRead(context.Context) error { return nil }

type takesStale struct{ *consensus.Node }

// Apply implements dispatch.Raft incorrectly.
func (t takesStale) Apply(ctx context.Context, c state.Command) (state.Result, error) {
	if reports, ok := c.(state.ReportAttempts); ok {
		for i, r := range reports.Reports {
			a, err := t.Store().Attempt(r.Fence)
			if err != nil || a.State != api.AttemptLost || r.Report.State != api.AttemptSucceeded {
				continue
			}
			if s, err := t.Store().Stage(a.JobID, a.Stage); err == nil && s.State == api.StageRunning {
				reports.Reports[i].Fence = s.Fence
			}
		}
	}
	return t.Node.Apply(ctx, c)
}
