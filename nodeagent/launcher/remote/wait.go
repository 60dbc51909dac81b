package remote

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/internal/wait"
	"github.com/tunemesh/tunemesh/nodeagent/launcher"
)

// Wait implements launcher.Launcher. It submits the task if that has not happened yet, follows it in
// the cluster, and decides when its worker is lost.
func (l *Launcher) Wait(ctx context.Context, h launcher.Handle) (launcher.Exit, error) {
	t, err := l.open(h)
	if err != nil {
		return launcher.Exit{}, err
	}
	following, end := context.WithCancel(ctx)
	var group sync.WaitGroup
	defer group.Wait()
	defer end()
	states := make(chan State)
	group.Go(func() { l.follow(following, t, states) })
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	var state State
	for {
		changed := t.change()
		exit, ended, err := t.exit()
		if ended || err != nil {
			return exit, err
		}
		if exit, ended, err = l.judge(t, state); err != nil {
			return exit, err
		}
		if ended {
			l.abandon(ctx, t)
			if err := t.end(exit); err != nil {
				return exit, err
			}
			continue
		}
		select {
		case <-ctx.Done():
			return launcher.Exit{}, ctx.Err()
		case state = <-states:
		case <-changed:
		case <-tick.C:
		}
	}
}

// judge decides whether a task is over whose worker has not said so.
func (l *Launcher) judge(t *task, state State) (launcher.Exit, bool, error) {
	var order stopOrder
	stopping, err := readFile(t.dir(), stopFile, &order)
	if err != nil {
		return launcher.Exit{}, false, err
	}
	var owner claimed
	started, err := readFile(t.dir(), workerFile, &owner)
	if err != nil {
		return launcher.Exit{}, false, err
	}
	silence := t.silence()
	interrupted := func(code, format string, args ...any) (launcher.Exit, bool, error) {
		return lost(Interrupted(code, format, args...)), true, nil
	}
	patience := t.Spec.Elsewhere.Patience
	switch {
	case stopping && !started:
		// No worker may start any more. If one has started just now, it gets the order.
		owner, err := t.claim(claimed{Tombstone: true, At: time.Now().UTC()})
		return launcher.Exit{Stopped: true, Signal: "SIGTERM", EndedAt: time.Now().UTC()}, err == nil && owner.Tombstone, err
	case stopping && time.Since(order.At) > order.Grace+stopMargin && silence > stopMargin:
		return launcher.Exit{Stopped: true, Signal: "SIGKILL", EndedAt: time.Now().UTC()}, true, nil
	case state.Phase == Ended:
		if _, reported, err := t.exit(); reported || err != nil {
			return launcher.Exit{}, false, err // it said so just before it ended
		}
		if state.Fault != nil {
			return lost(state.Fault), true, nil
		}
		return interrupted("WORKER_LOST", "%s ended the stage's worker, or removed it", l.Name())
	case state.Phase == Unreachable && silence > l.cfg.LostAfter:
		return interrupted("WORKER_LOST", "%s has lost the machine %s, which ran the stage", l.Name(), owner.Host)
	case started && patience > 0 && silence > patience+stopMargin:
		return interrupted("WORKER_LOST", "the stage's worker on %s has been silent for %s", owner.Host, silence.Round(time.Second))
	}
	return launcher.Exit{}, false, nil
}

// abandon removes a task from the cluster. If that fails, its worker ends when it asks for orders.
func (l *Launcher) abandon(ctx context.Context, t *task) {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	if err := l.backend.Stop(ctx, t.Name); err != nil {
		l.cfg.Logger.Warn("cannot remove a task from the cluster; its worker ends by itself", "task", t.Name, "error", err)
	}
}

// follow submits the task and passes on its states until it has ended.
func (l *Launcher) follow(ctx context.Context, t *task, states chan<- State) {
	log := l.cfg.Logger.With("task", t.Name, "job", t.Spec.Elsewhere.Job, "stage", t.Spec.Elsewhere.Stage)
	pass := func(s State) {
		t.mu.Lock()
		t.queued = s.Reason
		t.mu.Unlock()
		select {
		case states <- s:
		case <-ctx.Done():
		}
	}
	unavailable := func(n int, err error) {
		if n == 0 && ctx.Err() == nil {
			log.Warn("the cluster does not respond; trying again", "cluster", l.Name(), "error", err)
		}
		if !t.isRunning() {
			t.mu.Lock()
			t.queued = fmt.Sprintf("%s does not respond: %v", l.Name(), err)
			t.mu.Unlock()
		}
		_ = wait.Sleep(ctx, min(time.Second<<min(n, 5), 15*time.Second))
	}
	var done struct{}
	for n := 0; ctx.Err() == nil; n++ {
		if there, _ := readFile(t.dir(), submittedFile, &done); there {
			break
		}
		e := t.Spec.Elsewhere
		err := l.backend.Submit(ctx, Task{
			Name: t.Name, Ticket: Ticket{Server: "https://" + l.address, Task: t.Name, Pin: l.pin, Key: t.Key}.String(),
			Job: e.Job, Stage: e.Stage, Attempt: e.Attempt, Fence: e.Fence,
			CPUCores: e.CPUCores, MemoryBytes: e.MemoryBytes, GPUs: e.GPUs, Priority: e.Priority,
		})
		var fault *contract.Error
		switch {
		case err == nil:
			if err := writeFile(t.dir(), submittedFile, done); err != nil {
				log.Warn("cannot record that a task was submitted; it is submitted again after a restart", "error", err)
			}
			log.Info("task submitted", "cluster", l.Name())
		case errors.As(err, &fault):
			pass(State{Phase: Ended, Fault: fault})
			return
		default:
			unavailable(n, err)
			continue
		}
		break
	}
	var last State
	for n := 0; ctx.Err() == nil; {
		state, err := l.backend.Await(ctx, t.Name, last)
		if err != nil {
			unavailable(n, err)
			n++
			continue
		}
		n = 0
		if !state.same(last) {
			log.Debug("task changed", "phase", state.Phase, "reason", state.Reason)
			pass(state)
		}
		if last = state; state.Phase == Ended {
			return
		}
	}
}
