package controlplane

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/artifacts"
	"github.com/tunemesh/tunemesh/controlplane/reader"
	"github.com/tunemesh/tunemesh/controlplane/wording"
)

// Config configures a server.
type Config struct {
	// Dir is the data folder: raft/, events/, s3/, tokens.
	Dir string
	// HTTPAddr, RaftAddr and GossipAddr are listen addresses, HOST:PORT; port 0 means any free
	// port. With TLS, Raft uses the port of HTTPAddr, and RaftAddr is ignored. Addresses may change
	// between restarts as long as the server can reach another one to tell it.
	HTTPAddr, RaftAddr, GossipAddr string
	// Advertise is the HOST or HOST:PORT at which others reach HTTPAddr. Raft and gossip use the
	// same host with their own ports. By default it is the host of HTTPAddr.
	Advertise string
	// URL is the base URL at which clients reach the API. By default it uses Advertise.
	URL string
	// Name is the server's display name, by default the host name. A server that lost its disk must
	// come back with the same name.
	Name string
	// PlainHTTP turns TLS off. HTTP and Raft then use separate ports.
	PlainHTTP bool

	// Bootstrap creates a new mesh with only this server if Dir is new.
	Bootstrap bool
	// Expect is the number of servers that form a new cluster together if Dir is new and no server
	// in Join has a cluster already. All of them must be started with the same number.
	Expect int
	// Join lists the APIs of other servers, as HOST:PORT or URLs. With a JoinToken with the role
	// server, this server joins their cluster.
	Join      []string
	JoinToken string
	// ClusterSecret authenticates the initial servers of a cluster to each other; see trust.Secret.
	// With Bootstrap, an empty one is generated.
	ClusterSecret string
	// Replica makes this server a read replica of the cluster in Join: it follows, but never votes or
	// leads. Its copy of the state is a cache, which every start fetches anew.
	Replica bool
	// ForgetReplicas is how long a read replica may be silent until the leader removes it (default
	// 5 min).
	ForgetReplicas time.Duration
	// OnLeft is called after this server has left the cluster on request. The caller should then
	// close it.
	OnLeft func()
	// OnStoresChanged is called when the cluster uses another object store or event log than this
	// server. The caller should then close it and open it again. Without it, Fatal is called.
	OnStoresChanged func()
	// ElectionTimeout is how long this server waits for the leader's heartbeat before it starts an
	// election; 0 means the default. A mesh that always has a single server can use a short one,
	// since it never waits for another server.
	ElectionTimeout time.Duration

	// RedisURL and S3 are for the first servers of a new cluster. Raft then keeps them, and all
	// servers use those of the cluster.
	//
	// RedisURL stores the event log in Redis, which several servers can share. If it is empty, the
	// log is in Dir. The URL may contain a password. For its forms see events/redis.
	RedisURL string
	Events   EventsConfig

	// S3 is the object store. If its endpoint is empty, the server starts an embedded one with
	// S3Child, a command that runs artifacts.RunChild.
	S3      artifacts.Config
	S3Child []string

	// SweepInterval is how often the leader removes the remains of interrupted uploads from the
	// object store (default 1 h). SweepAge is how old they must be (default 24 h).
	SweepInterval, SweepAge time.Duration

	// NoBackups ignores the schedule of the backups, for a throw-away copy of another mesh.
	NoBackups bool

	// Reader reads people's files in child processes. Only tests leave it out; see rest.Config.
	Reader *reader.Pool
	// Wording names the language model that words the assistant's answers. Without an address, the
	// rules word them.
	Wording wording.Config
	// Models are the bundled base models, by name. DefaultModel is used by jobs that name no model.
	Models       map[string]BundledModel
	DefaultModel string

	// AllowedHosts are further names at which clients reach the API, besides addresses, this
	// server's own names and those in Advertise, URL and Join. See rest.Hosts.
	AllowedHosts []string
	// PublicMetrics serves /metrics without a token. They name the jobs of all workspaces.
	PublicMetrics bool

	Version api.Version
	Log     *slog.Logger
	// Fatal must end the process. It is called when the server cannot continue safely.
	Fatal func(error)
}

// BundledModel is a base model that is part of the program.
type BundledModel struct {
	Files      fs.FS // in Hugging Face layout
	Parameters int64
	License    string // a Hugging Face license id: "apache-2.0"
}

func (c Config) withDefaults() Config {
	c.Log = cmp.Or(c.Log, slog.Default())
	hostname, _ := os.Hostname()
	c.Name = cmp.Or(c.Name, hostname, "server")
	c.Events.KeepArchived = cmp.Or(c.Events.KeepArchived, time.Hour)
	c.SweepInterval, c.SweepAge = cmp.Or(c.SweepInterval, time.Hour), cmp.Or(c.SweepAge, 24*time.Hour)
	c.ForgetReplicas = cmp.Or(c.ForgetReplicas, 5*time.Minute)
	if c.Expect == 1 {
		c.Bootstrap, c.Expect = true, 0
	}
	if c.Fatal == nil {
		c.Fatal = func(err error) {
			fmt.Fprintln(os.Stderr, "tunemesh: this server must stop:", err)
			os.Exit(70)
		}
	}
	return c
}

func (c Config) validate() error {
	if c.Dir == "" {
		return errors.New("controlplane: --data-dir is required")
	}
	for flag, addr := range map[string]string{"--http-addr": c.HTTPAddr, "--raft-addr": c.RaftAddr, "--gossip-addr": c.GossipAddr} {
		if flag == "--raft-addr" && !c.PlainHTTP {
			continue
		}
		if _, _, err := net.SplitHostPort(addr); err != nil {
			return fmt.Errorf("controlplane: invalid %s %q: want HOST:PORT: %w", flag, addr, err)
		}
	}
	switch {
	case c.Expect < 0:
		return fmt.Errorf("controlplane: invalid --bootstrap-expect %d: want the number of servers, best 3 or 5", c.Expect)
	case c.Replica && (c.Bootstrap || c.Expect > 0):
		return errors.New("controlplane: a read replica cannot start a cluster: use --read-replica with --join only")
	case c.Replica && len(c.Join) == 0:
		return errors.New("controlplane: --read-replica needs --join HOST:PORT with the API address of at least one server of the cluster")
	case c.Expect > 1 && c.Bootstrap:
		return errors.New("controlplane: --bootstrap creates a cluster of one server, --bootstrap-expect one of several servers: choose one")
	case c.Expect > 1 && len(c.Join) == 0:
		return errors.New("controlplane: --bootstrap-expect needs --join HOST:PORT with the API address of at least one other server")
	}
	if c.S3.Endpoint == "" && len(c.S3Child) == 0 {
		return errors.New("controlplane: no object store: set --s3-endpoint")
	}
	return nil
}
