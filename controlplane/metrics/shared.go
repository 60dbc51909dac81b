package metrics

import (
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

var (
	queueDepth  = desc("queue_depth", "Ready stages that wait for a node, by kind.", "queue")
	rqDepth     = desc("rq_queue_depth", "Alias of queue_depth for dashboards that know this name.", "queue")
	oldestWait  = desc("queue_oldest_wait_seconds", "How long the oldest ready stage has waited for a node, by kind. Backoff does not count.", "queue")
	running     = desc("attempts_running", "Attempts that are placed or running, by the kind of their stage.", "queue")
	unknown     = desc("attempts_unknown", "Attempts on disconnected nodes that are not yet considered lost.")
	nodes       = desc("nodes", "Nodes, by status.", "status")
	drained     = desc("nodes_draining", "Nodes that are draining.")
	silentNodes = desc("nodes_silent", "Nodes that send no heartbeats, although they are neither draining nor waiting for approval.")
	deadLetters = desc("dead_letters", "Stages that have used up their attempts and need attention.")
	projection  = desc("event_projection_backlog_jobs", "Jobs with state changes that may not be in the event log yet.")
)

// collectMesh reports metrics of the mesh as a whole. It reports nothing on a server that does not
// lead.
func (c Config) collectMesh(gauge gauge) {
	if !c.Raft().Leader {
		return
	}
	view := c.Store.At()
	depth, wait := map[string]int{}, map[string]time.Duration{}
	for _, stage := range view.ReadyStages() {
		depth[stage.Kind]++
		wait[stage.Kind] = max(wait[stage.Kind], waited(stage, c.Clock()))
	}
	live, silent := c.attempts(view)
	for _, q := range queues() {
		gauge(queueDepth, float64(depth[q]), q)
		gauge(rqDepth, float64(depth[q]), q)
		gauge(oldestWait, wait[q].Seconds(), q)
		gauge(running, float64(live[q]), q)
	}
	gauge(unknown, float64(silent))
	c.nodes(view, gauge)
	gauge(deadLetters, float64(len(view.DeadLetters(""))))
	gauge(projection, float64(len(view.TransitionBacklogs())))
}

// waited returns how long a stage has been ready, without backoff.
func waited(stage api.Stage, now time.Time) time.Duration {
	since := stage.ReadyAt
	if since == nil {
		return 0
	}
	if stage.NotBefore != nil && stage.NotBefore.After(*since) {
		since = stage.NotBefore
	}
	return max(0, now.Sub(*since))
}

func (c Config) attempts(view state.View) (live map[string]int, silent int) {
	live = map[string]int{}
	for _, n := range view.Nodes() {
		for _, a := range view.AttemptsOnNode(n.ID) {
			stage, err := view.Stage(a.JobID, a.Stage)
			if err != nil {
				continue
			}
			live[stage.Kind]++
			if a.State == api.AttemptUnknown {
				silent++
			}
		}
	}
	return live, silent
}

func (c Config) nodes(view state.View, gauge gauge) {
	status := map[api.NodeStatus]int{}
	draining, silent := 0, 0
	for _, n := range view.Nodes() {
		c.FillNode(&n)
		status[n.Status]++
		switch {
		case n.Drain:
			draining++
		case n.Status != api.NodeAlive && n.Approval == "":
			silent++
		}
	}
	for _, of := range []api.NodeStatus{api.NodeAlive, api.NodeDisconnected, api.NodeUnseen} {
		gauge(nodes, float64(status[of]), string(of))
	}
	gauge(drained, float64(draining))
	gauge(silentNodes, float64(silent))
}
