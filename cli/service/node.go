package service

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"path/filepath"

	"github.com/spf13/pflag"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/settings"
	"github.com/tunemesh/tunemesh/nodeagent"
	"github.com/tunemesh/tunemesh/nodeagent/exporter"
)

// nodeConfig is the config of an agent, with the addresses on which its process listens.
type nodeConfig struct {
	nodeagent.Config
	gossipAddr  string
	metricsAddr string // empty to disable metrics
}

// define defines the flags that nodeagent and dev share: what stages may touch besides their own files.
func (c *nodeConfig) define(f *pflag.FlagSet) {
	f.StringArrayVar(&c.StageRead, "stage-read", nil, "`FOLDER` that stages may read, besides system folders such as /usr and /opt; can be repeated")
	f.StringArrayVar(&c.StageWrite, "stage-write", nil, "`FOLDER` that stages may change, besides their own; can be repeated")
	f.StringArrayVar(&c.StageEnv, "stage-env", nil, "environment variable for all stages, as `NAME=VALUE`; can be repeated")
	settings.HideValues(f, "stage-env")
	f.IntVar(&c.StageQuota.Processes, "stage-max-processes", 0,
		"maximum `NUMBER` of processes and threads of a stage; 0 means 256 per core, and at least 4096")
	f.Int64Var(&c.StageQuota.FileBytes, "stage-max-file-bytes", 1<<40, "maximum `BYTES` of each file that a stage writes")
	f.BoolVar(&c.ShareAll, "no-stage-isolation", false, "let stages read and change everything that the agent can, also keys and tokens")
}

// node is an agent with its gossip and its metrics.
type node struct {
	*nodeagent.Agent
	gossip  *gossip
	metrics *exporter.Exporter // nil if they are not served
}

// open prepares a node. The caller must run it.
func (c nodeConfig) open(cp *client.Client, v api.Version, log *slog.Logger) (_ *node, err error) {
	n := &node{gossip: &gossip{bind: c.gossipAddr, log: log.With("component", "mesh")}}
	registered := c.OnRegistered
	c.OnRegistered = func(r api.RegistrationReply) { n.gossip.join(r); registered(r) }
	c.GossipKeys, c.Version = n.gossip.digest, v.Version
	if login, err := app.ContextPath(nil); err == nil {
		c.Private = append(c.Private, filepath.Dir(login)) // no stage may read this user's logins
	}
	if c.metricsAddr == "" {
		n.Agent, err = nodeagent.New(c.Config, cp)
		return n, err
	}
	// Listen first, since the agent reports the address to the servers.
	listener, err := listenForMetrics(c.metricsAddr)
	if err != nil {
		return nil, err
	}
	c.MetricsAddr = listener.Addr().String()
	if n.Agent, err = nodeagent.New(c.Config, cp); err == nil {
		n.metrics, err = exporter.Serve(listener, exporter.Version{Version: v.Version, Commit: v.Commit}, n.figures)
	}
	if err != nil {
		return nil, errors.Join(err, listener.Close())
	}
	return n, nil
}

func listenForMetrics(addr string) (net.Listener, error) {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, app.Invalid("", "invalid --metrics-addr %q: want HOST:PORT: %v", addr, err)
	}
	if host == "" || net.ParseIP(host).IsUnspecified() {
		return nil, app.Invalid("", "invalid --metrics-addr %q: want the address at which Prometheus reaches this node", addr)
	}
	return exporter.Listen(addr)
}

func (n *node) figures() nodeagent.Figures {
	f := n.Figures()
	f.GossipMembers = n.gossip.seen()
	return f
}

// run runs the agent until ctx ends, and then closes the node.
func (n *node) run(ctx context.Context) error {
	err := n.Run(ctx)
	if errors.Is(err, context.Canceled) {
		err = nil
	}
	if n.metrics != nil {
		err = errors.Join(err, n.metrics.Close())
	}
	return errors.Join(err, n.gossip.Close())
}
