// Package serve passes requests to served models. A server cannot reach agents, so they poll for
// requests and send the responses. Everything is in the leader's memory: when the leader changes, clients
// repeat their requests. It knows neither routes nor who may use a model, and does not read the bodies.
package serve

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net/http"
	"sync"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/problem"
)

const (
	// maxWaiting is how many requests to a deployment may wait for its agent.
	maxWaiting = 64
	// startTime is how long a request waits for a deployment that is starting.
	startTime = time.Minute
	// responseTime is how long the first byte of a response may take. A long prompt on a busy CPU takes
	// minutes.
	responseTime = 10 * time.Minute
	// silenceTime is how long an agent may be silent between two polls before a deployment no longer
	// counts as ready.
	silenceTime = 10 * time.Second
)

var (
	// ErrNotReady means that no agent took a request in time.
	ErrNotReady = errors.New("no agent serves the deployment")
	// ErrBroken means that a response did not reach the client completely. Both connections must be
	// aborted, so that the client notices it and the computation stops.
	ErrBroken = errors.New("the response was cut off")
)

// Relay has a queue of requests for each deployment, by the id of its job. It is safe for concurrent use.
type Relay struct {
	// Ended reports whether a deployment has ended, so that its queue can be dropped.
	Ended func(job string) bool
	// WriteTime is the timeout of one write to a client.
	WriteTime time.Duration

	mu    sync.Mutex
	byJob map[string]*queue
}

type queue struct {
	waiting chan *exchange
	open    map[string]*exchange // passed to the agent, by id
	polls   int                  // polls in progress
	polled  time.Time            // end of the last one
}

// exchange is one request with its response.
type exchange struct {
	api.ServingRequest
	client   context.Context
	taken    chan struct{} // closed when an agent has the request
	response chan Response
	sent     chan error // gets nil once the client has the whole body
}

// Response is what an agent sends for a request.
type Response struct {
	Status      int
	ContentType string
	Body        io.Reader
	// Abort ends a read of Body.
	Abort func()
}

// with calls change with the queue of a deployment, under the lock.
func (r *Relay) with(job string, change func(*queue)) *queue {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byJob == nil {
		r.byJob = map[string]*queue{}
	}
	q := r.byJob[job]
	if q == nil {
		maps.DeleteFunc(r.byJob, func(job string, _ *queue) bool { return r.Ended(job) })
		q = &queue{waiting: make(chan *exchange, maxWaiting), open: map[string]*exchange{}}
		r.byJob[job] = q
	}
	change(q)
	return q
}

func (r *Relay) locked(change func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change()
}

// Ready reports whether an agent polls for requests to a deployment.
func (r *Relay) Ready(job string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	q := r.byJob[job]
	return q != nil && (q.polls > 0 || time.Since(q.polled) < silenceTime)
}

// Forget drops the queue of a deployment that was stopped.
func (r *Relay) Forget(job string) { r.locked(func() { delete(r.byJob, job) }) }

// Next returns the next request for the agent of a deployment, or one without an id if ctx ends first.
func (r *Relay) Next(ctx context.Context, job string) api.ServingRequest {
	q := r.with(job, func(q *queue) { q.polls++ })
	defer r.locked(func() { q.polls, q.polled = q.polls-1, time.Now() })
	for {
		select {
		case e := <-q.waiting:
			if e.client.Err() == nil {
				close(e.taken)
				r.locked(func() { q.open[e.ID] = e })
				return e.ServingRequest
			}
		case <-ctx.Done():
			return api.ServingRequest{}
		}
	}
}

// Respond passes an agent's response on, and returns once the client has it. It returns a 404 unless this
// deployment's agent has taken the request and has not responded yet. Any other failure is ErrBroken.
func (r *Relay) Respond(job, id string, response Response) error {
	var e *exchange
	r.with(job, func(q *queue) { e = q.open[id]; delete(q.open, id) })
	if e == nil {
		return problem.NotFound("nobody waits for the response %q", id)
	}
	select {
	case e.response <- response:
		return <-e.sent
	case <-e.client.Done():
		return ErrBroken
	}
}

// Forward passes a request to a deployment and streams the response to w. If it fails after writing part of the
// response, it returns ErrBroken. Before that, it may return ErrNotReady, a 429 for a full queue or a 504.
func (r *Relay) Forward(ctx context.Context, w http.ResponseWriter, job string, body json.RawMessage) error {
	ctx, gone := context.WithCancel(ctx)
	defer gone()
	e := &exchange{api.ServingRequest{ID: rand.Text(), Body: body}, ctx, make(chan struct{}), make(chan Response), make(chan error, 1)}
	q := r.with(job, func(*queue) {})
	defer r.locked(func() { delete(q.open, e.ID) })
	select {
	case q.waiting <- e:
	default:
		const detail = "too many requests wait for this deployment: the limit is %d"
		return problem.New(http.StatusTooManyRequests, api.ProblemOverloaded, detail, maxWaiting)
	}
	for taken, start, limit := e.taken, time.After(startTime), time.After(responseTime); ; {
		select {
		case <-taken:
			taken, start = nil, nil
		case <-start:
			return ErrNotReady
		case <-limit:
			return problem.New(http.StatusGatewayTimeout, api.ProblemOverloaded, "the model did not answer in %v", responseTime)
		case <-ctx.Done():
			return ctx.Err()
		case response := <-e.response:
			defer context.AfterFunc(ctx, response.Abort)()
			err := r.stream(w, response)
			e.sent <- err
			return err
		}
	}
}

// stream sends each piece of a response as soon as it arrives.
func (r *Relay) stream(w http.ResponseWriter, response Response) error {
	rc := http.NewResponseController(w)
	defer func() { _ = rc.SetWriteDeadline(time.Time{}) }()
	w.Header().Set("Content-Type", response.ContentType)
	w.Header().Set("Cache-Control", "no-cache, no-transform")
	w.Header().Set("X-Accel-Buffering", "no") // otherwise nginx buffers the pieces
	w.WriteHeader(response.Status)
	buffer := make([]byte, 16<<10)
	for {
		n, err := response.Body.Read(buffer)
		if n > 0 {
			_ = rc.SetWriteDeadline(time.Now().Add(r.WriteTime))
			_, failed := w.Write(buffer[:n])
			err = cmp.Or(failed, rc.Flush(), err)
		}
		if err == io.EOF {
			return nil
		} else if err != nil {
			return ErrBroken
		}
	}
}
