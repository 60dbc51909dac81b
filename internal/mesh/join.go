package mesh

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

// keepJoined joins the known peers, and joins them again whenever they are not visible or the
// document has changed. A join exchanges the full state.
func (m *Mesh) keepJoined(ctx context.Context) {
	for ctx.Err() == nil {
		m.join(append(m.missing(), m.syncPartner()...))
		select {
		case <-ctx.Done():
		case <-m.changed:
			_ = m.list.UpdateNode(time.Millisecond) // only the wait for the broadcast can fail
			m.join(pick(m.known(), joinKnown, nil))
		// The jitter keeps members from joining all at once when a partition heals.
		case <-time.After(m.config.RejoinInterval + rand.N(m.config.RejoinInterval/4+1)):
		}
	}
}

// join joins peers in parallel, because an address that does not respond takes 2 s.
func (m *Mesh) join(peers []string) {
	var joining sync.WaitGroup
	for _, peer := range peers {
		joining.Go(func() {
			if _, err := m.list.Join([]string{peer}); err != nil {
				m.config.Logger.Debug("cannot join a peer", "peer", peer, "error", err)
			}
		})
	}
	joining.Wait()
}

// These limit how many peers are joined in one round. Each peer that responds tells about all
// members on its side.
const (
	joinKnown = 5
	joinLost  = 3
)

func (m *Mesh) known() []string {
	if m.config.Peers == nil {
		return m.config.Join
	}
	return slices.Concat(m.config.Join, m.config.Peers())
}

// missing returns addresses to join: a random few of the known peers and of the lost members that
// are not visible.
func (m *Mesh) missing() []string {
	var visible []string
	for _, n := range m.state.members() {
		visible = append(visible, n.address)
	}
	known := pick(m.known(), joinKnown, visible)
	return append(known, pick(m.state.lostAddresses(), joinLost, append(visible, known...))...)
}

// pick returns at most limit different addresses at random.
func pick(from []string, limit int, except []string) (out []string) {
	for _, i := range rand.Perm(len(from)) {
		if len(out) < limit && !slices.Contains(except, from[i]) && !slices.Contains(out, from[i]) {
			out = append(out, from[i])
		}
	}
	return out
}

// After a join, members also exchange their full states, because gossip reaches each member only
// with some probability. In 4 of 800 runs in which seven members met at once, a member was missing
// until memberlist's own exchange up to 43 s later.
const (
	// syncAfterJoin is how long after a join this continues.
	syncAfterJoin = 15 * time.Second
	// maxSyncing is roughly how many members do this per round, however large the mesh is.
	maxSyncing = 32
)

// syncPartner returns the address of a random member to exchange the full state with, or none if no
// member was added recently.
func (m *Mesh) syncPartner() []string {
	if time.Since(m.state.lastJoinTime()) > syncAfterJoin {
		return nil
	}
	members := m.state.members()
	delete(members, m.config.Name)
	if len(members) > maxSyncing && rand.N(len(members)) >= maxSyncing {
		return nil
	}
	for _, other := range members { // the first one in random order
		return []string{other.address}
	}
	return nil
}
