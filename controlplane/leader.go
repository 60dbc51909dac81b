package controlplane

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// lead runs the leader's work whenever this server is the leader. With Bootstrap, it waits until
// the mesh is ready.
func (s *Server) lead(ctx context.Context) error {
	life, cancel := context.WithCancel(context.Background())
	ready := make(chan error, 1)
	var leading sync.WaitGroup
	leading.Go(func() { s.audit.Run(life) })
	leading.Go(func() {
		s.raft.WhileLeading(life, func(term context.Context) {
			s.prepared.Store(false)
			err := s.prepareMesh(term)
			s.prepared.Store(err == nil)
			if errors.Is(err, errObjectsUnavailable) {
				s.config.Log.Warn("cannot store the base models yet; retrying", "error", err)
				err = nil
			}
			select {
			case ready <- err:
			default:
			}
			if err != nil {
				s.config.Log.Error("cannot prepare the mesh", "error", err)
			}
			leading.Go(func() { s.sweep(term) })
			leading.Go(func() { s.cluster.leaderLoop(term) })
			leading.Go(func() { s.audit.Archive(term) })
			if !s.config.NoBackups {
				leading.Go(func() { s.backups.Run(term) })
			}
			if err := s.dispatch.Run(term); err != nil && term.Err() == nil {
				s.config.Log.Error("dispatch ended", "error", err)
			}
		})
	})
	s.onClose(func() error { cancel(); leading.Wait(); return nil })
	if !s.config.Bootstrap || len(s.raft.Members()) > 1 {
		return nil
	}
	select {
	case err := <-ready:
		return err
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(60 * time.Second):
		return errors.New("controlplane: this server did not become the leader within a minute: its address may have changed, start it with the same --raft-addr (or --http-addr) as before")
	}
}

// prepareMesh stores what jobs need: the addresses of the initial servers, their tokens, the
// keyring and the base models.
func (s *Server) prepareMesh(ctx context.Context) error {
	for _, v := range s.voters {
		if _, err := s.raft.Store().Server(v.ID); err == nil {
			continue
		}
		if _, err := s.raft.Apply(ctx, state.UpsertServer{Server: v}); err != nil {
			return err
		}
	}
	if err := s.cluster.raiseVersion(ctx); err != nil {
		return err
	}
	if err := s.ensureTokens(ctx); err != nil {
		return err
	}
	if err := s.recordKeyring(ctx); err != nil {
		return err
	}
	if err := s.recordStores(ctx); err != nil {
		return err
	}
	return s.storeBaseModels(ctx)
}

// leaderLoop runs while this server leads. It probes the other servers, promotes nonvoters that
// have caught up, removes read replicas that are gone, raises the protocol version once all servers
// support it, and continues a replacement of the gossip key.
func (c *cluster) leaderLoop(term context.Context) {
	tick := time.NewTicker(probeInterval)
	defer tick.Stop()
	var keys keyRotation
	for {
		c.probeServers(term)
		c.promote(term)
		c.forgetReplicas(term)
		if err := c.raiseVersion(term); err != nil && term.Err() == nil {
			c.s.config.Log.Debug("cannot raise the protocol version", "error", err)
		}
		c.removeFormerServers(term)
		if err := keys.next(term, c.s, time.Now()); err != nil && term.Err() == nil {
			c.s.config.Log.Warn("cannot continue the replacement of the gossip key; retrying", "error", err)
		}
		if !c.s.prepared.Load() && term.Err() == nil {
			if err := c.s.prepareMesh(term); err == nil {
				c.s.prepared.Store(true)
			}
		}
		select {
		case <-term.Done():
			return
		case <-tick.C:
		}
	}
}

// probe returns the latest probe of a server.
func (c *cluster) probe(id string) probe {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.probes[id]
}

func (c *cluster) probeServers(term context.Context) {
	committed := c.s.raft.Committed()
	var probing sync.WaitGroup
	members := c.s.raft.Members()
	probes := make(map[string]probe, len(members))
	var mu sync.Mutex
	for _, m := range members {
		known, err := c.s.raft.Store().Server(m.ID)
		if m.ID == c.s.id || err != nil || known.HTTPAddress == "" {
			continue
		}
		probing.Go(func() {
			applied, reachable := c.s.peers.probe(term, c.s.self(), known.HTTPAddress, m.ID)
			now := probe{reachable: reachable, applied: applied, at: time.Now()}
			before := c.probe(m.ID)
			if !now.reachable && !before.at.IsZero() {
				now.at = before.at
			}
			if now.reachable && now.applied+maxLag >= committed {
				now.upToDate = before.upToDate + 1
			}
			mu.Lock()
			defer mu.Unlock()
			probes[m.ID] = now
		})
	}
	probing.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.probes = probes
}

func (c *cluster) promote(term context.Context) {
	for _, m := range c.s.raft.Members() {
		if m.Voter || c.probe(m.ID).upToDate < probesToVote {
			continue
		}
		c.change.Lock()
		known, err := c.s.raft.Store().Server(m.ID)
		if err == nil && !known.Replica {
			err = c.s.raft.AddVoter(term, known)
		}
		c.change.Unlock()
		if err != nil {
			c.s.config.Log.Warn("cannot make a server a voter", "server", m.ID, "error", err)
		} else if !known.Replica {
			c.s.config.Log.Info("a server has caught up and is now a voter", "server", m.ID, "name", known.Name)
		}
	}
}

// forgetReplicas removes read replicas that have been silent for long. An autoscaler that stops one
// never starts it again, and each start has a new name.
func (c *cluster) forgetReplicas(term context.Context) {
	for _, m := range c.s.raft.Members() {
		known, err := c.s.raft.Store().Server(m.ID)
		last := c.probe(m.ID)
		if err != nil || !known.Replica || last.reachable || last.at.IsZero() || time.Since(last.at) < c.s.config.ForgetReplicas {
			continue
		}
		c.s.config.Log.Info("a read replica has been silent for too long", "name", known.Name, "since", last.at)
		if err := c.Depart(term, m.ID); err != nil && term.Err() == nil {
			c.s.config.Log.Warn("cannot remove a read replica; retrying", "name", known.Name, "error", err)
		}
	}
}

// raiseVersion raises the cluster's protocol version to the highest one that all members support.
func (c *cluster) raiseVersion(ctx context.Context) error {
	lowest := api.ProtocolVersion
	for _, m := range c.s.raft.Members() {
		if m.ID == c.s.id {
			continue
		}
		known, err := c.s.raft.Store().Server(m.ID)
		if err != nil {
			return err // its version is not known yet
		}
		lowest = min(lowest, known.Protocol)
	}
	if lowest <= c.s.raft.Store().MinVersion() {
		return nil
	}
	_, err := c.s.raft.Apply(ctx, state.SetMinVersion{Version: lowest})
	return err
}

// removeFormerServers deletes the records of servers that are no longer members. A leader that
// leaves cannot delete its own.
func (c *cluster) removeFormerServers(term context.Context) {
	c.change.Lock()
	defer c.change.Unlock()
	members := map[string]bool{}
	for _, m := range c.s.raft.Members() {
		members[m.ID] = true
	}
	for _, row := range c.s.raft.Store().Servers() {
		if !members[row.ID] && len(members) > 0 {
			if _, err := c.s.raft.Apply(term, state.RemoveServer{ID: row.ID}); err != nil {
				return
			}
		}
	}
}
