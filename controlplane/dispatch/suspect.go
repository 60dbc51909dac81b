package dispatch

import "time"

// answerTime is how long a node that gossip has lost may take to show that it is alive. It leaves a
// second to record the outcome, and is enough for three lost packets in a row.
const answerTime = 4 * time.Second

// Suspect tells the leader that gossip has lost a node. Any member can cause that, so it only makes
// the leader ask the node: it ends the node's waiting poll for assignments. Every agent then polls
// again at once. Without a poll or a heartbeat in time, the node loses its lease; see
// docs/decisions/0027-gossip-is-a-hint.md. Suspect does not block.
func (d *Dispatcher) Suspect(nodeID string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.term == nil || !d.term.ask(nodeID) {
		return
	}
	if asked := d.polls[nodeID]; asked != nil {
		close(asked)
		delete(d.polls, nodeID)
	}
}

// Polling records that a node has sent a poll for assignments. The poll must end when the channel
// is closed, even if nothing has changed.
func (d *Dispatcher) Polling(nodeID string) <-chan struct{} {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.term != nil {
		d.term.polled(nodeID)
	}
	if d.polls[nodeID] == nil {
		d.polls[nodeID] = make(chan struct{})
	}
	return d.polls[nodeID]
}

// ask starts the time in which a node must respond, and reports whether it did.
func (t *term) ask(nodeID string) bool {
	now := t.config.Clock()
	t.mu.Lock()
	defer t.mu.Unlock()
	l := t.leases[nodeID]
	// A node that this leader has not seen yet may still be looking for it. The limit keeps a hostile
	// member from causing more requests than the heartbeats do.
	if l == nil || !l.alive(now) || now.Sub(l.asked) < Interval(len(t.leases)) {
		return false
	}
	l.asked, l.unanswered = now, true
	poke(t.leasePoke)
	return true
}

// polled takes a poll as a node's response. It does not extend the lease: only heartbeats do.
func (t *term) polled(nodeID string) {
	now := t.config.Clock()
	t.mu.Lock()
	defer t.mu.Unlock()
	if l := t.leases[nodeID]; l != nil && l.unanswered && now.Before(l.expires) {
		t.heard(l, now)
	}
}

// heard records a sign of life. The caller holds t.mu.
func (t *term) heard(l *lease, now time.Time) {
	if !l.alive(now) {
		l.back = true
		poke(t.placePoke)
		poke(t.leasePoke)
	}
	l.silent, l.unanswered = false, false
}
