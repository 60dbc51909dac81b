package state

import (
	"slices"

	"github.com/tunemesh/tunemesh/api"
)

// Restores returns how often the whole state has been replaced. Callers that cache what
// they read must drop their cache when it changes: the indexes in a restored backup
// belong to another history.
func (v View) Restores() uint64 {
	if m := tableRestores.get(v, metaRestores); m != nil {
		return m.Value
	}
	return 0
}

// BacklogsSince returns the backlogs of jobs that changed after an index, by index.
func (v View) BacklogsSince(after uint64) []Backlog {
	txn := v.begin()
	var out []Backlog
	for j := range jobsByChange.upFrom(txn, after+1) {
		if first(tableTransitions.each(txn, j.ID)) != nil {
			out = append(out, j.backlog())
		}
	}
	return out
}

// Backlog returns a job's backlog. ok is false if there is none.
func (v View) Backlog(jobID string) (b Backlog, ok bool) {
	txn := v.begin()
	j := tableJobs.get(txn, jobID)
	if j == nil {
		return Backlog{}, false
	}
	return j.backlog(), first(tableTransitions.each(txn, jobID)) != nil
}

func (j *jobRow) backlog() Backlog {
	return Backlog{JobID: j.ID, Last: j.LastTransition, Terminal: j.State.Terminal()}
}

// EachReady calls fn for each ready stage and its job, by job and position. fn must not
// change them: they are not copies, because copying a hundred thousand ready stages for
// each plan would be too slow.
func (v View) EachReady(fn func(*api.Job, *api.Stage)) {
	txn := v.begin()
	var job *jobRow
	for s := range readyStages.each(txn) {
		if job == nil || job.ID != s.JobID {
			if job = tableJobs.get(txn, s.JobID); job == nil {
				job = &jobRow{Job: api.Job{JobSpec: api.JobSpec{ID: s.JobID}}}
			}
		}
		fn(&job.Job, &s.Stage)
	}
}

// UsageOf returns what the live attempts on a node reserve.
func (v View) UsageOf(nodeID string) Usage {
	u := Usage{NodeID: nodeID}
	for a := range liveAttempts.each(v, nodeID) {
		u.add(a)
	}
	return u
}

// Ancestors returns the stages that a stage depends on, directly or indirectly, in
// topological order.
func (v View) Ancestors(stage api.Stage) []api.Stage {
	if len(stage.After) == 0 {
		return nil
	}
	txn := v.begin()
	known := map[string]bool{}
	var rows []*stageRow
	for queue := stage.After; len(queue) > 0; queue = queue[1:] {
		if known[queue[0]] {
			continue
		}
		known[queue[0]] = true
		if r := stagesByName.get(txn, stage.JobID, queue[0]); r != nil {
			rows = append(rows, r)
			queue = slices.Concat(queue, r.After)
		}
	}
	slices.SortFunc(rows, func(a, b *stageRow) int { return a.Pos - b.Pos })
	return stagesOf(slices.Values(rows))
}

// EachNode calls f for each node, by id, with the index at which its desired set last
// changed (0 if never). f must not change the node.
func (v View) EachNode(f func(n *api.Node, desired uint64)) {
	txn := v.begin()
	desired := tableDesired.all(txn) // by node too, which saves a search for each node
	for n := range tableNodes.each(txn) {
		for len(desired) > 0 && desired[0].NodeID < n.ID {
			desired = desired[1:]
		}
		index := uint64(0)
		if len(desired) > 0 && desired[0].NodeID == n.ID {
			index = desired[0].Index
		}
		f(n, index)
	}
}
