// Package live shows users what is happening right now: the event stream of a job, the feed of all changes,
// curves, progress and the load of nodes.
//
// It reads and encodes each thing once, however many viewers there are, and bounds what a slow viewer
// or a verbose stage can cost. Everything is in the memory of one server and can be rebuilt. It
// changes no state, and knows neither routes nor roles: a Viewer says what may be seen.
package live

import (
	"context"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/catalog"
	"github.com/tunemesh/tunemesh/controlplane/events"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// Leader has what is not in the replicated state.
type Leader interface {
	catalog.Leader
	// FillNode sets the fields of a node that only the leader knows.
	FillNode(*api.Node)
}

// Config configures a Hub. All fields are required.
type Config struct {
	// State covers all workspaces. Each message of the feed says who may see it.
	State  *state.Store
	Events events.Log
	Leader Leader
	// MaxStreams limits the number of open streams, and MaxViewerStreams those of one token.
	MaxStreams, MaxViewerStreams int
	// Heartbeat is the time between two signs of life on an idle stream.
	Heartbeat time.Duration
	// WriteTime is the timeout of one write. A slower viewer is disconnected, and can resume.
	WriteTime time.Duration
	// Closing is done when the server closes.
	Closing context.Context
	Clock   func() time.Time
	Log     *slog.Logger
}

// Hub serves all viewers of one server. It is safe for concurrent use.
type Hub struct {
	Progress Progress
	Loads    Loads

	c      Config
	feed   feed
	chunks *chunkCache
	curves *curveCache

	mu      sync.Mutex
	open    int
	byToken map[string]int // open streams
}

// New returns a Hub. It does no work while there are no viewers.
func New(c Config) *Hub {
	h := &Hub{c: c, chunks: newChunkCache(), curves: newCurveCache(), byToken: map[string]int{}}
	h.feed.hub = h
	return h
}

// Wait returns once the background work has ended. Call it after Config.Closing is done.
func (h *Hub) Wait() { h.feed.loops.Wait() }

// Summary returns what a list shows of a job, with its progress and what only the leader knows.
func (h *Hub) Summary(ctx context.Context, view state.View, j api.Job) api.JobSummary {
	return catalog.Summary(view, h.c.Leader, j, func(s *api.Stage) *api.JobProgress { return h.Progress.of(ctx, h.c.Events, s) })
}

// Viewer is whoever reads a stream.
type Viewer struct {
	TokenID string
	// View returns what the viewer may see at this moment, or an error if their access has ended. A
	// stream calls it again before it sends more.
	View func() (state.View, error)
}

// Streams returns the number of open streams.
func (h *Hub) Streams() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.open
}

// Admit counts a stream until end is called. It returns a 429 if the token has too many, and a 503 if
// the server has.
func (h *Hub) Admit(tokenID string) (end func(), err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if n := h.byToken[tokenID]; n >= h.c.MaxViewerStreams {
		return nil, problem.New(http.StatusTooManyRequests, api.ProblemTooMany, "this token has %d open event streams, which is the limit", n).
			WithHint("close some of them, or use a token of its own for each person and program")
	}
	if h.open >= h.c.MaxStreams {
		return nil, problem.Unavailable("too many open event streams: the limit is %d", h.c.MaxStreams)
	}
	h.open++
	h.byToken[tokenID]++
	return func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.open--
		if h.byToken[tokenID]--; h.byToken[tokenID] == 0 {
			delete(h.byToken, tokenID)
		}
	}, nil
}
