package controlplane

import (
	"encoding/json"
	"fmt"
	"net"
	"strconv"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/internal/mesh"
)

// openGossip joins the gossip, so that agents and other servers can find this one. address is where
// others reach the API.
func (s *Server) openGossip(address string) error {
	host, port, err := net.SplitHostPort(s.config.GossipAddr)
	if err != nil {
		return fmt.Errorf("controlplane: gossip address: %w", err)
	}
	number, err := strconv.Atoi(port)
	if err != nil {
		return fmt.Errorf("controlplane: invalid gossip address %q: the port must be a number", s.config.GossipAddr)
	}
	advertise, _, err := net.SplitHostPort(address)
	if err != nil {
		return fmt.Errorf("controlplane: %w", err)
	}
	config := mesh.Config{
		Name: s.id, BindAddr: host, BindPort: number, Key: s.creds.gossip,
		Role: mesh.RoleServer, Peers: s.gossipMembers, Connections: s.accepted,
		Logger: s.log("mesh"),
	}
	if ip := net.ParseIP(advertise); ip != nil && ip.String() != host {
		config.AdvertiseAddr = ip.String()
	}
	if s.gossip, err = mesh.Open(config); err != nil {
		return fmt.Errorf("%w (if another server runs on this machine, choose another --gossip-addr)", err)
	}
	s.gossipAddress = s.gossip.Addr()
	s.onClose(s.gossip.Close)
	s.background(s.followGossipKeys)
	return nil
}

// gossipMembers returns the gossip addresses of the other servers.
func (s *Server) gossipMembers() []string {
	if !s.opened.Load() {
		return nil
	}
	var out []string
	for _, server := range s.raft.Store().Servers() {
		if server.GossipAddress != "" && server.ID != s.id {
			out = append(out, server.GossipAddress)
		}
	}
	return out
}

// Gossip implements rest.Cluster.
func (c *cluster) Gossip() api.Gossip {
	out := api.Gossip{Server: c.s.id, Name: c.s.config.Name, Members: []api.GossipMember{}}
	for _, m := range c.s.gossip.Members() {
		seen := api.GossipMember{ID: m.Name, Role: roleOf(m), Address: m.Addr}
		var reported *api.Capability
		if json.Unmarshal(m.Document, &reported) == nil && reported != nil {
			seen.GPUs = new(len(reported.GPUs))
		}
		if server, err := c.s.raft.Store().Server(m.Name); err == nil {
			seen.Name = server.Name
		} else if node, err := c.s.raft.Store().Node(m.Name); err == nil {
			seen.Name = node.Name
		}
		out.Members = append(out.Members, seen)
	}
	return out
}

// gossipSeen counts the visible members by role.
func (s *Server) gossipSeen() map[string]int {
	out := map[string]int{"server": 0, "agent": 0}
	for _, m := range s.gossip.Members() {
		out[roleOf(m)]++
	}
	return out
}

func roleOf(m mesh.Member) string {
	if m.Role&mesh.RoleServer != 0 {
		return "server"
	}
	return "agent"
}

// gossipPeers returns the gossip addresses and keys that an agent needs to join.
func (s *Server) gossipPeers() ([]string, [][]byte) {
	return append([]string{s.gossip.Addr()}, s.gossipMembers()...), s.gossipKeys()
}
