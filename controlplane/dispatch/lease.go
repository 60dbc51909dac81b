package dispatch

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

const (
	// missedBeats is how many heartbeats in a row may omit a fence before its attempt counts as
	// gone. Two can happen if heartbeats were sent while the attempt started.
	missedBeats = 3
	// neverStarted is how long a connected node may take to start a placed attempt. It gets the
	// assignment with its next poll, unless polling is broken.
	neverStarted = 2 * time.Minute
)

// lease is what the leader knows about a node's liveness.
type lease struct {
	// seen is false until the first heartbeat in this term.
	seen     bool
	lastSeen time.Time
	// expires is the end of the lease that the agent was promised. The agent may run its attempts until then, so
	// none of them moves to another node sooner, even if the lease ends earlier.
	expires time.Time
	// asked is when the node was last asked whether it is alive; see Dispatcher.Suspect.
	asked      time.Time
	unanswered bool
	load       api.NodeLoad // from the last heartbeat
	// silent is true once the lease has ended. The node's attempts are then marked unknown.
	silent bool
	// back is true when the node has connected again and its unknown attempts must be marked
	// running.
	back bool
	// missed counts how many heartbeats in a row did not name a live fence.
	missed map[uint64]int
	// vanished maps fences that the node does not run to the reason.
	vanished map[uint64]string
	// waits are the attempts that a cluster has not started yet, from the last heartbeat.
	waits []api.AttemptWait
}

func (l *lease) alive(now time.Time) bool { return l.seen && now.Before(l.ends()) }

// ends returns when the lease ends unless the node is heard from.
func (l *lease) ends() time.Time {
	if due := l.asked.Add(answerTime); l.unanswered && due.Before(l.expires) {
		return due
	}
	return l.expires
}

// beatsPerSecond limits the heartbeats of all nodes together. With more nodes, each sends them
// less often and leases last longer (like max_heartbeats_per_second in Nomad): 10,000 nodes
// send one every 20 s and have a lease of 80 s.
const beatsPerSecond = 500

// Interval returns how often each node sends a heartbeat if there are that many nodes.
func Interval(nodes int) time.Duration {
	return max(HeartbeatInterval, (time.Duration(nodes) * time.Second / beatsPerSecond).Round(time.Second))
}

// pace returns the heartbeat interval and the lease duration for that many nodes.
func pace(nodes int) (interval, ttl time.Duration) {
	interval = Interval(nodes)
	return interval, max(leaseTTL, 4*interval)
}

func (t *term) nodes() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.leases)
}

func (t *term) heartbeat(nodeID string, h api.Heartbeat) api.HeartbeatReply {
	view := t.store.At()
	node, err := view.Node(nodeID)
	if err != nil {
		return api.HeartbeatReply{}
	}
	reply := api.HeartbeatReply{Registered: node.Digest == h.Digest}
	reply.HeartbeatInterval, reply.LeaseTTL = pace(t.nodes())
	for _, fence := range h.Fences {
		a, err := view.Attempt(fence)
		if err != nil || a.NodeID != nodeID || a.State.Terminal() && !view.MaySave(fence) {
			reply.Stale = append(reply.Stale, fence)
		}
	}
	attempts := view.AttemptsOnNode(nodeID)
	now := t.config.Clock()

	t.mu.Lock()
	defer t.mu.Unlock()
	l := t.leases[nodeID]
	if l == nil {
		l = &lease{}
		t.leases[nodeID] = l
	}
	if t.needDisk && h.Load.DiskFreeBytes > l.load.DiskFreeBytes {
		poke(t.placePoke)
	}
	l.load, l.waits = h.Load, h.Waits
	t.heard(l, now)
	// Never shorten what an earlier response granted.
	if expires := now.Add(reply.LeaseTTL); !l.seen || expires.After(l.expires) {
		l.expires = expires
	}
	l.seen, l.lastSeen = true, now
	if l.count(attempts, h.Fences, now) {
		poke(t.leasePoke)
	}
	return reply
}

// count records which live attempts a heartbeat did not name. It reports whether an attempt
// must be given up.
func (l *lease) count(attempts []api.Attempt, named []uint64, now time.Time) bool {
	var missed map[uint64]int // usually stays nil
	found := false
	for _, a := range attempts {
		if slices.Contains(named, a.Fence) {
			continue
		}
		if missed == nil {
			missed = map[uint64]int{}
		}
		missed[a.Fence] = l.missed[a.Fence] + 1
		if missed[a.Fence] < missedBeats {
			continue
		}
		reason := "its node no longer runs it"
		if a.StartedAt == nil {
			if now.Sub(a.PlacedAt) < neverStarted {
				continue
			}
			reason = "its node never started it"
		}
		if l.vanished == nil {
			l.vanished = map[uint64]string{}
		}
		l.vanished[a.Fence] = reason
		found = true
	}
	l.missed = missed
	return found
}

// leaseChanges is what the lease loop proposes to the state machine.
type leaseChanges struct {
	unknown, back []uint64
	lost          []state.Loss
	// next is when the next lease or disconnect grace ends; zero for never.
	next earliest
}

func (v *leaseChanges) empty() bool { return len(v.unknown)+len(v.back)+len(v.lost) == 0 }

func (t *term) leaseLoop(ctx context.Context) {
	for {
		w := t.store.Watch(state.TopicAttempts, state.TopicNodes)
		now := t.config.Clock()
		v := t.checkLeases(now)
		err := t.proposeLeaseChanges(ctx, v, now)
		switch {
		case err != nil && ctx.Err() == nil:
			t.config.Log.Warn("cannot record attempts on disconnected nodes as unknown or lost; retrying", "error", err)
			v.next.add(now.Add(time.Second))
		case !v.empty():
			// A grace of zero ends at once.
			v.next.add(now)
		}
		if !t.sleep(ctx, w, t.leasePoke, v.next.Time, 50*time.Millisecond) {
			return
		}
	}
}

// checkLeases checks all leases. It returns the same decisions again until they show in the
// state.
func (t *term) checkLeases(now time.Time) leaseChanges {
	view := t.store.At()
	var v leaseChanges
	var back []string
	silent := map[string]time.Time{} // node -> promised end of its lease
	t.mu.Lock()
	for id, l := range t.leases {
		switch {
		case now.Before(l.ends()):
			v.next.add(l.ends())
			if l.back {
				back = append(back, id)
			}
		default:
			if !l.silent {
				l.silent = true
				t.config.Observer.LeaseExpired()
				t.config.Log.Warn("node disconnected", "node", id, "last_seen", l.lastSeen, "lost_by_gossip", l.unanswered)
				poke(t.placePoke)
			}
			silent[id] = l.expires
		}
		for fence, reason := range l.vanished {
			if a, err := view.Attempt(fence); err != nil || a.State.Terminal() {
				delete(l.vanished, fence)
			} else {
				v.lost = append(v.lost, state.Loss{Fence: fence, Reason: reason, RetryAt: t.retryLost(view, a, now)})
			}
		}
	}
	t.mu.Unlock()
	for id, since := range silent {
		t.checkSilentNode(view, id, since, now, &v)
	}
	for _, id := range back {
		recovered := true
		for _, a := range view.AttemptsOnNode(id) {
			if a.State == api.AttemptUnknown {
				v.back = append(v.back, a.Fence)
				recovered = false
			}
		}
		if recovered {
			t.mu.Lock()
			t.leases[id].back = false
			t.mu.Unlock()
		}
	}
	return v
}

// checkSilentNode marks attempts as lost whose disconnect grace has ended. The grace starts at the
// promised end of the lease, by this leader's monotonic clock. UnknownAt would be the wall clock of an
// earlier leader. With a new leader the grace starts again. That is safe: the agent stops the
// attempt earlier anyway.
func (t *term) checkSilentNode(view state.View, node string, since, now time.Time, v *leaseChanges) {
	for _, a := range view.AttemptsOnNode(node) {
		if a.State != api.AttemptUnknown {
			v.unknown = append(v.unknown, a.Fence)
			continue
		}
		stage, err := view.Stage(a.JobID, a.Stage)
		if err != nil {
			continue
		}
		grace := stage.DisconnectGrace()
		until := since.Add(grace)
		if now.Before(until) {
			v.next.add(until)
			continue
		}
		reason := "its node is disconnected"
		if grace > 0 {
			reason += " for more than " + grace.String()
		}
		v.lost = append(v.lost, state.Loss{Fence: a.Fence, Reason: reason, RetryAt: t.retryLost(view, a, now)})
	}
}

func (t *term) retryLost(view state.View, a api.Attempt, now time.Time) time.Time {
	return now.UTC().Add(t.interruptedDelay(view.Interruptions(a.JobID, a.Stage)))
}

// perEntry limits the fences in one Raft entry, far below its maximum size.
const perEntry = 1000

func (t *term) proposeLeaseChanges(ctx context.Context, v leaseChanges, now time.Time) error {
	var errs []error
	at := now.UTC()
	propose := func(c state.Command) bool {
		_, err := t.config.Raft.Apply(ctx, c)
		if err != nil {
			errs = append(errs, err)
		}
		return err == nil
	}
	for fences := range slices.Chunk(v.back, perEntry) {
		propose(state.Reconnected{Fences: fences, At: at})
	}
	for fences := range slices.Chunk(v.unknown, perEntry) {
		propose(state.MarkUnknown{Fences: fences, At: at})
	}
	for losses := range slices.Chunk(v.lost, perEntry) {
		if propose(state.MarkLost{Losses: losses, At: at}) {
			t.observeLost(losses)
		}
	}
	return errors.Join(errs...)
}

func (t *term) observeLost(losses []state.Loss) {
	for _, l := range losses {
		if a, err := t.store.Attempt(l.Fence); err == nil && a.State == api.AttemptLost {
			t.config.Observer.Lost(t.kindOf(a.JobID, a.Stage))
		}
	}
}

func (t *term) fillNode(n *api.Node) {
	now := t.config.Clock()
	t.mu.Lock()
	defer t.mu.Unlock()
	l := t.leases[n.ID]
	if l == nil {
		return
	}
	if l.seen {
		seen := l.lastSeen.UTC()
		n.LastSeen = &seen
		if load := l.load; l.alive(now) {
			n.Load = &load
		}
	}
	switch {
	case l.alive(now):
		n.Status = api.NodeAlive
	case !now.Before(l.ends()):
		n.Status = api.NodeDisconnected
	}
}

func (t *term) fillStage(s *api.Stage) {
	a, err := t.store.Attempt(s.Fence)
	if err != nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	l := t.leases[a.NodeID]
	if l != nil {
		if i := slices.IndexFunc(l.waits, func(w api.AttemptWait) bool { return w.Fence == a.Fence }); i >= 0 {
			s.WaitReason = l.waits[i].Reason
		}
	}
	if a.State != api.AttemptUnknown || l == nil || l.alive(t.config.Clock()) {
		return
	}
	since, moves := a.UnknownAt, l.expires.Add(s.DisconnectGrace()).UTC()
	if l.seen { // otherwise an earlier leader heard it last
		seen := l.lastSeen.UTC()
		since = &seen
	}
	s.SilentSince, s.MovesAt = since, &moves
}
