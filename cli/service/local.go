package service

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane"
)

// local is a mesh of one node in this process: a control plane server and a node agent
// that communicate over HTTP, as if they were on two machines.
type local struct {
	server *controlplane.Server
	node   *node
	stop   context.CancelFunc // stops the node
	ended  chan error         // the result of the node
}

// localConfig describes a local mesh. The server and the node each get a folder in dir.
type localConfig struct {
	dir    string
	server serverConfig
	node   nodeConfig
}

// startLocal starts a local mesh and waits until it is ready for jobs.
func startLocal(ctx context.Context, c localConfig) (*local, error) {
	if err := openDataFolder(c.dir); err != nil {
		return nil, err
	}
	c.server.Dir, c.node.Dir = filepath.Join(c.dir, "controlplane"), filepath.Join(c.dir, "agent")
	server, err := c.server.open(ctx)
	if err != nil {
		return nil, err
	}
	token, err := server.NodeToken()
	if err != nil {
		return nil, errors.Join(err, server.Close())
	}
	v, log := c.server.Version, c.server.Log
	j := joining{dir: c.node.Dir, version: v.Version, servers: []string{server.URL()}, token: token, log: log}
	cp, err := j.join(ctx)
	if err != nil {
		return nil, errors.Join(err, server.Close())
	}
	joined := make(chan struct{})
	registered := sync.OnceFunc(func() { close(joined) })
	c.node.OnRegistered = func(api.RegistrationReply) { registered() }
	c.node.Private, c.node.Logger, c.node.gossipAddr = []string{c.server.Dir}, log.With("component", "nodeagent"), anyPort
	c.node.StopStagesOnExit = true
	c.node.ExitGrace = time.Minute // a user who does not want to wait presses Ctrl-C again
	node, err := c.node.open(cp, v, log)
	if err != nil {
		return nil, errors.Join(err, server.Close())
	}
	life, stop := context.WithCancel(context.Background())
	l := &local{server: server, node: node, stop: stop, ended: make(chan error, 1)}
	go func() { l.ended <- node.run(life) }()
	select {
	case <-joined:
		return l, nil
	case err := <-l.ended:
		stop()
		return nil, errors.Join(fmt.Errorf("start the node agent: %w", err), server.Close())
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
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	defer signal.Stop(signals)
	l.stop()
	var err error
	select {
	case err = <-l.ended:
	case <-signals:
		l.node.StopNow()
		err = <-l.ended
	}
	return errors.Join(err, l.server.Close())
}
