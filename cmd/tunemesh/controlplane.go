package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/settings"
	"github.com/tunemesh/tunemesh/controlplane"
	"github.com/tunemesh/tunemesh/controlplane/artifacts"
)

// serverFlags are the flags of the command controlplane.
type serverFlags struct {
	bootstrap, plain, leave bool
	replica                 bool
	metrics                 bool
	expect                  int
	name, advertise, url    string
	join                    []string
	secretFile              string
	s3KeyFile, s3SecretFile string
	token                   joinToken
	s3                      artifacts.Config
	logs                    logFlags
}

func newControlPlane() *cobra.Command {
	c := localConfig{}
	f := serverFlags{}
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
		RunE: func(cmd *cobra.Command, _ []string) error { return runControlPlane(cmd, c, &f) },
	}
	flags := cmd.Flags()
	flags.StringVar(&c.dir, "data-dir", "/var/lib/tunemesh/controlplane", "`FOLDER` for the server's data")
	flags.StringVar(&f.name, "name", "", "`name` of this server (default: the host name)")
	flags.StringVar(&c.httpAddr, "http-addr", "127.0.0.1:7700", "`ADDRESS` on which to serve the API and Raft; with --join, the default is the address that reaches the other server")
	flags.StringVar(&f.advertise, "advertise", "", "`HOST[:PORT]` at which other servers and agents reach this server (default: --http-addr)")
	flags.StringVar(&f.url, "url", "", "base `URL` at which clients reach the API (default: from --advertise)")
	flags.StringVar(&c.gossipAddr, "gossip-addr", "", "`ADDRESS` on which to listen for gossip (default: port 7702 of the host in --http-addr)")
	flags.BoolVar(&f.bootstrap, "bootstrap", false, "start a new cluster with this server only")
	flags.IntVar(&f.expect, "bootstrap-expect", 0, "start a new cluster of `N` servers")
	flags.StringSliceVar(&f.join, "join", nil, "`HOST:PORT` of another server; separate several with commas or repeat the flag")
	flags.BoolVar(&f.replica, "read-replica", false, "with --join: serve reads, uploads and streams, but never vote; leaves the cluster on SIGTERM")
	settings.SecretFile(flags, &f.secretFile, "cluster-secret", "`FILE` with the cluster secret from tunemesh token new-cluster, or set TUNEMESH_CLUSTER_SECRET")
	f.token.define(cmd, "server")
	flags.BoolVar(&f.leave, "leave-on-terminate", false, "leave the cluster on SIGTERM, for servers that will not return")
	flags.BoolVar(&f.plain, "plain-http", false, "use no TLS, and a separate port for Raft; only for private networks")
	flags.StringVar(&c.raftAddr, "raft-addr", "", "`ADDRESS` on which to serve Raft with --plain-http (default: port 7701 of the host in --http-addr)")
	flags.StringVar(&f.s3.Endpoint, "s3-endpoint", "", "`HOST:PORT` of an S3 server (default: the embedded object store)")
	flags.StringVar(&f.s3.Public, "s3-public-endpoint", "", "`HOST:PORT` at which agents and clients reach the S3 server, if different")
	settings.SecretFile(flags, &f.s3KeyFile, "s3-access-key", "`FILE` with the access key for the S3 server (default: TUNEMESH_S3_ACCESS_KEY)")
	settings.SecretFile(flags, &f.s3SecretFile, "s3-secret-key", "`FILE` with the secret key for the S3 server (default: TUNEMESH_S3_SECRET_KEY)")
	flags.BoolVar(&f.s3.Secure, "s3-tls", false, "use https for the S3 server")
	flags.BoolVar(&f.metrics, "public-metrics", false, "serve /metrics without a token; otherwise a token with the role metrics is required")
	hostFlag(cmd, &c.allowedHosts)
	redisFlag(cmd, &c.redisURL)
	wordingFlags(cmd, &c.wording)
	eventFlags(cmd, &c.events)
	c.readers.define(cmd)
	f.logs.define(cmd, "info")
	return cmd
}

func runControlPlane(cmd *cobra.Command, c localConfig, f *serverFlags) error {
	log, err := f.logs.logger()
	if err != nil {
		return err
	}
	stop, err := startTracing(cmd.Context(), "tunemesh-controlplane")
	if err != nil {
		return err
	}
	defer stop()
	c.log = log
	defaultAddresses(cmd.Flags().Changed, &c, f.join)
	config, err := serverConfig(c)
	if err != nil {
		return err
	}
	life, end := context.WithCancel(cmd.Context())
	defer end()
	config.Bootstrap, config.Expect, config.Join, config.PlainHTTP = f.bootstrap, f.expect, f.join, f.plain
	config.Name, config.Advertise, config.URL = f.name, f.advertise, f.url
	config.OnLeft, config.PublicMetrics = end, f.metrics
	config.Replica = f.replica
	restart := make(chan struct{}, 1)
	config.OnStoresChanged = func() { restart <- struct{}{} }
	if config.ClusterSecret, err = secretOf(f.secretFile, "TUNEMESH_CLUSTER_SECRET"); err != nil {
		return err
	}
	if len(f.join) > 0 && f.expect == 0 {
		if config.JoinToken, err = f.token.read(cmd); err != nil {
			return err
		}
	}
	if f.s3.Endpoint != "" {
		if f.s3.AccessKey, err = secretOf(f.s3KeyFile, "TUNEMESH_S3_ACCESS_KEY"); err != nil {
			return err
		}
		if f.s3.SecretKey, err = secretOf(f.s3SecretFile, "TUNEMESH_S3_SECRET_KEY"); err != nil {
			return err
		}
		if f.s3.AccessKey == "" || f.s3.SecretKey == "" {
			return exitError{2, errors.New("--s3-endpoint needs TUNEMESH_S3_ACCESS_KEY and TUNEMESH_S3_SECRET_KEY in the environment, or --s3-access-key-file and --s3-secret-key-file")}
		}
		config.S3 = f.s3
	}
	for {
		if again, err := serve(life, cmd, config, restart, f.leave); err != nil || !again {
			return err
		}
	}
}

func openServer(ctx context.Context, c controlplane.Config) (*controlplane.Server, error) {
	server, err := controlplane.Open(ctx, c)
	if errors.Is(err, controlplane.ErrInUse) {
		return nil, app.Invalid("use that one, stop it, or choose another folder with --data-dir", "another server runs in the folder %s", c.Dir)
	}
	var file *fs.PathError
	if errors.As(err, &file) && errors.Is(file, fs.ErrPermission) {
		return nil, app.Invalid("run the command as root, or choose a folder of your own with --data-dir", "%v", err)
	}
	return server, err
}

// serve runs a server until life ends, or until it must restart because the cluster uses another
// object store or event log.
func serve(life context.Context, cmd *cobra.Command, config controlplane.Config, restart <-chan struct{}, leave bool) (again bool, err error) {
	server, err := openServer(life, config)
	if err != nil {
		if errors.Is(err, context.Canceled) && cmd.Context().Err() != nil {
			return false, nil // stopped while waiting for the cluster
		}
		return false, err
	}
	fmt.Fprintf(cmd.OutOrStdout(), "control plane running at %s", server.URL())
	if _, err := os.Stat(server.AdminTokenPath()); err == nil {
		fmt.Fprintf(cmd.OutOrStdout(), "; tokens: %s, %s", server.AdminTokenPath(), server.NodeTokenPath())
	}
	fmt.Fprintln(cmd.OutOrStdout())
	offerFirstAccount(cmd, server)
	select {
	case <-restart:
		return true, server.Close()
	case <-life.Done():
	}
	if (leave || config.Replica) && cmd.Context().Err() != nil {
		depart, limit := server.Leave, 20*time.Second
		if config.Replica { // the cluster may stop at the same time, and forgets replicas anyway
			depart, limit = server.Retire, 10*time.Second
		}
		ctx, cancel := context.WithTimeout(context.Background(), limit)
		defer cancel()
		if err := depart(ctx); err != nil {
			config.Log.Warn("shutting down without leaving the cluster", "err", err)
		}
	}
	return false, server.Close()
}

// defaultAddresses sets the listen addresses that have no flag. A server that joins others listens
// on the address from which it reaches them, so the command from `tunemesh token create` works as
// it is. Gossip and Raft use the host of the API.
func defaultAddresses(set func(flag string) bool, c *localConfig, join []string) {
	if !set("http-addr") && len(join) > 0 {
		if host := localAddress(join[0]); host != "" {
			c.httpAddr = net.JoinHostPort(host, "7700")
		}
	}
	host, _, err := net.SplitHostPort(c.httpAddr)
	if err != nil {
		return // the server reports it
	}
	if !set("gossip-addr") {
		c.gossipAddr = net.JoinHostPort(host, "7702")
	}
	if !set("raft-addr") {
		c.raftAddr = net.JoinHostPort(host, "7701")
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
