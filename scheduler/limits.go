package scheduler

import (
	"fmt"
	"maps"
)

// limits counts the jobs that run in each workspace during a plan.
type limits struct {
	byWorkspace map[string]Limit
	started     map[string]bool // jobs that the plan has started
}

func newLimits(given map[string]Limit) limits {
	return limits{byWorkspace: maps.Clone(given), started: map[string]bool{}}
}

// reason says why a job cannot start, or returns "".
func (l limits) reason(r Request) string {
	limit, limited := l.byWorkspace[r.Workspace]
	if !limited || !r.Starts || l.started[r.JobID] || limit.Running < limit.Allowed {
		return ""
	}
	return fmt.Sprintf("waiting for another job to end: workspace %s runs %d of %d allowed; an admin of the mesh can raise the quota",
		r.Workspace, limit.Running, limit.Allowed)
}

// start records that a stage of a job is placed.
func (l limits) start(r Request) {
	limit, limited := l.byWorkspace[r.Workspace]
	if limited && r.Starts && !l.started[r.JobID] {
		l.started[r.JobID] = true
		limit.Running++
		l.byWorkspace[r.Workspace] = limit
	}
}
