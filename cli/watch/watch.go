package watch

import (
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/cli/view"
	"github.com/tunemesh/tunemesh/internal/wait"
)

// Options configures Watch. Only Out is required.
type Options struct {
	Out io.Writer
	// Screen describes Out; nil asks the operating system.
	Screen *app.Screen
	// JSON prints a line {"event": ...} per event, and {"job": ...} at the end.
	JSON bool
	// Hint is the last line of the live view while the job runs.
	Hint string
	// Now is the clock; nil means time.Now.
	Now func() time.Time
	// Poll is the interval at which the job's state is read, in addition to its
	// events; 0 means three seconds. Several people who watch must stay below their rate limits.
	Poll time.Duration
}

// Job shows a job until it ends and returns its final state. It draws a live view in
// a terminal and writes plain lines elsewhere. If the server is unreachable, it waits.
// When ctx ends, Watch returns its error; the job keeps running.
func Job(ctx context.Context, m *client.Client, jobID string, o Options) (api.JobDetail, error) {
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Poll <= 0 {
		o.Poll = 3 * time.Second
	}
	if o.Screen == nil {
		s := app.ScreenOf(o.Out, os.Getenv)
		o.Screen = &s
	}
	w := &watcher{mesh: m, id: jobID, o: o, show: newShow(o)}
	return w.run(ctx)
}

// watcher combines a job's events and its polled state in one view.
type watcher struct {
	mesh  *client.Client
	id    string
	o     Options
	show  show
	state view.State
	load  nodeLoads
}

// nodeLoads are the nodes of a job as they were read last. Their load changes slowly.
type nodeLoads struct {
	nodes []api.Node
	ids   []string
	at    time.Time
}

// polled is a job's state at one moment.
type polled struct {
	job   api.JobDetail
	nodes []api.Node // nodes that run its stages
	err   error
}

func (w *watcher) run(ctx context.Context) (api.JobDetail, error) {
	job, err := w.mesh.Job(ctx, w.id)
	if err != nil {
		return job, err
	}
	w.state.SetJob(job)
	inner, cancel := context.WithCancel(ctx)
	in := feeds{events: make(chan arrival, 256), jobs: make(chan polled), refresh: make(chan struct{}, 1), failed: make(chan error, 1)}
	var workers sync.WaitGroup
	workers.Go(func() { w.follow(inner, in) })
	workers.Go(func() { w.poll(inner, in) })
	err = w.loop(ctx, in)
	cancel()
	workers.Wait()
	if err != nil {
		w.show.leave(&w.state)
		return w.state.Job, err
	}
	return w.state.Job, w.show.end(&w.state)
}

// feeds are the channels between the workers and the loop.
type feeds struct {
	events  chan arrival
	jobs    chan polled
	refresh chan struct{} // requests an immediate poll
	failed  chan error
}

// arrival is an event, or the message that all events have been received.
type arrival struct {
	event    api.Event
	caughtUp bool
}

// loop updates the view until the job has ended and all its events have arrived.
func (w *watcher) loop(ctx context.Context, in feeds) error {
	tick := time.NewTicker(125 * time.Millisecond)
	defer tick.Stop()
	var deadline <-chan time.Time // for events after the job's end
	complete := false             // all events so far have arrived
	for {
		var err error
		select {
		case <-ctx.Done():
			return ctx.Err()
		case err = <-in.failed:
		case a := <-in.events:
			if complete = a.caughtUp; complete {
				requestPoll(in.refresh)
				break
			}
			w.state.Apply(a.event)
			err = w.show.event(&w.state, a.event)
		case p := <-in.jobs:
			if err = w.take(p); err == nil {
				err = w.show.job(&w.state)
			}
		case <-deadline:
			complete = true
		case <-tick.C:
			err = w.show.tick(&w.state)
		}
		switch ended := w.state.Job.State.Terminal(); {
		case err != nil:
			return err
		case ended && complete:
			return nil
		case ended && deadline == nil:
			deadline = time.After(5 * time.Second)
		case !ended:
			deadline = nil // the job was resumed
		}
	}
}

func requestPoll(refresh chan<- struct{}) {
	select {
	case refresh <- struct{}{}:
	default: // a poll is already requested
	}
}

// take applies a poll result. An unreachable server is shown as trouble and does not
// end the watch.
func (w *watcher) take(p polled) error {
	if p.err == nil {
		w.state.Trouble = ""
		w.state.SetJob(p.job)
		w.state.SetNodes(p.nodes)
		return nil
	}
	if permanent(p.err) {
		return p.err
	}
	w.state.Trouble = app.Explain(p.err).Title + "; retrying, the job keeps running"
	return nil
}

// follow delivers the job's events and requests a poll after each state change.
func (w *watcher) follow(ctx context.Context, in feeds) {
	last := uint64(0)
	for {
		err := w.mesh.Events(ctx, w.id, last, true, func(e api.Event) error {
			select {
			case in.events <- arrival{event: e}:
			case <-ctx.Done():
				return ctx.Err()
			}
			last = e.Seq
			if e.Type == api.EventState {
				requestPoll(in.refresh)
			}
			return nil
		})
		if err != nil && permanent(err) {
			in.failed <- err
			return
		}
		if err == nil {
			select {
			case in.events <- arrival{caughtUp: true}:
			case <-ctx.Done():
				return
			}
		}
		if wait.Sleep(ctx, w.o.Poll) != nil { // continue: the job may be resumed, or the client stopped retrying
			return
		}
	}
}

// poll reads the job's state regularly. The state says why a stage is waiting, which no
// event does.
func (w *watcher) poll(ctx context.Context, in feeds) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-in.refresh:
		case <-time.After(w.o.Poll):
		}
		once, cancel := context.WithTimeout(ctx, 3*time.Second) // short, to report an unreachable server soon
		job, err := w.mesh.Job(once, w.id)
		nodes := w.busy(once, job)
		cancel()
		select {
		case in.jobs <- polled{job, nodes, err}:
		case <-ctx.Done():
			return
		}
	}
}

// loadEvery is how often the load of a job's nodes is read, in polls.
const loadEvery = 4

// busy returns the nodes that run stages of a job, at most three to keep the view short.
func (w *watcher) busy(ctx context.Context, job api.JobDetail) []api.Node {
	var ids []string
	for _, s := range job.Stages {
		if len(ids) < 3 && s.State == api.StageRunning && s.NodeID != "" && !slices.Contains(ids, s.NodeID) {
			ids = append(ids, s.NodeID)
		}
	}
	if slices.Equal(ids, w.load.ids) && time.Since(w.load.at) < loadEvery*w.o.Poll {
		return w.load.nodes
	}
	w.load = nodeLoads{ids: ids, at: time.Now()}
	for _, id := range ids {
		if n, err := w.mesh.Node(ctx, id); err == nil {
			w.load.nodes = append(w.load.nodes, n)
		}
	}
	return w.load.nodes
}

// permanent reports whether the server rejected a request, so that a retry is useless.
func permanent(err error) bool {
	var p *api.Problem
	return errors.As(err, &p) && p.Status >= 400 && p.Status < 500 && p.Status != http.StatusTooManyRequests
}
