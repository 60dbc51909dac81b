package controlplane

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/consensus"
	"github.com/tunemesh/tunemesh/controlplane/rest"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// cluster implements the endpoints under /api/v1/cluster. While this server leads, it also watches the
// other servers.
type cluster struct {
	s *Server
	// change serializes membership changes.
	change sync.Mutex

	mu     sync.Mutex
	probes map[string]probe // the latest result of each server, by id
}

var _ rest.Cluster = (*cluster)(nil)

// probe is what another server last said about its state.
type probe struct {
	reachable bool
	applied   uint64
	// at is when the server last responded, or when this leader first failed to reach it.
	at time.Time
	// upToDate counts the probes in a row in which the server had caught up.
	upToDate int
}

const (
	// probeInterval is how often the leader probes the other servers.
	probeInterval = time.Second
	probeTimeout  = 2 * time.Second
	// maxLag is how many entries a server may lack and still count as caught up.
	maxLag = 200
	// probesToVote is how many probes in a row must find a nonvoter caught up before it becomes a
	// voter.
	probesToVote = 2
)

// self describes this server to others.
func (s *Server) self() api.Server {
	return api.Server{ID: s.id, Name: s.config.Name, RaftAddress: s.raftAddress, URL: s.url, GossipAddress: s.gossipAddress,
		Version: s.config.Version.Version, Protocol: api.ProtocolVersion, Replica: s.config.Replica}
}

// rowOf converts a server to its record in the state.
func rowOf(s api.Server) state.Server {
	return state.Server{ID: s.ID, Name: s.Name, RaftAddress: s.RaftAddress, HTTPAddress: s.URL, GossipAddress: s.GossipAddress,
		Version: s.Version, Protocol: s.Protocol, Replica: s.Replica}
}

// member describes a member of Raft, with what the state knows about it, which may be nothing.
func member(store *state.Store, m consensus.Member) api.Server {
	known, _ := store.Server(m.ID)
	return api.Server{ID: m.ID, Name: known.Name, RaftAddress: m.Address, URL: known.HTTPAddress, GossipAddress: known.GossipAddress,
		Version: known.Version, Protocol: known.Protocol, Replica: known.Replica}
}

// runs reports whether a member responds.
func (c *cluster) runs(ctx context.Context, s api.Server) bool {
	_, ok := c.s.peers.probe(ctx, c.s.self(), s.URL, s.ID)
	return ok
}

// Hello implements rest.Cluster.
func (c *cluster) Hello(api.ServerHello) api.HelloReply {
	return api.HelloReply{ServerHello: api.ServerHello{Server: c.s.self(), HasState: true, Applied: c.s.raft.Applied()}}
}

// Agree implements rest.Cluster. It always refuses, because this server already has a cluster.
func (c *cluster) Agree(api.BootstrapRequest) error {
	return conflict("", "this server already belongs to a cluster: it has a Raft log")
}

// IsPeer reports whether a caller knows the secret that servers share.
func (c *cluster) IsPeer(secret string) bool { return c.s.isPeer(secret) }

// Pin returns the hash of the CA's public key that tokens contain, or nil without TLS.
func (c *cluster) Pin() []byte { return c.s.creds.pin() }

// find returns the member with this id, or with this name if only one has it.
func (c *cluster) find(who string) (api.Server, error) {
	var named []api.Server
	for _, m := range c.s.raft.Members() {
		known := member(c.s.raft.Store(), m)
		if m.ID == who {
			return known, nil
		}
		if known.Name == who && who != "" {
			named = append(named, known)
		}
	}
	switch len(named) {
	case 1:
		return named[0], nil
	case 0:
		missing := refusal(http.StatusNotFound, api.ProblemNotFound, "there is no server %q", who)
		return api.Server{}, withHint(missing, "list the servers with: tunemesh cluster peers")
	}
	return api.Server{}, conflict("use its id instead", "%d servers are called %q", len(named), who)
}

// Peers lists the members as the leader sees them.
func (c *cluster) Peers(context.Context) []api.Peer {
	c.mu.Lock()
	defer c.mu.Unlock()
	leader, mine := c.s.raft.LeaderID(), c.s.raft.Applied()
	var out []api.Peer
	for _, m := range c.s.raft.Members() {
		p := api.Peer{Server: member(c.s.raft.Store(), m), Suffrage: api.Nonvoter, Leader: m.ID == leader}
		if m.Voter {
			p.Suffrage = api.Voter
		}
		last := c.probes[m.ID]
		p.Reachable, p.Applied = last.reachable, last.applied
		if m.ID == c.s.id {
			p.Reachable, p.Applied = true, mine
		}
		if p.Reachable && p.Applied < mine {
			p.Lag = mine - p.Applied
		}
		out = append(out, p)
	}
	return out
}

// Join adds a server as a nonvoter, or updates the addresses of a member. A new server replaces a
// member of the same name that is gone, so a server that lost its disk can come back.
func (c *cluster) Join(ctx context.Context, r api.JoinRequest) error {
	if r.ID == "" || r.Name == "" || r.RaftAddress == "" || r.URL == "" {
		return invalid("", "id, name, raft_address and url are required")
	}
	c.change.Lock()
	defer c.change.Unlock()
	row := rowOf(r.Server)
	members := c.s.raft.Members()
	for _, m := range members {
		if m.ID == r.ID && m.Address == r.RaftAddress {
			_, err := c.s.raft.Apply(ctx, state.UpsertServer{Server: row})
			return err
		}
		if m.ID == r.ID {
			c.s.config.Log.Info("a server has a new address", "name", r.Name, "from", m.Address, "to", r.RaftAddress)
			return c.s.raft.AddNonvoter(ctx, row) // this keeps a voter a voter
		}
	}
	if r.HasState {
		return conflict("to let it join as a new server, delete the folder raft and the file server.id in its data folder",
			"server %s (%s) was removed from this cluster", r.Name, r.ID)
	}
	for _, m := range members {
		old, err := c.s.raft.Store().Server(m.ID)
		if err != nil || old.Name != r.Name && m.Address != r.RaftAddress {
			continue
		}
		if c.runs(ctx, member(c.s.raft.Store(), m)) {
			return conflict("start the new server with another --name", "another server called %s is running at %s", old.Name, old.HTTPAddress)
		}
		c.s.config.Log.Info("a new server replaces one that is gone", "name", r.Name, "old", old.ID, "new", r.ID)
		if err := c.s.raft.RemoveServer(ctx, old.ID); err != nil {
			return err
		}
	}
	c.s.config.Log.Info("adding a server", "name", r.Name, "server", r.ID, "raft", r.RaftAddress)
	return c.s.raft.AddNonvoter(ctx, row)
}

// Admit returns the cluster's credentials to a new server that has a join token.
func (c *cluster) Admit(ctx context.Context, token api.Token, r api.AdmitRequest) (api.AdmitReply, error) {
	ring, err := c.s.keyring()
	if err != nil {
		return api.AdmitReply{}, err
	}
	out := api.AdmitReply{Secret: ring.Peer, GossipKey: c.s.gossipKeys()[0]}
	if !c.s.creds.plain {
		if out.Certificate, err = ring.Sign(r.CSR, r.ID, time.Now()); err != nil {
			return out, invalid("", "%v", err)
		}
		out.CA = ring.CACert
	}
	use := state.UseToken{ID: token.ID, By: r.ID, At: time.Now().UTC()}
	if err := c.s.raft.Store().Check(use); err != nil {
		return api.AdmitReply{}, err // without writing to the log
	}
	if _, err := c.s.raft.Apply(ctx, use); err != nil {
		return api.AdmitReply{}, err
	}
	return out, nil
}

// Depart removes a server at its own request. It does nothing if the server is not a member.
func (c *cluster) Depart(ctx context.Context, id string) error {
	c.change.Lock()
	defer c.change.Unlock()
	for _, m := range c.s.raft.Members() {
		if m.ID == id {
			return c.remove(ctx, id)
		}
	}
	return nil
}

// Remove removes a server. Unless forced, it refuses if the remaining voters would have no quorum.
func (c *cluster) Remove(ctx context.Context, who string, force bool) error {
	c.change.Lock()
	defer c.change.Unlock()
	target, err := c.find(who)
	if err != nil {
		return err
	}
	voters, up, isVoter := 0, 0, false
	var down []string
	for _, m := range c.s.raft.Members() {
		if m.ID == target.ID {
			isVoter = m.Voter
			continue
		}
		if !m.Voter {
			continue
		}
		voters++
		if known := member(c.s.raft.Store(), m); m.ID == c.s.id || c.runs(ctx, known) {
			up++
		} else {
			down = append(down, known.Name)
		}
	}
	if isVoter && voters == 0 {
		return conflict("", "%s is the only voter, so it cannot be removed", target.Name)
	}
	if isVoter && up < voters/2+1 && !force {
		return conflict("start the unreachable servers first, or use --force",
			"only %d of the %d remaining voters can be reached (not: %s): without a quorum the cluster would stop working", up, voters, strings.Join(down, ", "))
	}
	return c.remove(ctx, target.ID)
}

func (c *cluster) remove(ctx context.Context, id string) error {
	if id != c.s.id {
		c.s.config.Log.Info("removing a server", "server", id)
		return c.s.raft.RemoveServer(ctx, id)
	}
	// A leader cannot remove itself cleanly. It hands over, and the caller repeats the request to
	// the next leader.
	if err := c.s.raft.TransferLeadership(ctx, ""); err != nil {
		return err
	}
	return &consensus.NotLeaderError{}
}

// Transfer transfers the leadership to a server, or to the most up-to-date voter if to is empty.
func (c *cluster) Transfer(ctx context.Context, to string) error {
	id := ""
	if to != "" {
		target, err := c.find(to)
		if err != nil {
			return err
		}
		if target.ID == c.s.id {
			return nil
		}
		for _, m := range c.s.raft.Members() {
			if m.ID == target.ID && target.Replica {
				return conflict("choose a voter (see: tunemesh cluster peers)", "%s is a read replica, so it never leads", to)
			}
			if m.ID == target.ID && !m.Voter {
				return conflict("wait until it has caught up (see: tunemesh cluster peers)", "%s is not a voter yet", to)
			}
		}
		id = target.ID
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	if err := c.s.raft.TransferLeadership(ctx, id); err != nil {
		if errors.Is(err, consensus.ErrNotLeader) {
			return err
		}
		return conflict("check that another voter is up: tunemesh cluster peers", "cannot transfer the leadership: %v", err)
	}
	return nil
}
