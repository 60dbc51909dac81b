package state

import "github.com/tunemesh/tunemesh/api"

// EachStage calls f for each stage of all jobs, by job. f must not change it.
func (v View) EachStage(f func(s *api.Stage)) {
	for s := range tableStages.each(v) {
		f(&s.Stage)
	}
}

// AttemptsOf returns the attempts that ran on a node, newest first, and only those with a fence
// below before, unless that is 0.
func (v View) AttemptsOf(nodeID string, before uint64, limit int) []api.Attempt {
	var out []api.Attempt
	for a := range tableAttempts.downFrom(v, before-1) { // 0 wraps around to the highest fence
		if len(out) >= limit {
			break
		}
		if a.NodeID == nodeID {
			out = append(out, a.Attempt)
		}
	}
	return out
}
