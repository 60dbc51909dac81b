package controlplane

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/internal/wait"
)

// hello describes this server to others while it has no cluster.
func (s *Server) hello() api.ServerHello {
	h := api.ServerHello{Server: s.self(), Expect: s.config.Expect}
	if s.opened.Load() {
		h.HasState, h.Applied = true, s.raft.Applied()
	}
	return h
}

// findCluster waits until this server can bootstrap a cluster or join one. It sets s.voters if the
// server bootstraps.
func (s *Server) findCluster(ctx context.Context) error {
	set, err := s.bootstrap.await(ctx, s.config.Join, s.peers, s.waiting)
	if err != nil || set == nil {
		return err
	}
	for _, v := range set {
		s.voters = append(s.voters, rowOf(v))
	}
	s.config.Log.Info("bootstrapping a cluster", "servers", len(s.voters))
	return nil
}

// joinCluster announces this server to the cluster. A new server waits until it is accepted. A
// member does not wait, because its cluster may need it for a quorum.
func (s *Server) joinCluster(ctx context.Context, isMember bool) error {
	if !isMember {
		s.waiting("waiting to join the cluster")
		if err := s.announce(ctx, false); err != nil {
			return fmt.Errorf("controlplane: join the cluster: %w", err)
		}
		s.config.Log.Info("this server has joined", "name", s.config.Name, "server", s.id)
		if s.config.Replica {
			return s.catchUp(ctx)
		}
		return nil
	}
	s.background(func(life context.Context) {
		if err := s.announce(life, true); err != nil && life.Err() == nil {
			s.config.Fatal(err)
		}
	})
	return nil
}

// announce tells the leader this server's addresses, which may change at every start. It retries
// until the leader has accepted them.
func (s *Server) announce(ctx context.Context, hadState bool) error {
	for n := 0; ; n++ {
		err := s.announceOnce(ctx, hadState)
		if err == nil || statusOf(err) == http.StatusConflict {
			return err
		}
		if n == 10 {
			s.config.Log.Warn("cannot join the cluster yet; retrying", "error", err)
		}
		if err := wait.Sleep(ctx, 300*time.Millisecond); err != nil {
			return err
		}
	}
}

func (s *Server) announceOnce(ctx context.Context, hadState bool) error {
	request := api.JoinRequest{Server: s.self(), HasState: hadState}
	if s.raft.IsLeader() {
		return s.cluster.Join(ctx, request)
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	var addresses []string
	if leader, ok := s.raft.LeaderHTTP(); ok {
		addresses = append(addresses, leader)
	}
	addresses = slices.Concat(addresses, s.otherServers(), s.config.Join)
	err := errors.New("controlplane: no other server is known: set --join")
	for _, address := range addresses {
		if s.peers.base(address) == s.url {
			continue
		}
		err = s.peers.call(ctx, http.MethodPost, address, "/peer/v1/join", request, nil)
		if err == nil || statusOf(err) == http.StatusConflict {
			break
		}
	}
	return err
}

// otherServers returns the URLs of the other servers that may lead.
func (s *Server) otherServers() (urls []string) {
	for _, other := range s.raft.Store().Servers() {
		if other.ID != s.id && !other.Replica && other.HTTPAddress != "" {
			urls = append(urls, other.HTTPAddress)
		}
	}
	return urls
}

// Leave removes this server from the cluster and then calls OnLeft.
func (c *cluster) Leave(ctx context.Context) error {
	if err := c.s.Leave(ctx); err != nil {
		return err
	}
	if f := c.s.config.OnLeft; f != nil {
		f()
	}
	return nil
}

// Leave removes this server from the cluster. Close then renames its Raft log and credentials, so
// that it can join again as a new server.
func (s *Server) Leave(ctx context.Context) error {
	if s.left.Load() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	voters, isMember := 0, false
	for _, m := range s.raft.Members() {
		isMember = isMember || m.ID == s.id
		if m.Voter && m.ID != s.id {
			voters++
		}
	}
	if isMember && voters == 0 {
		return conflict("stop it instead", "this server is the only voter, so it cannot leave the cluster")
	}
	request := map[string]string{"id": s.id}
	var err error
	for {
		if s.raft.IsLeader() {
			err = s.raft.TransferLeadership(ctx, "")
		} else {
			// Ask the other servers directly: this one may not know who leads.
			for _, address := range s.otherServers() {
				if err = s.peers.call(ctx, http.MethodPost, address, "/peer/v1/depart", request, nil); err == nil {
					s.left.Store(true)
					s.config.Log.Info("this server has left the cluster")
					return nil
				}
			}
		}
		if wait.Sleep(ctx, 300*time.Millisecond) != nil {
			return fmt.Errorf("controlplane: leave the cluster: %w", errors.Join(err, ctx.Err()))
		}
	}
}

// renameClusterFiles renames the files that belong to the cluster that this server left.
func (s *Server) renameClusterFiles() error {
	var errs []error
	for _, name := range []string{"raft", "server.id", "bootstrap.json", "peer.secret", "server.pem", storesFile} {
		from := filepath.Join(s.config.Dir, name)
		if err := os.Rename(from, from+".left-"+s.id); err != nil && !errors.Is(err, os.ErrNotExist) {
			errs = append(errs, fmt.Errorf("controlplane: %w", err))
		}
	}
	return errors.Join(errs...)
}
