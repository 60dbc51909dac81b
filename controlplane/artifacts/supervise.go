package artifacts

import (
	"context"
	"encoding/json"
	"log/slog"
	"os/exec"
	"runtime"
	"time"

	"github.com/tunemesh/tunemesh/internal/wait"
)

// Restarts of the child wait between restartFirst and restartMax. A child that ran for longer
// than healthyAfter resets the wait.
const (
	restartFirst = 100 * time.Millisecond
	restartMax   = 5 * time.Second
	healthyAfter = 30 * time.Second
)

// supervise keeps the child running until ctx ends.
func (e *Embedded) supervise(ctx context.Context) {
	defer close(e.done)
	// Linux ties the parent-death signal to the thread that forked, so this
	// goroutine keeps its thread.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	pause := restartFirst
	for {
		began := time.Now()
		err := e.runOnce(ctx)
		if ctx.Err() != nil {
			return
		}
		if time.Since(began) > healthyAfter {
			pause = restartFirst
		}
		e.log.Warn("embedded object store exited; restarting it", "error", err, "retry_in", pause)
		if wait.Sleep(ctx, pause) != nil {
			return
		}
		pause = min(2*pause, restartMax)
	}
}

// runOnce starts the child and waits for its end.
func (e *Embedded) runOnce(ctx context.Context) error {
	line, err := json.Marshal(e.serverConfig)
	if err != nil {
		return err
	}
	cmd := exec.Command(e.cmd[0], e.cmd[1:]...)
	isolate(cmd)
	cmd.Stdout = lineLogger{e.log}
	cmd.Stderr = lineLogger{e.log}
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	e.setPID(cmd.Process.Pid)
	defer e.setPID(0)
	if _, err := stdin.Write(append(line, '\n')); err != nil {
		e.log.Warn("cannot send the config to the embedded object store", "error", err)
	}
	finished := make(chan struct{})
	released := make(chan struct{})
	go func() {
		defer close(released)
		select {
		case <-finished:
			return
		case <-ctx.Done():
		}
		_ = stdin.Close() // makes the child exit
		select {
		case <-finished:
		case <-time.After(5 * time.Second):
			_ = cmd.Process.Kill()
		}
	}()
	err = cmd.Wait()
	close(finished)
	<-released
	return err
}

func (e *Embedded) setPID(pid int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.pid = pid
}

// lineLogger writes the child's output to the log.
type lineLogger struct{ log *slog.Logger }

func (l lineLogger) Write(p []byte) (int, error) {
	l.log.Info("embedded object store", "output", string(p))
	return len(p), nil
}
