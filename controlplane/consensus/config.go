package consensus

import (
	"cmp"
	"errors"
	"log/slog"
	"net"
	"time"

	"github.com/tunemesh/tunemesh/controlplane/state"
)

const (
	stallLimit   = 10 * time.Second // how long a write to the log may take before the server stops itself
	applyTimeout = 10 * time.Second // limits Apply if the context has no deadline
)

// Layer accepts and dials Raft's connections.
type Layer interface {
	net.Listener
	Dial(address string, timeout time.Duration) (net.Conn, error)
}

// Config configures a server. Zero durations and numbers mean the defaults.
type Config struct {
	// ID is the server's permanent id. Dir contains its log and snapshots.
	ID, Dir string
	// Bind is the HOST:PORT for Raft's connections; port 0 means any free port. Advertise is the
	// address for other servers, by default the bound one.
	Bind, Advertise string
	// Layer carries the connections instead of plain TCP on Bind, for example with TLS on a shared
	// port. It requires Advertise.
	Layer Layer
	// HTTPAddress is the base URL of this server's API for other servers.
	HTTPAddress string
	// Self describes this server to the others. Open fills in its id and addresses.
	Self state.Server
	// Bootstrap makes this server the only voter of a new mesh if Dir is new.
	Bootstrap bool
	// Voters are the initial voters of a new cluster, including this server. They are used only if
	// Dir is new. All initial servers must be given the same list.
	Voters []state.Server
	// OpenLog opens the log at a path within Dir, by default with the OpenLog of this package. Its
	// writes must be on disk when they return.
	OpenLog func(path string) (Log, error)
	Log     *slog.Logger
	// Fatal is called when the server must stop at once, because its disk hangs or the log contains
	// an entry that this release does not know. It must end the process. By default it panics.
	Fatal func(error)

	// HeartbeatTimeout is how long a follower waits for a heartbeat before it starts an election. A
	// leader that reaches no quorum for half of it steps down. With 1 s, a killed leader was
	// replaced in 2.1 s (median of 50 runs, three servers on two busy cores), and our limit is 2 s.
	// With the default of 750 ms it took 1.7 s. It should not be much shorter, because a training
	// run on the same machine can delay a server by 250 ms. A single voter can use a short one,
	// since it needs no heartbeats.
	HeartbeatTimeout time.Duration
	// SnapshotThreshold is the number of entries between snapshots. TrailingLogs is how many
	// entries stay in the log for servers that are behind.
	SnapshotThreshold, TrailingLogs uint64
	SnapshotInterval                time.Duration
	// If the free disk space is below both MinFreePercent and MinFreeBytes, new commands are
	// refused. Both count, because five percent of a large disk is more than a log ever needs.
	MinFreePercent float64
	MinFreeBytes   uint64
}

func (c Config) withDefaults() Config {
	c.HeartbeatTimeout = cmp.Or(c.HeartbeatTimeout, 750*time.Millisecond)
	c.SnapshotInterval = cmp.Or(c.SnapshotInterval, 2*time.Minute)
	c.SnapshotThreshold = cmp.Or(c.SnapshotThreshold, 8192)
	c.TrailingLogs = cmp.Or(c.TrailingLogs, 10240)
	c.MinFreePercent = cmp.Or(c.MinFreePercent, 5)
	c.MinFreeBytes = cmp.Or(c.MinFreeBytes, 1<<30)
	if c.OpenLog == nil {
		c.OpenLog = OpenLog
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	if c.Fatal == nil {
		c.Fatal = func(err error) { panic(err) }
	}
	return c
}

func (c Config) validate() error {
	switch {
	case c.ID == "":
		return errors.New("consensus: ID is required")
	case c.Dir == "":
		return errors.New("consensus: Dir is required")
	case c.Bind == "" && c.Layer == nil:
		return errors.New("consensus: Bind or Layer is required")
	case c.Layer != nil && c.Advertise == "":
		return errors.New("consensus: Layer requires Advertise")
	}
	return nil
}
