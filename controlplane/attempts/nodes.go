package attempts

import (
	"context"
	"fmt"
	"net/netip"
	"regexp"
	"slices"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

var nodeID = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,127}$`)

// maxName limits the length of a node's name in bytes.
const maxName = 255

// Register records what a node says about itself. from is the address that it connects from. The reply
// does not list the servers.
func (s *Agents) Register(ctx context.Context, caller, id string, r api.Registration, from netip.Addr) (api.RegistrationReply, error) {
	reply := api.RegistrationReply{HeartbeatInterval: s.c.HeartbeatInterval, LeaseTTL: s.c.LeaseTTL, Protocol: api.ProtocolVersion}
	switch err := checkCaller(caller, id); {
	case err != nil:
		return reply, err
	case !nodeID.MatchString(id):
		return reply, problem.Field("id", "is %q: use letters, digits and . _ -, at most 128", id)
	case r.Name == "" || len(r.Name) > maxName:
		return reply, problem.Field("name", "is %d bytes long, want 1 to %d", len(r.Name), maxName)
	case r.Protocol < 1:
		return reply, problem.Field("protocol", "is %d: this server supports 1 to %d", r.Protocol, api.ProtocolVersion)
	case r.Capability.CPU.Cores < 0 || r.Capability.MemoryBytes < 0 || r.Capability.DiskBytes < 0:
		return reply, problem.Field("capability", "contains a negative size")
	}
	if target := r.Capability.MetricsAddr; target != "" && !mayScrape(target, from) {
		s.c.Log.Warn("Prometheus is not told of a node's metrics, because their address is not the one that the node connects from",
			"node", id, "metrics", fmt.Sprintf("%.100s", target), "address", from.String())
		r.Capability.MetricsAddr = ""
	}
	node := api.Node{
		ID: id, Name: r.Name, PublicKey: r.PublicKey, Labels: r.Labels, Capability: r.Capability,
		Digest: r.Digest, Version: r.Version, Protocol: r.Protocol,
	}
	_, err := s.c.Raft.Apply(ctx, state.UpsertNode{Node: node, At: s.c.Clock().UTC()})
	if err == nil {
		reply.Node, err = s.node(id)
	}
	if err == nil && s.c.Gossip != nil && reply.Node.Approval == "" {
		reply.GossipPeers, reply.GossipKeys = s.c.Gossip()
	}
	return reply, err
}

// agentMetricsPort is where agents serve their metrics by default.
const agentMetricsPort = 7704

// mayScrape reports whether a node that connects from an address may send Prometheus to a target. Behind
// a proxy or a NAT, the server cannot see the node's own address. The node may then name a private one,
// but only with the port at which nothing but an agent listens.
func mayScrape(target string, from netip.Addr) bool {
	to, err := netip.ParseAddrPort(target)
	if err != nil || to.Addr().Zone() != "" {
		return false
	}
	return to.Addr().Unmap() == from.Unmap() || to.Addr().IsPrivate() && to.Port() == agentMetricsPort
}

func (s *Agents) node(id string) (api.Node, error) {
	n, err := s.c.State.Node(id)
	if err == nil {
		s.c.Dispatch.FillNode(&n)
	}
	return n, err
}

// Approved reports whether a node exists and may run attempts. Only such nodes get the gossip keys.
func (s *Agents) Approved(id string) bool {
	n, err := s.c.State.Node(id)
	return err == nil && n.Approval == ""
}

// Drain lets a node take itself out of service, or return to it. With nil, it returns the node unchanged.
func (s *Agents) Drain(ctx context.Context, caller, id string, drain *bool) (api.Node, error) {
	err := checkCaller(caller, id)
	if err == nil && drain != nil {
		_, err = s.c.Raft.Apply(ctx, state.SetDrain{NodeID: id, Drain: *drain, Own: true})
	}
	if err != nil {
		return api.Node{}, err
	}
	return s.node(id)
}

// Heartbeat renews a node's lease, and tells it which of its attempts are stale.
func (s *Agents) Heartbeat(ctx context.Context, caller, id string, h api.Heartbeat) (api.HeartbeatReply, error) {
	if err := checkCaller(caller, id); err != nil {
		return api.HeartbeatReply{}, err
	}
	reply, err := s.c.Dispatch.Heartbeat(id, h)
	if err != nil {
		return reply, err
	}
	if s.lacksKeys(id, h.GossipKeys) {
		reply.Registered = false // the agent registers again and gets the keys
	}
	if len(reply.Stale) > 0 {
		// The agent will stop these attempts and discard their work. A server that was
		// partitioned or frozen may still believe that it leads, without knowing what the
		// new leader has placed: confirm the leadership first.
		if err := s.c.Raft.ConsistentRead(ctx); err != nil {
			return api.HeartbeatReply{}, err
		}
		reply.Stale = slices.DeleteFunc(reply.Stale, func(fence uint64) bool {
			a, err := s.c.State.Attempt(fence)
			return err == nil && !a.State.Terminal() && a.NodeID == id
		})
	}
	return reply, nil
}

// lacksKeys reports whether a node must get the gossip keys: they have changed, or the node was
// approved since its last heartbeat. digest describes the keys that it has; it is empty if the node
// has none.
func (s *Agents) lacksKeys(id, digest string) bool {
	node, err := s.c.State.Node(id)
	if err != nil || s.c.Gossip == nil {
		return false
	}
	if node.Approval != "" {
		s.unapproved.Store(id, true)
		return false
	}
	if _, was := s.unapproved.LoadAndDelete(id); was {
		return true
	}
	if digest == "" {
		return false // it takes no part in gossip
	}
	_, keys := s.c.Gossip()
	return api.GossipKeysDigest(keys) != digest
}
