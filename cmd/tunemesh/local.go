package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/controlplane"
	"github.com/tunemesh/tunemesh/controlplane/wording"
	"github.com/tunemesh/tunemesh/internal/mesh"
	"github.com/tunemesh/tunemesh/nodeagent"
	"github.com/tunemesh/tunemesh/trainer/bundled"
)

// local is a mesh of one node in this process: a control plane server and a node agent
// that communicate over HTTP, as if they were on two machines.
type local struct {
	server *controlplane.Server
	cancel context.CancelFunc
	node   *nodeagent.Agent
	agent  chan error // the result of the node agent
	gossip *gossip
	export *exported
	cp     *client.Client
}

// localConfig holds the data folder and the addresses of a local mesh.
type localConfig struct {
	dir                            string
	httpAddr, raftAddr, gossipAddr string
	allowedHosts                   []string
	redisURL                       string
	wording                        wording.Config // for the assistant; without an address, off
	events                         controlplane.EventsConfig
	publicMetrics                  bool // of the server
	readers                        readerFlags
	metricsAddr                    string           // of the agent; empty to disable metrics
	stages                         nodeagent.Config // what stages may touch; see stageFlags
	log                            *slog.Logger
}

func serverConfig(c localConfig) (controlplane.Config, error) {
	self, err := os.Executable()
	if err != nil {
		return controlplane.Config{}, fmt.Errorf("find the path of this program: %w", err)
	}
	return controlplane.Config{
		Dir:          c.dir,
		HTTPAddr:     c.httpAddr,
		RaftAddr:     c.raftAddr,
		GossipAddr:   c.gossipAddr,
		AllowedHosts: c.allowedHosts,
		RedisURL:     c.redisURL,
		Events:       c.events,
		S3Child:      []string{self, childS3},
		Models:       map[string]controlplane.BundledModel{bundled.MiniName: {Files: bundled.Mini(), Parameters: bundled.MiniParameters, License: bundled.MiniLicense}},
		DefaultModel: bundled.MiniName,
		Reader:       c.readers.pool(self, c.log),
		Wording:      c.wording,
		Version:      build(),
		Log:          c.log,
	}, nil
}

// startLocal starts a local mesh and waits until it is ready for jobs.
func startLocal(ctx context.Context, c localConfig) (*local, error) {
	log := c.log
	agentDir := filepath.Join(c.dir, "agent")
	if err := openDataFolder(c.dir); err != nil {
		return nil, err
	}
	c.dir = filepath.Join(c.dir, "controlplane")
	config, err := serverConfig(c)
	if err != nil {
		return nil, err
	}
	// TLS is useless here: everything runs in one process on loopback.
	config.PlainHTTP, config.PublicMetrics = true, c.publicMetrics
	config.Bootstrap, config.ElectionTimeout = true, 200*time.Millisecond
	server, err := openServer(ctx, config)
	if err != nil {
		return nil, err
	}
	l := &local{server: server, agent: make(chan error, 1), gossip: &gossip{bind: "127.0.0.1:0", log: log.With("component", "mesh")}}
	token, err := server.NodeToken()
	if err != nil {
		return nil, errors.Join(err, server.Close())
	}
	j := joining{dir: agentDir, servers: []string{server.URL()}, token: token, log: log}
	cp, err := j.join(ctx)
	if err != nil {
		return nil, errors.Join(err, server.Close())
	}
	l.cp = cp
	joined := make(chan struct{})
	registered := sync.OnceFunc(func() { close(joined) })
	settings := c.stages
	settings.Dir, settings.Version, settings.Private = agentDir, version, append(loginFolder(), c.dir)
	settings.StopStagesOnExit = true
	settings.ExitGrace = time.Minute // a user who does not want to wait presses Ctrl-C again
	settings.OnRegistered = func(r api.RegistrationReply) {
		l.gossip.join(r)
		registered()
	}
	settings.GossipKeys, settings.Logger = l.gossip.digest, log.With("component", "nodeagent")
	if l.export, err = exportMetrics(c.metricsAddr, &settings); err != nil {
		return nil, errors.Join(err, server.Close())
	}
	agent, err := nodeagent.New(settings, cp)
	if err == nil {
		err = l.export.serve(agent, l.gossip)
	}
	if err != nil {
		return nil, errors.Join(err, l.export.Close(), server.Close())
	}
	life, cancel := context.WithCancel(context.Background())
	l.cancel, l.node = cancel, agent
	go func() { l.agent <- agent.Run(life) }()
	select {
	case <-joined:
		return l, nil
	case err := <-l.agent:
		l.agent <- err
		return nil, errors.Join(fmt.Errorf("start the node agent: %w", err), l.Close())
	case <-ctx.Done():
		return nil, errors.Join(ctx.Err(), l.Close())
	}
}

// openDataFolder creates the data folder. If stages run as other users, they must pass through it
// to reach their own files. What they may not read lies in closed folders.
func openDataFolder(dir string) error {
	err := os.MkdirAll(dir, 0o755)
	if err == nil && os.Geteuid() == 0 {
		err = letPass(dir)
	}
	if err != nil {
		return fmt.Errorf("data folder: %w", err)
	}
	return nil
}

func letPass(dir string) error {
	info, err := os.Stat(dir)
	if err != nil || info.Mode()&0o001 != 0 {
		return err
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	ours := func(e os.DirEntry) bool { return e.Name() == "controlplane" }
	if len(entries) > 0 && !slices.ContainsFunc(entries, ours) {
		return nil // somebody's home folder, perhaps
	}
	return os.Chmod(dir, info.Mode().Perm()|0o011)
}

// Close stops the agent before the server, which then receives the agent's last reports. Running
// stages save a checkpoint first, unless the user presses Ctrl-C again.
func (l *local) Close() error {
	defer l.stopNowAtSignal()()
	l.cancel()
	err := <-l.agent
	if errors.Is(err, context.Canceled) {
		err = nil
	}
	return errors.Join(err, l.export.Close(), l.gossip.Close(), l.server.Close())
}

// stopNowAtSignal kills the running stages at the next Ctrl-C or SIGTERM. Call end when the mesh
// has stopped.
func (l *local) stopNowAtSignal() (end func()) {
	signals, over, ended := make(chan os.Signal, 1), make(chan struct{}), make(chan struct{})
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() {
		defer close(ended)
		select {
		case <-signals:
			l.node.StopNow()
		case <-over:
		}
	}()
	return func() {
		signal.Stop(signals)
		close(over)
		<-ended
	}
}

// gossip joins the mesh's gossip after the agent has registered. The agent also works without
// gossip, but then its failure is noticed only when its lease expires.
type gossip struct {
	bind string // host:port
	log  *slog.Logger

	mu     sync.Mutex
	member *mesh.Mesh
	keys   [][]byte // the keys of member
	// reported is the digest of the capability that member reports.
	reported string
	closed   bool
}

func (g *gossip) join(r api.RegistrationReply) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed || len(r.GossipPeers) == 0 || len(r.GossipKeys) == 0 {
		return
	}
	document, _ := json.Marshal(r.Node.Capability) // strings and numbers cannot fail
	if g.member == nil {
		m, err := g.open(r, document)
		if err != nil {
			g.log.Warn("cannot join gossip: the node works, but its failure would be noticed only when its lease expires", "error", err)
			return
		}
		g.member, g.reported = m, r.Node.Digest
	}
	if r.Node.Digest != g.reported {
		if err := g.member.SetDocument(document); err != nil {
			g.log.Warn("cannot report the capability through gossip", "error", err)
		}
		g.reported = r.Node.Digest
	}
	if err := g.member.SetKeys(r.GossipKeys); err != nil {
		g.log.Warn("cannot change the gossip keys", "err", err)
		return
	}
	g.keys = r.GossipKeys
}

// digest returns the digest of the current gossip keys, or "" without gossip.
func (g *gossip) digest() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.member == nil || len(g.keys) == 0 {
		return ""
	}
	return api.GossipKeysDigest(g.keys)
}

func (g *gossip) open(r api.RegistrationReply, document []byte) (*mesh.Mesh, error) {
	host, port, err := net.SplitHostPort(g.bind)
	if err != nil {
		return nil, fmt.Errorf("gossip address: %w", err)
	}
	number, err := strconv.Atoi(port)
	if err != nil {
		return nil, fmt.Errorf("gossip address %q: the port is not a number", g.bind)
	}
	return mesh.Open(mesh.Config{
		Name: r.Node.ID, BindAddr: host, BindPort: number, Key: r.GossipKeys[0], Join: r.GossipPeers,
		Role: mesh.RoleAgent, Document: document, Logger: g.log,
	})
}

// seen returns the number of gossip members by role, or nil before the agent has joined.
func (g *gossip) seen() map[string]int {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.member == nil {
		return nil
	}
	out := map[string]int{"server": 0, "agent": 0}
	for _, m := range g.member.Members() {
		if m.Role&mesh.RoleServer != 0 {
			out["server"]++
		} else {
			out["agent"]++
		}
	}
	return out
}

// Close leaves gossip.
func (g *gossip) Close() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.closed = true
	if g.member == nil {
		return nil
	}
	return g.member.Close()
}

// readToken reads a token or another secret from a file.
func readToken(path string) (string, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return "", fmt.Errorf("read the secret: %w", err)
	}
	return strings.TrimSpace(string(data)), nil
}

// hostFlag defines --allowed-host.
func hostFlag(cmd *cobra.Command, names *[]string) {
	cmd.Flags().StringSliceVar(names, "allowed-host", nil, "further `NAME` at which clients may reach the API, such as that of a proxy; *.example.org allows all names that end so; can be repeated")
}

// wordingFlags define which language model words the assistant's answers.
func wordingFlags(cmd *cobra.Command, c *wording.Config) {
	f := cmd.Flags()
	f.StringVar(&c.URL, "ollama-url", "", "`URL` of an Ollama server that words the assistant's answers, such as http://127.0.0.1:11434 (default: the rules word them)")
	f.StringVar(&c.Model, "ollama-model", wording.DefaultModel, "`model` in Ollama that words the answers")
}

// redisFlag defines --redis-url.
func redisFlag(cmd *cobra.Command, url *string) {
	cmd.Flags().StringVar(url, "redis-url", "", "`URL` of a Redis server for the event log: redis://, redis+sentinel:// or redis+cluster://, with rediss for TLS; keep a password out of the process list with TUNEMESH_REDIS_URL (default: this server's disk)")
}
