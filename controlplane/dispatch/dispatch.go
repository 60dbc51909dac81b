package dispatch

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/state"
	"github.com/tunemesh/tunemesh/internal/wait"
)

// ErrNotLeading is returned while Run is not running. Ask the leader instead.
var ErrNotLeading = errors.New("dispatch: this server is not the leader")

// Raft proposes commands. consensus.Node implements it.
type Raft interface {
	// Apply returns after the command is committed and applied on this server.
	Apply(ctx context.Context, c state.Command) (state.Result, error)
	// Barrier returns once everything committed earlier is applied on this server.
	Barrier(ctx context.Context) error
}

// Events is the part of the event log that dispatch uses.
type Events interface {
	// Last returns the last n events of an attempt, newest last.
	Last(ctx context.Context, jobID string, fence uint64, n int) ([]api.Event, error)
	// AppendState appends STATE events of a job. The first one is the transition with the
	// number firstSeq. It skips events that the log already has. If earlier ones are missing,
	// it appends nothing. It returns the number of the next transition that the log needs.
	AppendState(ctx context.Context, jobID string, firstSeq uint64, events []api.Event) (next uint64, err error)
}

// Publisher copies the artifacts of a succeeded stage to their well-known names. It may be
// called again for the same stage.
type Publisher interface {
	Publish(ctx context.Context, stage api.Stage) error
}

// Observer receives events for metrics. It must not block.
type Observer interface {
	Planned(took time.Duration)
	Placed(kind string)
	Refused()
	LeaseExpired()
	Lost(kind string)
	Ended(kind string, end api.AttemptState, took time.Duration)
}

// Config configures a Dispatcher. Raft and Store are required. Without Events, state changes
// are not written to the event log and dead letters have no events. Without Publisher, nothing
// is published.
type Config struct {
	Raft      Raft
	Store     *state.Store
	Events    Events
	Publisher Publisher
	Observer  Observer // may be nil
	Archiver  Archiver // if nil, nothing is archived
	Remover   Remover  // if nil, deletions stay pending
	// Clock defaults to time.Now. Leases rely on its monotonic reading, which UTC() would
	// strip, so times are converted to UTC only when they go into a command. Rand returns a
	// number in [0, 1) for jitter.
	Clock func() time.Time
	Rand  func() float64
	Log   *slog.Logger

	// Hold returns why no stage may be placed at the moment, in words for users. An empty
	// string or a nil Hold allows placements.
	Hold func() string

	// NewLeaderGrace is how long a new leader waits for each node's first heartbeat; at least two leases.
	NewLeaderGrace time.Duration
	// BackoffBase is the longest wait before the first retry; 1 s by default.
	BackoffBase time.Duration
}

// HeartbeatInterval is how often an agent sends a heartbeat, unless there are more than 2,500
// agents.
const HeartbeatInterval = 5 * time.Second

const (
	// leaseTTL is how long a heartbeat is valid, and longer in a large mesh.
	leaseTTL = 20 * time.Second
	// backoffCap limits the wait before a retry.
	backoffCap = time.Minute
)

func (c Config) withDefaults() Config {
	c.BackoffBase = cmp.Or(c.BackoffBase, time.Second)
	if c.Clock == nil {
		c.Clock = time.Now
	}
	if c.Rand == nil {
		c.Rand = rand.Float64
	}
	if c.Observer == nil {
		c.Observer = noObserver{}
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	return c
}

// Dispatcher runs the leader's loops. It does nothing while this server is a follower.
type Dispatcher struct {
	config Config

	mu sync.Mutex
	// term is nil while this server is not the leader.
	term *term
	// polls has the channels that Polling returned, by node. They are not part of the term, because a
	// poll can reach a new leader before its term has begun.
	polls map[string]chan struct{}
}

// New returns a Dispatcher that does nothing until Run.
func New(c Config) *Dispatcher {
	return &Dispatcher{config: c.withDefaults(), polls: map[string]chan struct{}{}}
}

// Run works as the leader until ctx ends. It first waits until the state has caught up with
// earlier leaders. It returns ctx's error after all its work has stopped. Only one Run may be
// active at a time.
func (d *Dispatcher) Run(ctx context.Context) error {
	if err := d.catchUp(ctx); err != nil {
		return err
	}
	t := newTerm(d.config)
	d.mu.Lock()
	d.term = t
	d.mu.Unlock()
	defer func() {
		d.mu.Lock()
		d.term = nil
		d.mu.Unlock()
	}()
	return t.run(ctx)
}

// catchUp retries until the state has caught up: a disk that is slow for a moment must not
// leave a leader without its loops.
func (d *Dispatcher) catchUp(ctx context.Context) error {
	for {
		err := d.config.Raft.Barrier(ctx)
		if err == nil || ctx.Err() != nil {
			return ctx.Err()
		}
		d.config.Log.Warn("the state has not caught up yet; retrying", "error", err)
		if err := wait.Sleep(ctx, 200*time.Millisecond); err != nil {
			return err
		}
	}
}

func (d *Dispatcher) leading() *term {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.term
}

// Heartbeat renews a node's lease and returns which of its fences are stale. The response also
// says whether the node must register, because it is unknown or its capability has changed.
func (d *Dispatcher) Heartbeat(nodeID string, h api.Heartbeat) (api.HeartbeatReply, error) {
	t := d.leading()
	if t == nil {
		return api.HeartbeatReply{}, ErrNotLeading
	}
	return t.heartbeat(nodeID, h), nil
}

// Report records an attempt's start or end. It returns nil once the state has accepted it.
// state.ErrStaleFence means that the control plane has given up on the attempt: the agent must stop
// and forget it.
func (d *Dispatcher) Report(ctx context.Context, fence uint64, r api.AttemptReport) error {
	t := d.leading()
	if t == nil {
		return ErrNotLeading
	}
	return t.report(ctx, fence, r)
}

// WaitReason returns in words why a ready stage is not placed, or "" if it is not waiting.
func (d *Dispatcher) WaitReason(jobID, stage string) string {
	t := d.leading()
	if t == nil {
		return ""
	}
	reason := t.waitReason(jobID, stage)
	// Hold may have changed since the last plan.
	if reason != "" && d.config.Hold != nil {
		reason = cmp.Or(d.config.Hold(), reason)
	}
	return reason
}

// FillNode adds the number of placed attempts and what only the leader knows: status and last
// heartbeat.
func (d *Dispatcher) FillNode(n *api.Node) {
	n.Running = len(d.config.Store.AttemptsOnNode(n.ID))
	n.Status, n.LastSeen = api.NodeUnseen, nil
	if t := d.leading(); t != nil {
		t.fillNode(n)
	}
}

// FillStage adds to a running stage why the node's cluster has not started it, if it waits there. If
// the node is disconnected, it adds since when it has been silent and when the stage moves.
func (d *Dispatcher) FillStage(s *api.Stage) {
	if t := d.leading(); t != nil {
		t.fillStage(s)
	}
}

// noObserver is an Observer that does nothing.
type noObserver struct{}

func (noObserver) Planned(time.Duration)                         {}
func (noObserver) Placed(string)                                 {}
func (noObserver) Refused()                                      {}
func (noObserver) LeaseExpired()                                 {}
func (noObserver) Lost(string)                                   {}
func (noObserver) Ended(string, api.AttemptState, time.Duration) {}
