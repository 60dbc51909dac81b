package service

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"sync"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/internal/mesh"
)

// gossip joins the mesh's gossip after the agent has registered. The agent also works without
// gossip, but then its failure is noticed only when its lease expires.
type gossip struct {
	bind string // host:port
	log  *slog.Logger

	mu     sync.Mutex
	member *mesh.Mesh
	keys   [][]byte // the keys of member
	// reported is the digest of the capability that member reports.
	reported string
	closed   bool
}

func (g *gossip) join(r api.RegistrationReply) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed || len(r.GossipPeers) == 0 || len(r.GossipKeys) == 0 {
		return
	}
	document, _ := json.Marshal(r.Node.Capability) // strings and numbers cannot fail
	if g.member == nil {
		m, err := g.open(r, document)
		if err != nil {
			g.log.Warn("cannot join gossip: the node works, but its failure would be noticed only when its lease expires", "error", err)
			return
		}
		g.member, g.reported = m, r.Node.Digest
	}
	if r.Node.Digest != g.reported {
		if err := g.member.SetDocument(document); err != nil {
			g.log.Warn("cannot report the capability through gossip", "error", err)
		}
		g.reported = r.Node.Digest
	}
	if err := g.member.SetKeys(r.GossipKeys); err != nil {
		g.log.Warn("cannot change the gossip keys", "error", err)
		return
	}
	g.keys = r.GossipKeys
}

// digest returns the digest of the current gossip keys, or "" without gossip.
func (g *gossip) digest() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.member == nil || len(g.keys) == 0 {
		return ""
	}
	return api.GossipKeysDigest(g.keys)
}

func (g *gossip) open(r api.RegistrationReply, document []byte) (*mesh.Mesh, error) {
	host, port, err := net.SplitHostPort(g.bind)
	if err != nil {
		return nil, fmt.Errorf("gossip address: %w", err)
	}
	number, err := strconv.Atoi(port)
	if err != nil {
		return nil, fmt.Errorf("gossip address %q: the port is not a number", g.bind)
	}
	return mesh.Open(mesh.Config{
		Name: r.Node.ID, BindAddr: host, BindPort: number, Key: r.GossipKeys[0], Join: r.GossipPeers,
		Role: mesh.RoleAgent, Document: document, Logger: g.log,
	})
}

// seen returns the number of gossip members by role, or nil before the agent has joined.
func (g *gossip) seen() map[string]int {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.member == nil {
		return nil
	}
	out := map[string]int{"server": 0, "agent": 0}
	for _, m := range g.member.Members() {
		if m.Role&mesh.RoleServer != 0 {
			out["server"]++
		} else {
			out["agent"]++
		}
	}
	return out
}

// Close leaves gossip.
func (g *gossip) Close() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.closed = true
	if g.member == nil {
		return nil
	}
	return g.member.Close()
}
