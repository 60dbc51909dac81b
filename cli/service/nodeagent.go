package service

import (
	"cmp"
	"fmt"
	"log/slog"
	"net"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/settings"
)

// agentFlags are the flags of the command nodeagent.
type agentFlags struct {
	nodeConfig
	servers       []string
	skipPreflight bool
	token         settings.JoinToken
	stages        launcherFlags
}

// NodeAgent returns `tunemesh nodeagent`.
func NodeAgent(v api.Version) *cobra.Command {
	var c agentFlags
	cmd := &cobra.Command{
		Use:   "nodeagent",
		Short: "Run the agent that makes this machine a node",
		Long: `Run the node agent, which runs the stages of jobs on this machine, until SIGTERM.
The agent only makes outgoing connections, so no port needs to be open. Running
stages continue while the agent restarts.

The first start needs --server and a token with the role node, in TUNEMESH_TOKEN
or --token-file. "tunemesh token create" prints the complete command. Later starts
need neither, since the agent keeps its own credential in the data folder. The
machine remains the same node even if its address or host name changes.

If a server fails, the agent uses another one from --server or from the list that
the servers send.`,
		Example: `  TUNEMESH_TOKEN=M1... tunemesh nodeagent --server https://10.0.0.5:7700
  tunemesh nodeagent --server https://10.0.0.5:7700 --token-file node.token --name ws-anna --label room=3.14`,
		Args: cobra.NoArgs,
		RunE: traced("tunemesh-nodeagent", v, func(cmd *cobra.Command) error { return c.run(cmd, v) }),
	}
	f := cmd.Flags()
	f.StringSliceVar(&c.servers, "server", nil, "base `URL` of a control plane server; separate several with commas")
	f.BoolVar(&c.skipPreflight, "skip-preflight", false, "join the mesh without running the checks of tunemesh doctor")
	c.token.Define(cmd, "node")
	f.StringVar(&c.Dir, "data-dir", settings.AgentDir, "`FOLDER` for the node's key, cached files and checkpoints")
	f.StringVar(&c.Name, "name", "", "`name` of the node (default: the host name)")
	f.StringToStringVar(&c.Labels, "label", nil, "label as `KEY=VALUE`, which stages can require; can be repeated")
	f.Lookup("label").DefValue = "" // otherwise the help says "default []"
	f.Int64Var(&c.SpoolBytes, "spool-bytes", 1<<30, "maximum `BYTES` of output kept on disk until it is archived, per running attempt and for all finished ones together; the oldest lines are dropped first")
	f.StringVar(&c.gossipAddr, "gossip-addr", "", "`ADDRESS` on which to listen for gossip (default: a free port of the address that reaches the server)")
	f.StringVar(&c.metricsAddr, "metrics-addr", "", "`ADDRESS` on which to serve /metrics, which Prometheus finds through the servers; empty to disable (default: port 7704 of the address that reaches the server)")
	c.stages.define(cmd)
	c.define(f)
	logFlags(cmd, "info")
	return cmd
}

func (c agentFlags) run(cmd *cobra.Command, v api.Version) error {
	token, err := c.token.Read(cmd)
	if err != nil {
		return err
	}
	c.Logger = slog.Default()
	j := joining{dir: c.Dir, name: c.Name, version: v.Version, servers: c.servers, token: token, preflight: !c.skipPreflight, log: c.Logger}
	cp, err := j.join(cmd.Context())
	if err != nil {
		return err
	}
	defer cp.Close()
	c.OnRegistered = func(r api.RegistrationReply) { j.registered(cp, r) }
	// Others see this node at the address that reaches the server.
	host := cmp.Or(localAddress(j.servers[0]), "127.0.0.1")
	if !cmd.Flags().Changed("gossip-addr") {
		c.gossipAddr = net.JoinHostPort(host, "0")
	}
	if !cmd.Flags().Changed("metrics-addr") {
		c.metricsAddr = net.JoinHostPort(host, "7704")
	}
	closeLauncher, err := c.stages.apply(&c.Config, host)
	if err != nil {
		return err
	}
	defer closeLauncher()
	node, err := c.open(cp, v, c.Logger)
	if err != nil {
		return err
	}
	fmt.Fprintf(cmd.OutOrStdout(), "node %s is connected to %s\n", node.NodeID(), strings.Join(j.servers, ", "))
	return node.run(cmd.Context())
}
