package controlplane

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/artifacts"
	"github.com/tunemesh/tunemesh/controlplane/audit"
	"github.com/tunemesh/tunemesh/controlplane/backup"
	"github.com/tunemesh/tunemesh/controlplane/consensus"
	"github.com/tunemesh/tunemesh/controlplane/dispatch"
	"github.com/tunemesh/tunemesh/controlplane/events"
	"github.com/tunemesh/tunemesh/controlplane/events/archive"
	"github.com/tunemesh/tunemesh/controlplane/garbage"
	"github.com/tunemesh/tunemesh/controlplane/metrics"
	"github.com/tunemesh/tunemesh/controlplane/rest"
	"github.com/tunemesh/tunemesh/controlplane/state"
	"github.com/tunemesh/tunemesh/controlplane/trust"
	"github.com/tunemesh/tunemesh/controlplane/wording"
	"github.com/tunemesh/tunemesh/internal/connlimit"
	"github.com/tunemesh/tunemesh/internal/mesh"
)

// Server is one server of the control plane.
type Server struct {
	config Config
	id     string
	// These are the addresses that others use.
	url, raftAddress, gossipAddress string

	stores    api.Stores          // where this server keeps files and events
	member    bool                // whether stores are those of a cluster, not of the configuration
	embedded  *artifacts.Embedded // nil if the user has an object store
	objects   *artifacts.Store
	store     objectWatch  // whether the object store answers
	events    events.Log   // the event log
	archive   *archive.Log // the event log together with the archive
	creds     *credentials
	peers     *peers
	cluster   *cluster
	bootstrap *bootstrap
	raft      *consensus.Node
	follow    *follower // raft, as a read replica uses it
	dispatch  *dispatch.Dispatcher
	gossip    *mesh.Mesh
	garbage   *garbage.Collector
	backups   *backup.Keeper
	audit     *audit.Log
	metrics   *metrics.Metrics
	registry  *prometheus.Registry
	rest      *rest.Server
	front     switchHandler
	raftPort  consensus.Layer
	accepted  *connlimit.Pool // connections of all listeners
	// waiting logs what this server is waiting for and reports it to clients. stopServing stops the
	// API.
	waiting     func(string)
	stopServing func() error
	// voters are the initial servers of the cluster if this server bootstrapped it at
	// this start.
	voters []state.Server

	// prepared is true while this server leads and the mesh has tokens and base models.
	prepared atomic.Bool
	// opened is true once raft is set.
	opened atomic.Bool
	// left is true once this server has left the cluster.
	left  atomic.Bool
	close []func() error // called by Close in reverse order
}

// ErrInUse is the error of Open if another server runs on the same directory.
var ErrInUse = consensus.ErrInUse

// Open starts a server. It returns when the server is a member of its cluster and the API answers;
// with Bootstrap, also when the mesh is ready for jobs. Until ctx ends, it waits for the other
// initial servers or for a cluster to join.
func Open(ctx context.Context, c Config) (s *Server, err error) {
	c = c.withDefaults()
	if err := c.validate(); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(c.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("controlplane: create the data folder: %w", err)
	}
	s = &Server{config: c, accepted: connlimit.New(connlimit.OfProcess(), c.Log.With("component", "port"))}
	s.cluster = &cluster{s: s}
	defer func() {
		if err != nil {
			err = errors.Join(err, s.Close())
			s = nil
		}
	}()
	// Listen first: a busy port is the most common problem and quick to detect.
	listener, err := net.Listen("tcp", c.HTTPAddr)
	if err != nil {
		return s, fmt.Errorf("controlplane: listen for the API: %w (if another server runs on this machine, choose another --http-addr)", err)
	}
	s.onClose(func() error { return ignoreClosed(listener.Close()) })
	if s.id, err = serverID(filepath.Join(c.Dir, "server.id")); err != nil {
		return s, err
	}
	hasState, err := consensus.HasState(filepath.Join(c.Dir, "raft"))
	if err != nil {
		return s, err
	}
	if c.Replica {
		if err := s.openReplica(hasState); err != nil {
			return s, err
		}
	}
	address, err := advertised(ctx, c.Advertise, listener.Addr().String(), c.Join)
	if err != nil {
		return s, err
	}
	if c.Expect > 1 && !hasState && c.S3.Endpoint == "" {
		return s, errors.New("controlplane: the servers of a cluster need an object store that all of them can reach: set --s3-endpoint")
	}
	if s.url = c.URL; s.url == "" {
		s.url = s.scheme() + "://" + address
	}
	if err := s.openPort(ctx, s.accepted.Listen(listener), address); err != nil {
		return s, err
	}
	if err := s.openGossip(address); err != nil {
		return s, err
	}
	if !c.Replica {
		if err := s.writeTokens(); err != nil {
			return s, err
		}
	}
	if !hasState && !c.Bootstrap {
		if err = s.findCluster(ctx); err != nil {
			return s, err
		}
	}
	if err := s.findStores(ctx, !hasState && !c.Bootstrap && s.voters == nil); err != nil {
		return s, err
	}
	if err := s.openStores(ctx); err != nil {
		return s, err
	}
	if err := s.openRaft(); err != nil {
		return s, err
	}
	s.followStores()
	s.keepEvents()
	if err := s.openRest(); err != nil {
		return s, err
	}
	if err := s.lead(ctx); err != nil {
		return s, err
	}
	return s, s.joinCluster(ctx, hasState || s.voters != nil || c.Bootstrap)
}

func (s *Server) scheme() string {
	if s.config.PlainHTTP {
		return "http"
	}
	return "https"
}

func (s *Server) isPeer(secret string) bool {
	return s.creds.peer != "" && subtle.ConstantTimeCompare([]byte(secret), []byte(s.creds.peer)) == 1
}

// openPort loads this server's credentials and starts the API. At first, it only serves other
// servers that are looking for their cluster.
func (s *Server) openPort(ctx context.Context, listener net.Listener, address string) error {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return fmt.Errorf("controlplane: %w", err)
	}
	hosts := []string{host}
	if h := hostOf(s.url); h != host {
		hosts = append(hosts, h)
	}
	if s.creds, err = s.openCredentials(ctx, hosts); err != nil {
		return err
	}
	serving, dialing, err := s.openListeners(listener, host, address)
	if err != nil {
		return err
	}
	life, cancel := context.WithCancel(context.Background())
	var renewing sync.WaitGroup
	renewing.Go(func() { s.renewCertificate(life, hosts) })
	s.onClose(func() error { cancel(); renewing.Wait(); return nil })
	s.peers = newPeers(dialing, func() string { return s.creds.peer })
	s.onClose(func() error { s.peers.close(); return nil })
	if s.bootstrap, err = openBootstrap(s.config.Dir, s.hello); err != nil {
		return err
	}
	var why atomic.Pointer[string]
	starting := "this server is starting"
	why.Store(&starting)
	s.waiting = func(text string) { why.Store(&text); s.config.Log.Info(text) }
	s.front.set(s.bootstrap.waitingHandler(s.isPeer, func() string { return *why.Load() }))
	s.serve(serving)
	return nil
}

// openListeners returns the listener of the API and the TLS settings for other servers' APIs, and
// sets those of Raft. With TLS, both share a port. Otherwise Raft has its own, which still admits
// only servers of the cluster.
func (s *Server) openListeners(listener net.Listener, host, address string) (serving net.Listener, dialing *tls.Config, err error) {
	open := func(l net.Listener) *sharedPort {
		port := newSharedPort(l, s.creds.identity, s.config.Log.With("component", "port"))
		s.onClose(func() error { err := port.Close(); port.wait(); return err })
		return port
	}
	if !s.creds.plain {
		port := open(listener)
		s.raftAddress, s.raftPort = address, port.raft
		return port.http, s.creds.identity.Dialing(), nil
	}
	own, err := net.Listen("tcp", s.config.RaftAddr)
	if err != nil {
		return nil, nil, fmt.Errorf("controlplane: listen for Raft: %w (choose another --raft-addr)", err)
	}
	_, number, err := net.SplitHostPort(own.Addr().String())
	if err != nil {
		return nil, nil, fmt.Errorf("controlplane: %w", errors.Join(err, own.Close()))
	}
	port := open(s.accepted.Listen(own))
	_ = port.http.Close() // there is no API on this port
	s.raftAddress, s.raftPort = net.JoinHostPort(host, number), port.raft
	return listener, nil, nil
}

// serve answers requests until the server is closed.
func (s *Server) serve(listener net.Listener) {
	server := rest.NewHTTPServer(s.knownHosts().Wrap(&s.front), s.config.Log.With("component", "rest"))
	var serving sync.WaitGroup
	serving.Go(func() {
		if err := server.Serve(listener); err != nil && !errors.Is(err, http.ErrServerClosed) && !errors.Is(err, net.ErrClosed) {
			s.config.Fatal(fmt.Errorf("controlplane: serve the API: %w", err))
		}
	})
	s.stopServing = sync.OnceValue(func() error {
		defer serving.Wait()
		if s.rest != nil {
			s.rest.Close()
		}
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		if err := server.Shutdown(ctx); err != nil {
			return server.Close() // some requests did not end in time
		}
		return nil
	})
	s.onClose(s.stopServing)
}

// knownHosts returns the names at which clients may reach this server. Other servers may use any,
// because they know the secret that servers share.
func (s *Server) knownHosts() rest.Hosts {
	machine, _ := os.Hostname()
	names := append([]string{trust.ServerName, machine, hostOf(s.url), hostOf(s.config.HTTPAddr), hostOf(s.config.Advertise)}, s.config.AllowedHosts...)
	for _, address := range s.config.Join {
		names = append(names, hostOf(address))
	}
	return rest.Hosts{Names: names, Setting: "--allowed-host", Trusted: func(r *http.Request) bool {
		return s.isPeer(r.Header.Get(api.PeerHeader))
	}}
}

// forwardKey derives the secret with which servers mark forwarded requests. Unlike the one that it is
// derived from, it gives no access.
func forwardKey(peer string) string {
	sum := sha256.Sum256([]byte("tunemesh forwarded 1\n" + peer))
	return hex.EncodeToString(sum[:])
}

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
	set, err := s.bootstrap.wait(ctx, s.config.Join, s.peers, s.waiting)
	if err != nil || set == nil {
		return err
	}
	for _, v := range set {
		s.voters = append(s.voters, state.Server{ID: v.ID, Name: v.Name, RaftAddress: v.RaftAddress, HTTPAddress: v.URL, GossipAddress: v.GossipAddress, Version: v.Version, Protocol: v.Protocol})
	}
	s.config.Log.Info("bootstrapping a cluster", "servers", len(s.voters))
	return nil
}

// joinCluster announces this server to the cluster. A new server waits until it is accepted. A
// member does not wait, because its cluster may need it for a quorum.
func (s *Server) joinCluster(ctx context.Context, member bool) error {
	if !member {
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
	life, cancel := context.WithCancel(context.Background())
	var announcing sync.WaitGroup
	announcing.Go(func() {
		if err := s.announce(life, true); err != nil && life.Err() == nil {
			s.config.Fatal(err)
		}
	})
	s.onClose(func() error { cancel(); announcing.Wait(); return nil })
	return nil
}

// openStores opens the event log, the object store and the archive.
func (s *Server) openStores(ctx context.Context) error {
	err := s.openEvents(ctx)
	if err != nil {
		return err
	}
	if err := s.openObjects(ctx); err != nil {
		return err
	}
	return s.openArchive()
}

func (s *Server) openRaft() error {
	self := s.self()
	var err error
	s.raft, err = consensus.Open(consensus.Config{
		ID: s.id, Dir: s.raftDir(),
		Layer: s.raftPort, Advertise: s.raftAddress, HTTPAddress: s.url,
		Self:      state.Server{Name: self.Name, GossipAddress: self.GossipAddress, Version: self.Version, Protocol: self.Protocol, Replica: self.Replica},
		Bootstrap: s.config.Bootstrap, Voters: s.voters,
		HeartbeatTimeout: s.config.ElectionTimeout,
		Log:              s.config.Log, Fatal: s.config.Fatal,
	})
	if err != nil {
		return err
	}
	s.opened.Store(true)
	s.onClose(s.raft.Close)
	if err := s.openMetrics(); err != nil {
		return err
	}
	s.openBackups()
	s.follow = &follower{Node: s.raft, s: s}
	s.audit = audit.New(audit.Config{Raft: auditor{s.follow}, Store: s.raft.Store(), Objects: s.objects, Clock: clock(), Log: s.config.Log.With("component", "audit")})
	s.dispatch = dispatch.New(dispatch.Config{
		Raft: s.raft, Store: s.raft.Store(), Events: events.Projection{Log: s.archive}, Publisher: s.objects, Clock: clock(), Archiver: archiver{s}, Remover: s.openGarbage(), Observer: s.metrics, Hold: s.store.hold,
		Log: s.config.Log.With("component", "dispatch"),
	})
	s.gossip.OnLost(s.dispatch.Suspect)
	return nil
}

func (s *Server) openRest() (err error) {
	config := rest.Config{
		Raft: s.raft, Store: s.raft.Store(), Snapshots: s.raft, Clock: clock(), Dispatch: s.dispatch, Events: s.archive, Objects: s.objects, Cluster: s.cluster, Garbage: s.garbage, Backups: s.backups, Audit: s.audit,
		Registry: s.registry, Prepared: s.prepared.Load, DefaultModel: s.config.DefaultModel, Version: s.config.Version, Gossip: s.gossipPeers, Reader: s.config.Reader,
		RateLimits: true, ForwardKey: forwardKey(s.creds.peer),
		PublicMetrics: s.config.PublicMetrics,
		Log:           s.config.Log.With("component", "rest"),
	}
	if s.config.Replica {
		config.Raft, config.Leader, config.SharedEvents = s.follow, s.follow, s.stores.RedisURL != ""
	}
	if !s.creds.plain {
		config.PeerTLS = s.creds.identity.Dialing()
	}
	if s.config.Wording.URL != "" {
		s.config.Wording.Log = s.config.Log.With("component", "wording")
		if config.Wording, err = wording.New(s.config.Wording); err != nil {
			return fmt.Errorf("controlplane: --ollama-url: %w", err)
		}
		s.onClose(func() error { config.Wording.Close(); return nil })
	}
	if s.rest, err = rest.New(config); err != nil {
		return err
	}
	s.front.set(s.rest.Handler())
	s.onClose(s.stopServing) // stop requests before closing what they use
	return nil
}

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
				s.config.Log.Warn("cannot store the base models yet; retrying", "err", err)
				err = nil
			}
			select {
			case ready <- err:
			default:
			}
			if err != nil {
				s.config.Log.Error("cannot prepare the mesh", "err", err)
			}
			leading.Go(func() { s.sweep(term) })
			leading.Go(func() { s.cluster.leaderLoop(term) })
			leading.Go(func() { s.audit.Archive(term) })
			if !s.config.NoBackups {
				leading.Go(func() { s.backups.Run(term) })
			}
			if err := s.dispatch.Run(term); err != nil && term.Err() == nil {
				s.config.Log.Error("dispatch ended", "err", err)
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

// URL returns the base URL of this server's API.
func (s *Server) URL() string { return s.url }

func (s *Server) onClose(f func() error) { s.close = append(s.close, f) }

// Close stops everything in reverse order of its start.
func (s *Server) Close() error {
	var errs []error
	for i := len(s.close) - 1; i >= 0; i-- {
		errs = append(errs, s.close[i]())
	}
	s.close = nil
	if s.left.Load() && !s.config.Replica { // a read replica keeps its credentials, to join again
		errs = append(errs, s.renameClusterFiles())
	}
	return errors.Join(errs...)
}

func ignoreClosed(err error) error {
	if errors.Is(err, net.ErrClosed) {
		return nil
	}
	return err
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
