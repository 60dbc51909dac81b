package worker

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/tunemesh/tunemesh/internal/wait"
	"github.com/tunemesh/tunemesh/nodeagent/launcher"
	"github.com/tunemesh/tunemesh/nodeagent/launcher/remote"
	"github.com/tunemesh/tunemesh/nodeagent/stagefile"
)

// Config configures a worker.
type Config struct {
	Ticket remote.Ticket
	// Dir is the folder for the attempt's files. The worker deletes them at its end.
	Dir string
	// Cache is a folder for inputs, which all workers on a machine may share; Dir/cache by default.
	Cache string
	// CacheBytes limits the cache; 50 GiB by default.
	CacheBytes int64
	// Grace is how long the command may take to save a checkpoint when the cluster ends the worker.
	Grace  time.Duration
	Logger *slog.Logger
}

// firstPatience is how long to look for the agent at the start.
const firstPatience = 5 * time.Minute

type worker struct {
	cfg         Config
	log         *slog.Logger
	program     string // path of this program
	agent       *agent
	paths       paths
	checkpoints *checkpoints
	orders      chan remote.Orders // the newest order to stop
	started     bool               // the command was started

	mu    sync.Mutex
	doing string // shown to the user while the command does not run; empty once it does
}

// Run runs the attempt of a ticket. When ctx ends, it lets the command save a checkpoint. It returns
// nil if the agent knows how the command ended.
func Run(ctx context.Context, c Config) error {
	if c.Cache == "" {
		c.Cache = filepath.Join(c.Dir, "cache")
	}
	if c.CacheBytes == 0 {
		c.CacheBytes = 50 << 30
	}
	program, err := os.Executable()
	if err != nil {
		return fmt.Errorf("worker: find this program: %w", err)
	}
	dir, err := filepath.Abs(c.Dir)
	if err != nil {
		return fmt.Errorf("worker: %w", err)
	}
	id := make([]byte, 8)
	_, _ = rand.Read(id) // never fails
	host, _ := os.Hostname()
	w := &worker{cfg: c, log: c.Logger, program: program, orders: make(chan remote.Orders, 1), doing: "starts"}
	w.agent = newAgent(c.Ticket, hex.EncodeToString(id), c.Logger)
	defer w.agent.close()

	var work remote.Work
	first, cancel := context.WithTimeoutCause(ctx, firstPatience, ErrSilent)
	err = w.agent.tell(first, "claim", remote.Claim{Worker: w.agent.worker, Host: host}, &work)
	cancel()
	if err != nil {
		return fmt.Errorf("worker: %s: %w", c.Ticket.Server, err)
	}
	root := filepath.Join(dir, c.Ticket.Task)
	if err := os.MkdirAll(filepath.Join(root, "launch"), 0o750); err != nil {
		return fmt.Errorf("worker: %w", err)
	}
	defer stagefile.RemoveAll(root)
	w.paths = newPaths(root, program, work.Spec.Elsewhere)
	for _, part := range work.Spec.Elsewhere.Parts {
		if part.Use == launcher.UseCheckpoints {
			w.checkpoints = &checkpoints{part: part.Name, dir: w.paths.part(part.Name), have: map[string]string{}}
		}
	}

	// life ends when the agent no longer needs the attempt, or was away for too long.
	life, end := context.WithCancelCause(context.WithoutCancel(ctx))
	var beats sync.WaitGroup
	beats.Go(func() { w.beat(life, end, work.Spec.Elsewhere.Patience) })
	defer beats.Wait()
	defer end(nil)
	exit, err := w.run(ctx, life, work)
	switch {
	case life.Err() != nil:
		return fmt.Errorf("worker: %w", context.Cause(life))
	case err != nil:
		w.log.Error("cannot run the stage", "error", err)
		exit.Fault = fault(err)
		if !w.started {
			exit.Gone = true
		}
	}
	if err := w.agent.tell(life, "exit", exit, &struct{}{}); err != nil {
		return fmt.Errorf("worker: report the end of the stage: %w", err)
	}
	w.log.Info("the stage has ended", "code", exit.Code, "signal", exit.Signal)
	return nil
}

// run gets the files, runs the command and sends back what it has written. ctx ends when the cluster
// ends the worker.
func (w *worker) run(ctx, life context.Context, work remote.Work) (launcher.Exit, error) {
	stopped := launcher.Exit{Stopped: true, Signal: "SIGTERM", EndedAt: time.Now().UTC()}
	evicted := remote.Interrupted("EVICTED", "the cluster ended the stage's worker, for example for another task or because its machine is drained")
	fetching, cancel := context.WithCancel(life)
	defer cancel()
	defer context.AfterFunc(ctx, cancel)()
	fetched := make(chan error, 1)
	go func() { fetched <- w.fetch(fetching, work) }()
	var err error
	select {
	case err = <-fetched:
	case <-w.orders:
		cancel()
		<-fetched
		return stopped, nil
	}
	if ctx.Err() != nil {
		stopped.Fault = evicted
		return stopped, nil
	}
	spec := w.paths.spec(work.Spec)
	if err == nil {
		err = w.paths.document(spec.Stdin)
	}
	if err == nil && w.checkpoints != nil {
		err = w.checkpoints.remember(life)
	}
	if err == nil {
		err = os.WriteFile(spec.Output, nil, 0o640)
	}
	if err != nil {
		return launcher.Exit{}, err
	}
	shims := launcher.NewLocal(w.program)
	handle, err := shims.Start(life, spec)
	if err != nil {
		return launcher.Exit{}, err
	}
	w.started = true
	w.say("")
	w.log.Info("the stage runs", "argv", spec.Argv)

	ended := make(chan struct{})
	sent := make(chan error, 1)
	go func() { sent <- w.sendOutput(life, spec.Output, ended) }()
	serving, endServing := context.WithCancel(life)
	var requests sync.WaitGroup
	requests.Go(func() { w.passRequests(serving, work.Spec.Elsewhere.Parts) })
	exit, err := w.await(ctx, life, shims, handle, sent)
	endServing()
	requests.Wait()
	close(ended)
	if err != nil {
		return exit, errors.Join(err, <-sent)
	}
	if err = <-sent; err == nil {
		err = w.sendRest(life, work.Spec.Elsewhere.Parts)
	}
	if ctx.Err() != nil && exit.Stopped {
		exit.Fault = evicted
	}
	return exit, err
}

// await waits until the command has ended, and stops it when the agent or the cluster says so. It
// kills it if its output cannot be sent.
func (w *worker) await(ctx, life context.Context, l *launcher.Local, h launcher.Handle, sent chan error) (launcher.Exit, error) {
	type outcome struct {
		exit launcher.Exit
		err  error
	}
	done := make(chan outcome, 1)
	go func() {
		exit, err := l.Wait(context.WithoutCancel(life), h)
		done <- outcome{exit, err}
	}()
	evicted, over := ctx.Done(), life.Done()
	for {
		var err error
		select {
		case o := <-done:
			return o.exit, o.err
		case order := <-w.orders:
			w.log.Info("the agent stops the stage", "grace", order.Grace)
			err = l.Stop(h, order.Grace)
		case <-evicted:
			evicted = nil
			w.log.Info("the cluster ends this worker; the stage saves a checkpoint", "grace", w.cfg.Grace)
			err = l.Stop(h, w.cfg.Grace)
		case <-over:
			over = nil
			w.log.Warn("stopping the stage", "reason", context.Cause(life))
			err = l.Kill(h)
		case fault := <-sent:
			sent <- fault
			w.log.Error("cannot send the stage's output", "error", fault)
			err = l.Kill(h)
			o := <-done
			return o.exit, errors.Join(err, o.err)
		}
		if err != nil {
			w.log.Error("cannot stop the stage", "error", err)
		}
	}
}

// say tells the user what the worker does before the command runs.
func (w *worker) say(doing string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.doing = doing
}

func (w *worker) said() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.doing
}

// beat tells the agent that the worker lives, and gets its orders. It ends life if the agent does not
// need the worker any more.
func (w *worker) beat(life context.Context, end context.CancelCauseFunc, patience time.Duration) {
	stopping, grace := false, time.Duration(0)
	for n := 0; life.Err() == nil; {
		b := remote.Beat{Doing: w.said(), Stopping: stopping}
		if w.checkpoints != nil {
			b.Checkpoints = w.checkpoints.names()
		}
		var orders remote.Orders
		ctx, cancel := context.WithTimeout(life, remote.BeatWait+20*time.Second)
		err := w.agent.post(ctx, "beat", b, &orders)
		cancel()
		switch {
		case err == nil:
			n = 0
		case isFinal(err):
			end(err)
			return
		case patience > 0 && w.agent.silence() > patience:
			end(ErrSilent)
			return
		default:
			_ = wait.Sleep(life, backoff(n))
			n++
			continue
		}
		if orders.Stop && (!stopping || orders.Grace < grace) {
			stopping, grace = true, orders.Grace
			select {
			case <-w.orders: // an older one that nobody has read
			default:
			}
			w.orders <- orders
		}
		for _, name := range orders.Delete {
			if slices.Contains(b.Checkpoints, name) {
				if err := w.checkpoints.forget(life, name); err != nil {
					w.log.Warn("cannot delete an old checkpoint", "checkpoint", name, "error", err)
				}
			}
		}
		if b.Doing != "" {
			_ = wait.Sleep(life, 200*time.Millisecond)
		}
	}
}
