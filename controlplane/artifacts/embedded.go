package artifacts

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/tunemesh/tunemesh/internal/atomicfile"
	"github.com/tunemesh/tunemesh/internal/wait"
)

// EmbeddedConfig configures the embedded object store.
type EmbeddedConfig struct {
	Dir string // created if missing; holds keys, port and buckets
	// Command starts the store's process: a program that calls s3server.Main.
	Command []string
	Log     *slog.Logger
	// Ready limits the wait for the first response; 0 means 20 s.
	Ready time.Duration
	// Sidecar keeps object metadata in separate files even if the file system has extended
	// attributes. It is read only when Dir is new.
	Sidecar bool
}

// Embedded is an object store in a child process that is restarted when it ends.
type Embedded struct {
	config       Config
	serverConfig ServerConfig
	cmd          []string
	log          *slog.Logger

	stop context.CancelFunc
	done chan struct{}

	mu  sync.Mutex
	pid int
}

// identity is kept on disk, so that presigned URLs stay valid after a restart.
type identity struct {
	AccessKey string `json:"access_key"`
	SecretKey string `json:"secret_key"`
	Port      int    `json:"port"`
	// Sidecar is true if metadata lies in separate files, because the file system had no
	// extended attributes when the store was created.
	Sidecar bool `json:"sidecar,omitempty"`
}

// StartEmbedded starts the child and returns once it responds to requests.
func StartEmbedded(ctx context.Context, c EmbeddedConfig) (*Embedded, error) {
	if len(c.Command) == 0 {
		return nil, errors.New("artifacts: no command given to start the embedded object store")
	}
	if c.Log == nil {
		c.Log = slog.Default()
	}
	if c.Ready == 0 {
		c.Ready = 20 * time.Second
	}
	dir, err := filepath.Abs(c.Dir)
	if err != nil {
		return nil, fmt.Errorf("artifacts: %s: %w", c.Dir, err)
	}
	data := filepath.Join(dir, "data")
	if err := os.MkdirAll(data, 0o700); err != nil {
		return nil, fmt.Errorf("artifacts: create %s: %w", data, err)
	}
	id, err := loadIdentity(filepath.Join(dir, "identity.json"), func() bool { return c.Sidecar || !xattrsWork(data) })
	if err != nil {
		return nil, err
	}
	o := ServerConfig{Data: data, Address: fmt.Sprintf("127.0.0.1:%d", id.Port), AccessKey: id.AccessKey, SecretKey: id.SecretKey}
	if id.Sidecar {
		o.Sidecar = filepath.Join(dir, "meta")
		if err := os.MkdirAll(o.Sidecar, 0o700); err != nil {
			return nil, fmt.Errorf("artifacts: create %s: %w", o.Sidecar, err)
		}
	}
	life, stop := context.WithCancel(context.Background())
	e := &Embedded{
		config:       Config{Endpoint: o.Address, AccessKey: id.AccessKey, SecretKey: id.SecretKey},
		serverConfig: o, cmd: c.Command, log: c.Log, stop: stop, done: make(chan struct{}),
	}
	go e.supervise(life)
	ctx, cancel := context.WithTimeout(ctx, c.Ready)
	defer cancel()
	if err := e.awaitReady(ctx); err != nil {
		return nil, errors.Join(err, e.Close())
	}
	return e, nil
}

// Config returns how to reach the embedded store.
func (e *Embedded) Config() Config { return e.config }

// PID returns the child's process ID, or 0 while it is not running.
func (e *Embedded) PID() int {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.pid
}

// Close stops the child and waits for it.
func (e *Embedded) Close() error {
	e.stop()
	<-e.done
	return nil
}

// awaitReady retries until the store responds to a signed request.
func (e *Embedded) awaitReady(ctx context.Context) error {
	for {
		s, err := Open(ctx, e.config)
		if err == nil {
			s.Close()
			return nil
		}
		if wait.Sleep(ctx, 25*time.Millisecond) != nil {
			return fmt.Errorf("artifacts: the embedded object store does not respond on %s: %w", e.config.Endpoint, err)
		}
	}
}

// loadIdentity reads keys and port from file, or creates them. A port that is in use is
// replaced. This invalidates URLs signed for the old port, but agents then request new ones.
func loadIdentity(file string, sidecar func() bool) (identity, error) {
	var id identity
	old, err := os.ReadFile(file)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		id = identity{AccessKey: "TM" + rand.Text()[:18], SecretKey: rand.Text() + rand.Text(), Sidecar: sidecar()}
	case err != nil:
		return id, fmt.Errorf("artifacts: read the object store's keys: %w", err)
	default:
		if err := json.Unmarshal(old, &id); err != nil || id.AccessKey == "" {
			return id, fmt.Errorf("artifacts: %s is damaged (%v): remove it to create new keys; this keeps the data", file, err)
		}
	}
	if id.Port, err = usablePort(id.Port); err != nil {
		return id, err
	}
	next, err := json.Marshal(id)
	if err != nil {
		return id, fmt.Errorf("artifacts: encode the object store's keys: %w", err)
	}
	if string(next) == string(old) {
		return id, nil
	}
	if err := atomicfile.WriteFile(file, next, 0o600); err != nil {
		return id, fmt.Errorf("artifacts: write %s: %w", file, err)
	}
	return id, nil
}

// usablePort returns port if it is free, or else another free port. Another process may still
// take it first. The supervisor then keeps trying.
func usablePort(port int) (int, error) {
	l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
	if err != nil && port != 0 {
		l, err = net.Listen("tcp", "127.0.0.1:0")
	}
	if err != nil {
		return 0, fmt.Errorf("artifacts: no port to listen on: %w", err)
	}
	port = l.Addr().(*net.TCPAddr).Port
	return port, l.Close()
}
