package consensus

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tunemesh/tunemesh/controlplane/state"
)

// Node runs Raft on one server.
type Node struct {
	config      Config
	store       *state.Store
	raft        *raft.Raft
	fsm         *fsm
	stream      *stream
	bolt        Log
	raftAddress string // as advertised
	ready       readiness
	disk        diskGuard
	// changes says when this server starts to lead (true) and stops (false), alternately. A slow reader
	// may miss a start together with its stop, but never the latest state.
	changes chan bool
	stop    chan struct{}
	loops   sync.WaitGroup
	closed  atomic.Bool
}

// Open starts a server with the state in its directory. It does not wait for a leader.
func Open(c Config) (*Node, error) {
	if err := c.validate(); err != nil {
		return nil, err
	}
	c = c.withDefaults()
	if err := os.MkdirAll(c.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("consensus: data directory: %w", err)
	}
	store, err := state.New()
	if err != nil {
		return nil, err
	}
	n := &Node{config: c, store: store, changes: make(chan bool), stop: make(chan struct{})}
	n.disk = diskGuard{dir: c.Dir, minPercent: c.MinFreePercent, minBytes: c.MinFreeBytes}
	n.fsm = &fsm{store: store, fatal: n.fatal}
	if err := n.open(); err != nil {
		return nil, err
	}
	n.loops.Go(n.leaderLoop)
	return n, nil
}

func (n *Node) open() (err error) {
	c := n.config
	log := bridge(c.Log.With("component", "raft"))
	if n.bolt, err = c.OpenLog(filepath.Join(c.Dir, "raft.db")); err != nil {
		return err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, n.bolt.Close())
		}
	}()
	if err := removeLeftovers(c.Dir); err != nil {
		return err
	}
	snapshots, err := raft.NewFileSnapshotStoreWithLogger(c.Dir, 2, log)
	if err != nil {
		return fmt.Errorf("consensus: snapshots in %s: %w", c.Dir, err)
	}
	if n.stream, err = listen(c); err != nil {
		return err
	}
	transport := networkTransport{raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: n.stream, MaxPool: 3, Timeout: 10 * time.Second, Logger: log,
	})}
	defer func() {
		if err != nil {
			err = errors.Join(err, transport.Close())
		}
	}()
	n.raftAddress = string(transport.LocalAddr())
	guarded := &watchdog{Log: n.bolt, limit: stallLimit, fatal: n.fatal, beforeWrite: slowWrites()}
	if c.Bootstrap || len(c.Voters) > 0 {
		if err := bootstrap(c, guarded, snapshots, transport, log); err != nil {
			return err
		}
	}
	n.raft, err = raft.NewRaft(raftConfig(c, log), n.fsm, guarded, guarded, snapshots, transport)
	if err != nil {
		return fmt.Errorf("consensus: start raft in %s: %w", c.Dir, err)
	}
	return nil
}

func raftConfig(c Config, log hclog.Logger) *raft.Config {
	rc := raft.DefaultConfig()
	rc.LocalID = raft.ServerID(c.ID)
	rc.Logger = log
	rc.HeartbeatTimeout = c.HeartbeatTimeout
	rc.ElectionTimeout = c.HeartbeatTimeout
	rc.LeaderLeaseTimeout = c.HeartbeatTimeout / 2
	rc.SnapshotInterval = c.SnapshotInterval
	rc.SnapshotThreshold = c.SnapshotThreshold
	rc.TrailingLogs = c.TrailingLogs
	// 512 instead of the default 64 raised the throughput of 512 clients from 15,700 to 26,000
	// commands per second (3 voters on 2 cores).
	rc.MaxAppendEntries = 512
	rc.NoLegacyTelemetry = true
	snapshotOften(rc)
	return rc
}

// bootstrap creates a cluster with the voters in the configuration, by default only this server. It
// does nothing if the server already has a log.
func bootstrap(c Config, store *watchdog, snapshots raft.SnapshotStore, t raft.Transport, log hclog.Logger) error {
	exists, err := raft.HasExistingState(store, store, snapshots)
	if err != nil {
		return fmt.Errorf("consensus: read %s: %w", c.Dir, err)
	}
	if exists {
		return nil
	}
	voters := raft.Configuration{Servers: []raft.Server{{ID: raft.ServerID(c.ID), Address: t.LocalAddr()}}}
	if len(c.Voters) > 0 {
		voters.Servers = nil
		for _, v := range c.Voters {
			voters.Servers = append(voters.Servers, raft.Server{ID: raft.ServerID(v.ID), Address: raft.ServerAddress(v.RaftAddress)})
		}
	}
	if err := raft.BootstrapCluster(raftConfig(c, log), store, store, snapshots, t, voters); err != nil {
		return fmt.Errorf("consensus: bootstrap: %w", err)
	}
	return nil
}

// fatal reports an error after which the server must stop. It does nothing during Close.
func (n *Node) fatal(err error) {
	if n.closed.Load() {
		return
	}
	n.config.Log.Error("this server must stop", "error", err)
	n.config.Fatal(err)
}

// Store returns the state. On a follower, or before ConsistentRead, it may be out of date.
func (n *Node) Store() *state.Store { return n.store }

// ID returns the server's id.
func (n *Node) ID() string { return n.config.ID }

// Close stops the server and releases its directory.
func (n *Node) Close() error {
	if n.closed.Swap(true) {
		return nil
	}
	err := n.raft.Shutdown().Error()
	close(n.stop)
	n.loops.Wait()
	return errors.Join(err, n.bolt.Close())
}
