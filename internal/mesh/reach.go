package mesh

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/tunemesh/tunemesh/internal/wait"
)

// OnLost sets a function that is called when another member has left or is considered dead. The
// function must not block or call the Mesh.
//
// Only members that have responded to a ping of this one count. A member behind NAT joins, but nobody
// can reach it: gossip loses it again and again, and that says nothing about its health.
func (m *Mesh) OnLost(f func(name string)) {
	m.state.mu.Lock()
	defer m.state.mu.Unlock()
	m.state.onLost = f
}

// maxPings limits the pings per second.
const maxPings = 256

// keepReaching pings members until they have responded once. memberlist's own probes are too infrequent for
// this: one member per second.
func (m *Mesh) keepReaching(ctx context.Context) {
	for wait.Sleep(ctx, time.Second) == nil {
		var pinging sync.WaitGroup
		for name, address := range m.state.unreached() {
			pinging.Go(func() {
				to, _ := netip.ParseAddrPort(address) // an invalid one does not respond
				if _, err := m.list.Ping(name, net.UDPAddrFromAddrPort(to)); err == nil {
					m.state.reached(name, address)
				}
			})
		}
		pinging.Wait()
	}
}

// unreached returns the addresses of some members to ping, by name. It returns none unless OnLost was called.
func (i *inventory) unreached() map[string]string {
	i.mu.Lock()
	defer i.mu.Unlock()
	out := map[string]string{}
	for name, n := range i.alive { // in random order
		if i.onLost == nil || len(out) == maxPings {
			break
		}
		if !n.reached && name != i.self {
			out[name] = n.address
		}
	}
	return out
}

func (i *inventory) reached(name, address string) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if n := i.alive[name]; n.address == address {
		n.reached = true
		i.alive[name] = n
	}
}
