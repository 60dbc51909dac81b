//go:build linux || darwin

package launcher

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tunemesh/tunemesh/internal/atomicfile"
	"github.com/tunemesh/tunemesh/internal/wait"
	"github.com/tunemesh/tunemesh/nodeagent/stagefile"
)

// Local starts commands on this machine. Each has a shim process with its own session, so that
// the agent can be killed and replaced while the commands run.
type Local struct {
	executable string
	poll       time.Duration

	mu sync.Mutex
	// children are the shims that this process started and has not reaped. It must not wait for
	// any other process: the PID may have been reused.
	children map[int]bool
	// due says by when the commands that were asked to stop must have ended, by their folders.
	due map[string]time.Time
}

// NewLocal returns a launcher that runs "executable shim DIR" as the shim.
func NewLocal(executable string) *Local {
	return &Local{executable: executable, poll: 30 * time.Millisecond, children: map[int]bool{}, due: map[string]time.Time{}}
}

// Name implements Launcher.
func (l *Local) Name() string { return "local" }

// localHandle is the data in a Handle.
type localHandle struct {
	Dir string `json:"dir"`
	claim
}

// Start implements Launcher.
func (l *Local) Start(ctx context.Context, spec Spec) (Handle, error) {
	spec.Env = append(slices.Clone(spec.Env), EnvLaunch+"="+spec.Dir)
	if err := atomicfile.WriteRecord(filepath.Join(spec.Dir, specFile), spec); err != nil {
		return Handle{}, fmt.Errorf("launcher: %w", err)
	}
	log, err := os.OpenFile(filepath.Join(spec.Dir, logFile), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o640)
	if err != nil {
		return Handle{}, fmt.Errorf("launcher: %w", err)
	}
	defer log.Close()
	cmd := exec.Command(l.executable, "shim", spec.Dir)
	cmd.Dir = spec.Dir
	cmd.Stdout, cmd.Stderr = log, log
	cmd.Env = spec.Env // keeps the agent's secrets from the shim too
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		return Handle{}, fmt.Errorf("launcher: start the shim: %w", err)
	}
	pid := cmd.Process.Pid
	l.mu.Lock()
	l.children[pid] = true
	l.mu.Unlock()
	_ = cmd.Process.Release() // reap waits for it by PID

	deadline := time.Now().Add(15 * time.Second)
	for {
		if c, err := readClaim(spec.Dir); err == nil && (c.Child != 0 || l.ended(spec.Dir)) {
			return newHandle(spec.Dir, c)
		}
		if l.reap(pid) {
			// The shim has exited, so Find's answer is final. If it claimed the start but did
			// not get further, Find returns a handle, and Wait then reports Gone.
			h, err := l.Find(spec.Dir)
			if err != nil {
				tail, _ := stagefile.ReadFile(filepath.Join(spec.Dir, logFile))
				err = fmt.Errorf("%w: output of the shim: %s", err, lastBytes(tail, 500))
			}
			return h, err
		}
		if ctx.Err() != nil || time.Now().After(deadline) {
			if h, err := l.Find(spec.Dir); err == nil {
				return h, nil // it claimed the start at the last moment
			}
			return Handle{}, errors.Join(ctx.Err(), errors.New("launcher: the shim did not start in time"))
		}
		time.Sleep(2 * time.Millisecond)
	}
}

func (l *Local) ended(dir string) bool {
	_, ok, err := readExit(dir)
	return ok && err == nil
}

// Find implements Launcher. If the folder has no claim, it writes a tombstone. A shim that is
// still starting finds it and exits.
func (l *Local) Find(dir string) (Handle, error) {
	c, err := readClaim(dir)
	if errors.Is(err, fs.ErrNotExist) {
		err = takeClaim(dir, claim{Version: handleVersion, Tombstone: true, At: time.Now().UTC()})
		if errors.Is(err, fs.ErrExist) {
			c, err = readClaim(dir)
		} else if err == nil {
			return Handle{}, ErrNotStarted
		}
	}
	if err != nil {
		return Handle{}, fmt.Errorf("launcher: find the command in %s: %w", dir, err)
	}
	if c.Tombstone {
		return Handle{}, ErrNotStarted
	}
	return newHandle(dir, c)
}

func newHandle(dir string, c claim) (Handle, error) {
	data, err := json.Marshal(localHandle{Dir: dir, claim: c})
	if err != nil {
		return Handle{}, fmt.Errorf("launcher: %w", err)
	}
	return Handle{Launcher: "local", Version: handleVersion, Data: data}, nil
}

func (l *Local) open(h Handle) (localHandle, error) {
	var in localHandle
	if h.Launcher != "local" || h.Version != handleVersion {
		return in, fmt.Errorf("launcher: unsupported handle: launcher %q version %d, want local version %d", h.Launcher, h.Version, handleVersion)
	}
	if err := json.Unmarshal(h.Data, &in); err != nil {
		return in, fmt.Errorf("launcher: handle: %w", err)
	}
	return in, nil
}

// Recover implements Launcher.
func (l *Local) Recover(h Handle) (Status, error) {
	in, err := l.open(h)
	if err != nil {
		return "", err
	}
	l.reap(in.PID)
	// Check the process first: the shim writes the exit record before it exits. In the other
	// order both checks could miss it.
	running := l.alive(in)
	if _, ok, err := readExit(in.Dir); err != nil || ok {
		return StatusExited, err
	}
	if running {
		return StatusRunning, nil
	}
	return StatusGone, nil
}

// Wait implements Launcher.
func (l *Local) Wait(ctx context.Context, h Handle) (Exit, error) {
	in, err := l.open(h)
	if err != nil {
		return Exit{}, err
	}
	for {
		status, err := l.Recover(h)
		// A command with the user id of its shim can kill or suspend it, or forge its files. So whatever
		// the shim says, nothing of the command may be left afterwards.
		if over := err != nil || status != StatusRunning; l.overdue(in.Dir, over) || over {
			sweep(in)
			_ = l.signal(in, unix.SIGCONT)
		}
		if err != nil {
			return Exit{}, err
		}
		switch status {
		case StatusExited:
			l.awaitReap(ctx, in.PID)
			exit, _, err := readExit(in.Dir)
			return exit, err
		case StatusGone:
			return Exit{Gone: true, SameBoot: in.BootID == bootID(), StartedAt: in.At, EndedAt: time.Now().UTC()}, nil
		}
		if err := wait.Sleep(ctx, l.poll); err != nil {
			return Exit{}, err
		}
	}
}

// Stop implements Launcher.
func (l *Local) Stop(h Handle, grace time.Duration) error {
	in, err := l.open(h)
	if err != nil {
		return err
	}
	l.mu.Lock()
	l.due[in.Dir] = time.Now().Add(grace + shimPatience)
	l.mu.Unlock()
	// The shim reads the grace when it gets the signal. Without the file, it uses a default.
	if err = atomicfile.WriteFile(filepath.Join(in.Dir, graceFile), []byte(grace.String()), 0o640); err != nil {
		err = fmt.Errorf("launcher: stop: %w", err)
	}
	return errors.Join(err, l.signal(in, unix.SIGTERM), l.signal(in, unix.SIGCONT))
}

// Kill implements Launcher. It goes through the shim, which then writes an exit record.
func (l *Local) Kill(h Handle) error {
	if in, err := l.open(h); err == nil && !l.alive(in) {
		sweep(in)
		return nil
	}
	return l.Stop(h, 0)
}

// shimPatience is how long after the grace Wait kills a command itself.
const shimPatience = 2 * time.Second

// overdue reports whether a command should have ended by now, at most once per shimPatience. It forgets
// a command that is over.
func (l *Local) overdue(dir string, over bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	due, ok := l.due[dir]
	if over {
		delete(l.due, dir)
	}
	if over || !ok || time.Now().Before(due) {
		return false
	}
	l.due[dir] = time.Now().Add(shimPatience)
	return true
}

// signal sends a signal to the shim, if it still runs.
func (l *Local) signal(in localHandle, s unix.Signal) error {
	if !l.alive(in) {
		return nil
	}
	if err := unix.Kill(in.PID, s); !errors.Is(err, unix.ESRCH) {
		return err
	}
	return nil
}

// alive reports whether the shim runs. A PID can be reused, so boot ID and start time must
// match too.
func (l *Local) alive(in localHandle) bool {
	if in.PID <= 0 || in.BootID != bootID() {
		return false
	}
	start, err := startTime(in.PID)
	return err == nil && start == in.Start
}

// reap collects the exit status of a shim that this process started. It reports whether the
// shim has exited.
func (l *Local) reap(pid int) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.children[pid] {
		return false
	}
	var ws unix.WaitStatus
	got, err := unix.Wait4(pid, &ws, unix.WNOHANG, nil)
	if got == pid || errors.Is(err, unix.ECHILD) {
		delete(l.children, pid)
		return true
	}
	return false
}

// awaitReap reaps a shim that is about to exit, so that no zombie stays behind. The shim writes the
// exit record just before it exits.
func (l *Local) awaitReap(ctx context.Context, pid int) {
	for range 100 {
		l.mu.Lock()
		ours := l.children[pid]
		l.mu.Unlock()
		if !ours || l.reap(pid) || ctx.Err() != nil {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
}

func lastBytes(b []byte, n int) string { return string(b[max(0, len(b)-n):]) }
