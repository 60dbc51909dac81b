package controlplane

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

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
	store     objectWatch  // whether the object store responds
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

// ErrInUse is the error of Open if another server runs on the same folder.
var ErrInUse = consensus.ErrInUse

// Open starts a server. It returns when the server is a member of its cluster and the API responds;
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
	s.url = cmp.Or(c.URL, s.scheme()+"://"+address)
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
	if err := s.openEvents(ctx); err != nil {
		return s, err
	}
	if err := s.openObjects(ctx); err != nil {
		return s, err
	}
	if err := s.openArchive(); err != nil {
		return s, err
	}
	if err := s.openRaft(); err != nil {
		return s, err
	}
	s.background(s.followStores)
	s.background(s.sweepEvents)
	if err := s.openRest(); err != nil {
		return s, err
	}
	if err := s.lead(ctx); err != nil {
		return s, err
	}
	return s, s.joinCluster(ctx, hasState || s.voters != nil || c.Bootstrap)
}

func (s *Server) openRaft() (err error) {
	s.raft, err = consensus.Open(consensus.Config{
		ID: s.id, Dir: s.raftDir(),
		Layer: s.raftPort, Advertise: s.raftAddress, HTTPAddress: s.url,
		Self:      rowOf(s.self()),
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
	s.audit = audit.New(audit.Config{
		Raft: auditor{s.follow}, Store: s.raft.Store(), Objects: s.objects, Clock: clock(), Log: s.log("audit"),
	})
	s.dispatch = dispatch.New(dispatch.Config{
		Raft: s.raft, Store: s.raft.Store(), Events: events.Projection{Log: s.archive}, Publisher: s.objects, Clock: clock(),
		Archiver: archiver{s}, Remover: s.openGarbage(), Observer: s.metrics, Hold: s.store.hold, Log: s.log("dispatch"),
	})
	s.gossip.OnLost(s.dispatch.Suspect)
	return nil
}

func (s *Server) openRest() (err error) {
	config := rest.Config{
		Raft: s.raft, Store: s.raft.Store(), Snapshots: s.raft, Clock: clock(), Dispatch: s.dispatch, Events: s.archive,
		Objects: s.objects, Cluster: s.cluster, Garbage: s.garbage, Backups: s.backups, Audit: s.audit,
		Registry: s.registry, Prepared: s.prepared.Load, DefaultModel: s.config.DefaultModel,
		Version: s.config.Version, Gossip: s.gossipPeers, Reader: s.config.Reader,
		RateLimits: true, ForwardKey: forwardKey(s.creds.peer),
		PublicMetrics: s.config.PublicMetrics,
		Log:           s.log("rest"),
	}
	if s.config.Replica {
		config.Raft, config.Leader, config.SharedEvents = s.follow, s.follow, s.stores.RedisURL != ""
	}
	if !s.creds.plain {
		config.PeerTLS = s.creds.identity.Dialing()
	}
	if s.config.Wording.URL != "" {
		s.config.Wording.Log = s.log("wording")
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

// URL returns the base URL of this server's API.
func (s *Server) URL() string { return s.url }

func (s *Server) onClose(f func() error) { s.close = append(s.close, f) }

// background runs a loop until Close, which waits for it.
func (s *Server) background(loop func(life context.Context)) {
	life, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { loop(life) })
	s.onClose(func() error { cancel(); running.Wait(); return nil })
}

func (s *Server) log(component string) *slog.Logger { return s.config.Log.With("component", component) }

// Close stops everything in reverse order of its start.
func (s *Server) Close() error {
	var errs []error
	for _, stop := range slices.Backward(s.close) {
		errs = append(errs, stop())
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
