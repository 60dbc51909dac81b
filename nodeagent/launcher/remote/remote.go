package remote

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"sync"
	"time"

	"github.com/shirou/gopsutil/v4/disk"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/internal/atomicfile"
	"github.com/tunemesh/tunemesh/nodeagent/launcher"
)

// Config configures a Launcher.
type Config struct {
	// Dir is a folder for the certificate and the list of tasks.
	Dir string
	// Listen is the address on which to wait for workers, HOST:PORT.
	Listen string
	// Advertise is the HOST:PORT at which workers reach it; Listen by default.
	Advertise string
	// LostAfter is how long a worker may be silent whose machine the cluster has lost; 1 minute by
	// default.
	LostAfter time.Duration
	// MinFreeBytes is the disk space that workers leave free, because the agent and all other stages
	// need some; 256 MiB by default.
	MinFreeBytes uint64
	Logger       *slog.Logger
}

// Launcher runs commands on the machines of a cluster. It implements launcher.Launcher and
// launcher.Queue.
type Launcher struct {
	cfg     Config
	backend Backend
	pin     string
	server  *http.Server
	served  chan struct{} // closed when the server has ended
	address string
	relay   *relay

	mu    sync.Mutex
	tasks map[string]*task
}

// Open starts to listen for workers. Call Close at the end; commands keep running.
func Open(c Config, b Backend) (*Launcher, error) {
	if err := os.MkdirAll(filepath.Join(c.Dir, "tasks"), 0o700); err != nil {
		return nil, fmt.Errorf("remote: %w", err)
	}
	c.LostAfter, c.MinFreeBytes = cmp.Or(c.LostAfter, time.Minute), cmp.Or(c.MinFreeBytes, 256<<20)
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	cert, err := loadCertificate(filepath.Join(c.Dir, "certificate.pem"))
	if err != nil {
		return nil, err
	}
	l := &Launcher{cfg: c, backend: b, pin: pinOf(cert.Leaf), served: make(chan struct{}), address: c.Advertise, tasks: map[string]*task{}}
	if l.relay, err = l.openRelay(); err != nil {
		return nil, err
	}
	listener, err := net.Listen("tcp", c.Listen)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("remote: listen for workers: %w", err), l.relay.close())
	}
	if l.address == "" {
		l.address = listener.Addr().String()
	}
	l.server = &http.Server{
		Handler: l.handler(), TLSConfig: &tls.Config{MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{cert}},
		ReadHeaderTimeout: 10 * time.Second, IdleTimeout: 2 * time.Minute, ErrorLog: slog.NewLogLogger(c.Logger.Handler(), slog.LevelDebug),
	}
	go func() {
		defer close(l.served)
		if err := l.server.ServeTLS(listener, "", ""); !errors.Is(err, http.ErrServerClosed) {
			c.Logger.Error("workers can no longer reach this agent", "error", err)
		}
	}()
	return l, nil
}

// Close stops listening. Workers keep running and wait for the next agent.
func (l *Launcher) Close() error {
	err := errors.Join(l.server.Close(), l.relay.close())
	<-l.served
	if c, ok := l.backend.(io.Closer); ok {
		err = errors.Join(err, c.Close())
	}
	return err
}

// Address returns the HOST:PORT at which workers reach this agent.
func (l *Launcher) Address() string { return l.address }

// Name implements launcher.Launcher.
func (l *Launcher) Name() string { return l.backend.Name() }

// Isolation says what keeps stages away from the cluster's machines.
func (l *Launcher) Isolation() api.Isolation { return l.backend.Isolation() }

// Capability returns the cluster as one large node. If the cluster does not respond, it returns the
// last response.
func (l *Launcher) Capability(ctx context.Context, dir string) api.Capability {
	path := filepath.Join(l.cfg.Dir, "capability.json")
	c, err := l.backend.Capability(ctx)
	if usage, err := disk.UsageWithContext(ctx, dir); err == nil {
		c.DiskBytes = int64(usage.Free) // all files of the stages pass through this machine
	}
	if err == nil {
		_ = atomicfile.WriteRecord(path, c)
		return c
	}
	l.cfg.Logger.Warn("cannot ask the cluster for its capacity", "cluster", l.Name(), "error", err)
	if data, err := os.ReadFile(path); err == nil {
		_ = json.Unmarshal(data, &c)
	}
	return c
}

// Start implements launcher.Launcher. The task is submitted by Wait, which repeats it until the
// cluster responds.
func (l *Launcher) Start(_ context.Context, spec launcher.Spec) (launcher.Handle, error) {
	l.forget()
	random := make([]byte, 36)
	_, _ = rand.Read(random) // never fails
	d := description{Name: fmt.Sprintf("tunemesh-%d-%s", spec.Elsewhere.Fence, hex.EncodeToString(random[:4])),
		Key: hex.EncodeToString(random[4:]), Spec: spec}
	// The list comes first: a task that is not in it has never been submitted.
	err := atomicfile.WriteFile(filepath.Join(l.cfg.Dir, "tasks", d.Name), []byte(spec.Dir), 0o600)
	if err == nil {
		err = writeFile(spec.Dir, taskFile, d)
	}
	if err != nil {
		return launcher.Handle{}, fmt.Errorf("remote: start: %w", err)
	}
	return l.Find(spec.Dir)
}

const handleVersion = 1

// Find implements launcher.Launcher.
func (l *Launcher) Find(dir string) (launcher.Handle, error) {
	t, err := openTask(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return launcher.Handle{}, launcher.ErrNotStarted
	}
	if err != nil {
		return launcher.Handle{}, err
	}
	data, err := json.Marshal(t.Name)
	return launcher.Handle{Launcher: l.Name(), Version: handleVersion, Data: data}, err
}

func (l *Launcher) open(h launcher.Handle) (*task, error) {
	var name string
	if h.Launcher != l.Name() || h.Version != handleVersion {
		return nil, fmt.Errorf("remote: the stage was started by the launcher %s, version %d, but this agent uses %s, version %d: restart the agent with --launcher %s until the stage has ended",
			h.Launcher, h.Version, l.Name(), handleVersion, h.Launcher)
	}
	if err := json.Unmarshal(h.Data, &name); err != nil {
		return nil, fmt.Errorf("remote: handle: %w", err)
	}
	return l.task(name)
}

// errOver is returned for tasks that nobody needs any more.
var errOver = errors.New("remote: the task is over")

// taskName matches the names that Start gives.
var taskName = regexp.MustCompile(`^[a-z0-9-]{1,64}$`)

// task returns a task by its name.
func (l *Launcher) task(name string) (*task, error) {
	if !taskName.MatchString(name) {
		return nil, errOver
	}
	listed := filepath.Join(l.cfg.Dir, "tasks", name)
	l.mu.Lock()
	defer l.mu.Unlock()
	t := l.tasks[name]
	if t == nil {
		dir, err := os.ReadFile(listed)
		if errors.Is(err, fs.ErrNotExist) {
			return nil, errOver
		}
		if err == nil {
			t, err = openTask(string(dir))
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
	if t != nil {
		if _, err := os.Stat(filepath.Join(t.dir(), taskFile)); !errors.Is(err, fs.ErrNotExist) {
			l.tasks[name] = t
			return t, nil
		}
	}
	// The agent has deleted the attempt.
	delete(l.tasks, name)
	_ = os.Remove(listed)
	return nil, errOver
}

// forget removes the tasks from the list whose attempts the agent has deleted.
func (l *Launcher) forget() {
	entries, _ := os.ReadDir(filepath.Join(l.cfg.Dir, "tasks")) // they only take a little space
	for _, e := range entries {
		_, _ = l.task(e.Name())
	}
}

// Recover implements launcher.Launcher.
func (l *Launcher) Recover(h launcher.Handle) (launcher.Status, error) {
	t, err := l.open(h)
	if err != nil {
		return "", err
	}
	if e, ok, err := t.exit(); err != nil || ok {
		if e.Gone {
			return launcher.StatusGone, err
		}
		return launcher.StatusExited, err
	}
	return launcher.StatusRunning, nil
}

// Stop implements launcher.Launcher.
func (l *Launcher) Stop(h launcher.Handle, grace time.Duration) error {
	t, err := l.open(h)
	if errors.Is(err, errOver) {
		return nil
	}
	if err != nil {
		return err
	}
	defer t.notify()
	return writeFile(t.dir(), stopFile, stopOrder{At: time.Now().UTC(), Grace: grace})
}

// Kill implements launcher.Launcher.
func (l *Launcher) Kill(h launcher.Handle) error { return l.Stop(h, 0) }

// Waits implements launcher.Queue.
func (l *Launcher) Waits(h launcher.Handle) string {
	t, err := l.open(h)
	if err != nil || t.isRunning() {
		return ""
	}
	if _, ended, _ := t.exit(); ended {
		return ""
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return cmp.Or(t.doing, t.queued, "waits for "+l.Name()+" to start it")
}

// lost returns how a command ended whose worker is gone.
func lost(fault *contract.Error) launcher.Exit {
	// Files arrive completely or not at all, and the result last of all, so they can be trusted.
	return launcher.Exit{Gone: true, SameBoot: true, Fault: fault, EndedAt: time.Now().UTC()}
}
