package rest

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/problem"
)

const (
	// relayWaiting is how many requests to a deployment may wait for its agent.
	relayWaiting = 64
	// relayStart is how long a request waits for a deployment that is starting.
	relayStart = time.Minute
	// relayAnswer is how long the first byte of an answer may take. A long prompt on a busy CPU takes
	// minutes.
	relayAnswer = 10 * time.Minute
	// relayPoll is how long an agent may be silent between two polls before a deployment no longer
	// counts as ready.
	relayPoll = 10 * time.Second
)

// relay passes requests to deployments. Agents cannot be reached from here, so they ask for requests
// and send the answers. Everything is in the memory of the leader: when it changes, clients repeat
// their requests.
type relay struct {
	// ended reports whether a deployment has ended.
	ended func(job string) bool
	mu    sync.Mutex
	byJob map[string]*served
}

// served is a deployment that an agent or a client has asked for.
type served struct {
	waiting chan *exchange
	open    map[string]*exchange // passed to the agent, by id
	polls   int                  // polls in progress
	polled  time.Time            // end of the last one
}

// exchange is one request with its answer.
type exchange struct {
	api.ServingRequest
	gone   <-chan struct{} // closed when the client has gone
	answer chan answer
	taken  atomic.Bool // by an agent
}

type answer struct {
	status int
	kind   string
	body   io.Reader
	done   chan error // gets nil once the client has the whole body
	abort  func()     // ends a read of the body
}

func (r *relay) of(job string) *served {
	if r.byJob == nil {
		r.byJob = map[string]*served{}
	}
	s := r.byJob[job]
	if s == nil {
		maps.DeleteFunc(r.byJob, func(job string, _ *served) bool { return r.ended(job) })
		s = &served{waiting: make(chan *exchange, relayWaiting), open: map[string]*exchange{}}
		r.byJob[job] = s
	}
	return s
}

// ready reports whether an agent asks for requests to a deployment.
func (r *relay) ready(job string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.byJob[job]
	return s != nil && (s.polls > 0 || time.Since(s.polled) < relayPoll)
}

func (r *relay) forget(job string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.byJob, job)
}

// relayRoutes registers the agent's side.
func (s *Server) relayRoutes() {
	add(s, api.RoleNode, op("GET", "/agent/v1/attempts/{fence}/requests", tagAgents, "next-request", "Wait for a request to the model that an attempt serves", func(o *huma.Operation) {
		o.Description = "Responds with an empty id if there is none in time."
	}), s.nextRequest)
	raw(s, api.RoleNode, op("POST", "/agent/v1/attempts/{fence}/requests/{id}", tagAgents, "answer-request", "Stream the answer to a request", func(o *huma.Operation) {
		text := &huma.Schema{Type: "string"}
		o.Parameters = []*huma.Param{{Name: "fence", In: "path", Required: true, Schema: text}, {Name: "id", In: "path", Required: true, Schema: text},
			{Name: api.ServingStatusHeader, In: "header", Required: true, Description: "HTTP status of the answer", Schema: text}}
		o.RequestBody = &huma.RequestBody{Required: true, Content: map[string]*huma.MediaType{"application/octet-stream": {}}}
		o.Responses = map[string]*huma.Response{"204": {Description: "The client has the answer"}}
	}), s.answerRequest)
}

type nextRequestIn struct {
	Fence uint64 `path:"fence" doc:"fence of the attempt"`
	Wait  string `query:"wait" doc:"how long to wait: a Go duration, at most 1m" default:"0s" example:"50s"`
}

func (s *Server) nextRequest(ctx context.Context, in *nextRequestIn) (*one[api.ServingRequest], error) {
	poll, cancel, err := s.longPoll(ctx, in.Wait)
	if err != nil {
		return nil, err
	}
	defer cancel()
	a, err := s.agents.Live(ctx, callingNode(ctx), in.Fence)
	if err != nil {
		return nil, err
	}
	s.relay.mu.Lock()
	d := s.relay.of(a.JobID)
	d.polls++
	s.relay.mu.Unlock()
	defer func() {
		s.relay.mu.Lock()
		defer s.relay.mu.Unlock()
		d.polls--
		d.polled = time.Now()
	}()
	for {
		select {
		case e := <-d.waiting:
			select {
			case <-e.gone:
				continue
			default:
			}
			e.taken.Store(true)
			s.relay.mu.Lock()
			d.open[e.ID] = e
			s.relay.mu.Unlock()
			return &one[api.ServingRequest]{e.ServingRequest}, nil
		case <-poll.Done():
			return &one[api.ServingRequest]{}, nil
		}
	}
}

func (s *Server) answerRequest(w http.ResponseWriter, r *http.Request) error {
	fence, err := strconv.ParseUint(r.PathValue("fence"), 10, 64)
	if err != nil {
		return problem.Field("fence", "is not a number")
	}
	a, err := s.agents.Attempt(r.Context(), callingNode(r.Context()), fence)
	if err != nil {
		return err
	}
	status, err := strconv.Atoi(r.Header.Get(api.ServingStatusHeader))
	if err != nil || status < 200 || status > 599 {
		return problem.Field(api.ServingStatusHeader, "is %q, want an HTTP status", r.Header.Get(api.ServingStatusHeader))
	}
	s.relay.mu.Lock()
	d := s.relay.of(a.JobID)
	e := d.open[r.PathValue("id")]
	delete(d.open, r.PathValue("id"))
	s.relay.mu.Unlock()
	if e == nil {
		return problem.NotFound("nobody waits for the answer %q", r.PathValue("id"))
	}
	out := answer{status: status, kind: r.Header.Get("Content-Type"), body: r.Body, done: make(chan error, 1),
		abort: func() { _ = http.NewResponseController(w).SetReadDeadline(time.Now()) }}
	select {
	case e.answer <- out:
		err = <-out.done
	case <-e.gone:
		err = context.Canceled
	}
	if err != nil {
		panic(http.ErrAbortHandler) // closing the connection stops the computation
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// errNotReady means that no agent took a request in time.
var errNotReady = errors.New("no agent serves the deployment")

// exchange passes a request to a deployment and returns its answer. The caller must send to done.
func (s *Server) exchange(ctx context.Context, job string, body json.RawMessage) (answer, error) {
	e := &exchange{ServingRequest: api.ServingRequest{ID: rand.Text(), Body: body}, gone: ctx.Done(), answer: make(chan answer)}
	s.relay.mu.Lock()
	d := s.relay.of(job)
	s.relay.mu.Unlock()
	defer func() {
		s.relay.mu.Lock()
		defer s.relay.mu.Unlock()
		delete(d.open, e.ID)
	}()
	select {
	case d.waiting <- e:
	default:
		return answer{}, problem.New(http.StatusTooManyRequests, api.ProblemOverloaded, "too many requests wait for this deployment: the limit is %d", relayWaiting)
	}
	start, limit := time.NewTimer(relayStart), time.NewTimer(relayAnswer)
	defer start.Stop()
	defer limit.Stop()
	for {
		select {
		case out := <-e.answer:
			return out, nil
		case <-start.C:
			if !e.taken.Load() {
				return answer{}, errNotReady
			}
		case <-limit.C:
			return answer{}, problem.New(http.StatusGatewayTimeout, api.ProblemOverloaded, "the model did not answer in %v", relayAnswer)
		case <-ctx.Done():
			return answer{}, ctx.Err()
		}
	}
}
