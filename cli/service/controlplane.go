package service

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/settings"
	"github.com/tunemesh/tunemesh/controlplane/artifacts"
)

// serverFlags are the flags of the command controlplane.
type serverFlags struct {
	serverConfig
	leave                               bool
	secretFile, s3KeyFile, s3SecretFile string
	token                               settings.JoinToken
	s3                                  artifacts.Config
}

// ControlPlane returns `tunemesh controlplane`.
func ControlPlane(v api.Version) *cobra.Command {
	c := &serverFlags{serverConfig: newServer(v)}
	cmd := &cobra.Command{
		Use:   "controlplane",
		Short: "Run a server of the control plane",
		Long: `Run a server of the control plane until SIGTERM. The first start needs one of
these options. Later starts ignore them, since the data folder remembers the
cluster.

  --bootstrap           start a new cluster with this server only
  --bootstrap-expect N  start a new cluster of N servers. Start each server with
                        the same N, the same --cluster-secret-file, and --join
                        with the address of at least one other server.
  --join                join an existing cluster with a token from "tunemesh
                        token create --role server", in TUNEMESH_TOKEN or
                        --token-file
  --read-replica        with --join: answer requests, but never vote or lead. An
                        autoscaler may start and stop such servers at any time.

If a server loses its disk, start it again with the flags of its first start. It
rejoins under its --name.

Until an admin has an account, the first servers of a cluster print a link to
create one. Bootstrapping also creates two tokens in the data folder: admin.token
for programs and node.token for node agents. The API and Raft share the port of --http-addr and
use TLS with the cluster's own CA. Gossip uses a separate port.

The server includes an object store, which only this machine can reach. For
agents on other machines, or several servers, use an external S3 server:
--s3-endpoint, with its keys in TUNEMESH_S3_ACCESS_KEY and
TUNEMESH_S3_SECRET_KEY. The cluster remembers the object store and the Redis
server of its first start and gives them to every server that joins. To change
them, use "tunemesh cluster settings".`,
		Example: `  tunemesh controlplane --bootstrap --data-dir /var/lib/tunemesh/controlplane
  tunemesh token new-cluster > cluster.secret    # once, then on each of three hosts:
  TUNEMESH_S3_ACCESS_KEY=... TUNEMESH_S3_SECRET_KEY=... tunemesh controlplane \
    --bootstrap-expect 3 --cluster-secret-file cluster.secret \
    --join 10.0.0.5:7700,10.0.0.6:7700,10.0.0.7:7700 \
    --http-addr 10.0.0.5:7700 --gossip-addr 10.0.0.5:7702 --s3-endpoint minio.lab:9000
  tunemesh controlplane --join 10.0.0.5:7700 --token-file server.token --http-addr 10.0.0.8:7700`,
		Args: cobra.NoArgs,
		RunE: traced("tunemesh-controlplane", v, c.run),
	}
	f := cmd.Flags()
	f.StringVar(&c.Dir, "data-dir", "/var/lib/tunemesh/controlplane", "`FOLDER` for the server's data")
	f.StringVar(&c.Name, "name", "", "`name` of this server (default: the host name)")
	f.StringVar(&c.HTTPAddr, "http-addr", "127.0.0.1:7700", "`ADDRESS` on which to serve the API and Raft; with --join, the default is the address that reaches the other server")
	f.StringVar(&c.Advertise, "advertise", "", "`HOST[:PORT]` at which other servers and agents reach this server (default: --http-addr)")
	f.StringVar(&c.URL, "url", "", "base `URL` at which clients reach the API (default: from --advertise)")
	f.StringVar(&c.GossipAddr, "gossip-addr", "", "`ADDRESS` on which to listen for gossip (default: port 7702 of the host in --http-addr)")
	f.BoolVar(&c.Bootstrap, "bootstrap", false, "start a new cluster with this server only")
	f.IntVar(&c.Expect, "bootstrap-expect", 0, "start a new cluster of `N` servers")
	f.StringSliceVar(&c.Join, "join", nil, "`HOST:PORT` of another server; separate several with commas or repeat the flag")
	f.BoolVar(&c.Replica, "read-replica", false, "with --join: serve reads, uploads and streams, but never vote; leaves the cluster on SIGTERM")
	settings.SecretFile(f, &c.secretFile, "cluster-secret", "`FILE` with the cluster secret from tunemesh token new-cluster, or set TUNEMESH_CLUSTER_SECRET")
	c.token.Define(cmd, "server")
	f.BoolVar(&c.leave, "leave-on-terminate", false, "leave the cluster on SIGTERM, for servers that will not return")
	f.BoolVar(&c.PlainHTTP, "plain-http", false, "use no TLS, and a separate port for Raft; only for private networks")
	f.StringVar(&c.RaftAddr, "raft-addr", "", "`ADDRESS` on which to serve Raft with --plain-http (default: port 7701 of the host in --http-addr)")
	f.StringVar(&c.s3.Endpoint, "s3-endpoint", "", "`HOST:PORT` of an S3 server (default: the embedded object store)")
	f.StringVar(&c.s3.Public, "s3-public-endpoint", "", "`HOST:PORT` at which agents and clients reach the S3 server, if different")
	settings.SecretFile(f, &c.s3KeyFile, "s3-access-key", "`FILE` with the access key for the S3 server (default: TUNEMESH_S3_ACCESS_KEY)")
	settings.SecretFile(f, &c.s3SecretFile, "s3-secret-key", "`FILE` with the secret key for the S3 server (default: TUNEMESH_S3_SECRET_KEY)")
	f.BoolVar(&c.s3.Secure, "s3-tls", false, "use https for the S3 server")
	f.BoolVar(&c.PublicMetrics, "public-metrics", false, "serve /metrics without a token; otherwise a token with the role metrics is required")
	c.define(f)
	logFlags(cmd, "info")
	return cmd
}

func (c *serverFlags) run(cmd *cobra.Command) error {
	c.defaultAddresses(cmd.Flags().Changed)
	if err := c.readSecrets(cmd); err != nil {
		return err
	}
	life, end := context.WithCancel(cmd.Context())
	defer end()
	restart := make(chan struct{}, 1)
	c.Log, c.OnLeft, c.OnStoresChanged = slog.Default(), end, func() { restart <- struct{}{} }
	for {
		if again, err := c.serve(life, cmd, restart); err != nil || !again {
			return err
		}
	}
}

func (c *serverFlags) readSecrets(cmd *cobra.Command) (err error) {
	if c.ClusterSecret, err = settings.Secret(c.secretFile, "TUNEMESH_CLUSTER_SECRET"); err != nil {
		return err
	}
	if len(c.Join) > 0 && c.Expect == 0 {
		if c.JoinToken, err = c.token.Read(cmd); err != nil {
			return err
		}
	}
	if c.s3.Endpoint == "" {
		return nil
	}
	c.S3 = c.s3
	if c.S3.AccessKey, err = settings.Secret(c.s3KeyFile, "TUNEMESH_S3_ACCESS_KEY"); err != nil {
		return err
	}
	if c.S3.SecretKey, err = settings.Secret(c.s3SecretFile, "TUNEMESH_S3_SECRET_KEY"); err != nil {
		return err
	}
	if c.S3.AccessKey == "" || c.S3.SecretKey == "" {
		return app.Invalid("", "--s3-endpoint needs TUNEMESH_S3_ACCESS_KEY and TUNEMESH_S3_SECRET_KEY in the environment, or --s3-access-key-file and --s3-secret-key-file")
	}
	return nil
}

// serve runs a server until life ends, or until it must restart because the cluster uses another
// object store or event log.
func (c *serverFlags) serve(life context.Context, cmd *cobra.Command, restart <-chan struct{}) (again bool, err error) {
	server, err := c.open(life)
	if errors.Is(err, context.Canceled) && cmd.Context().Err() != nil {
		return false, nil // stopped while waiting for the cluster
	}
	if err != nil {
		return false, err
	}
	fmt.Fprintf(cmd.OutOrStdout(), "control plane running at %s", server.URL())
	if _, err := os.Stat(server.AdminTokenPath()); err == nil {
		fmt.Fprintf(cmd.OutOrStdout(), "; tokens: %s, %s", server.AdminTokenPath(), server.NodeTokenPath())
	}
	fmt.Fprintln(cmd.OutOrStdout())
	offerFirstAccount(cmd, server, c.Version.Version)
	select {
	case <-restart:
		return true, server.Close()
	case <-life.Done():
	}
	if (c.leave || c.Replica) && cmd.Context().Err() != nil {
		depart, limit := server.Leave, 20*time.Second
		if c.Replica { // the cluster may stop at the same time, and forgets replicas anyway
			depart, limit = server.Retire, 10*time.Second
		}
		ctx, cancel := context.WithTimeout(context.Background(), limit)
		defer cancel()
		if err := depart(ctx); err != nil {
			c.Log.Warn("shutting down without leaving the cluster", "error", err)
		}
	}
	return false, server.Close()
}

// defaultAddresses sets the listen addresses that have no flag. A server that joins others listens
// on the address from which it reaches them, so the command from `tunemesh token create` works as
// it is. Gossip and Raft use the host of the API.
func (c *serverFlags) defaultAddresses(set func(flag string) bool) {
	if !set("http-addr") && len(c.Join) > 0 {
		if host := localAddress(c.Join[0]); host != "" {
			c.HTTPAddr = net.JoinHostPort(host, "7700")
		}
	}
	host, _, err := net.SplitHostPort(c.HTTPAddr)
	if err != nil {
		return // the server reports it
	}
	if !set("gossip-addr") {
		c.GossipAddr = net.JoinHostPort(host, "7702")
	}
	if !set("raft-addr") {
		c.RaftAddr = net.JoinHostPort(host, "7701")
	}
}

// localAddress returns this machine's IP address on the way to a server, which is HOST:PORT or a
// URL, or "" if there is no way. It sends nothing.
func localAddress(server string) string {
	if u, err := url.Parse(server); err == nil && u.Host != "" {
		server = net.JoinHostPort(u.Hostname(), "7700")
	}
	conn, err := net.Dial("udp", server)
	if err != nil {
		return ""
	}
	defer conn.Close()
	host, _, err := net.SplitHostPort(conn.LocalAddr().String())
	if err != nil {
		return ""
	}
	return host
}
