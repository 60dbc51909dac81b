package inference

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/tunemesh/tunemesh/trainer/lm/model"
)

// Errors for which the caller can try again later or use another replica.
var (
	ErrBusy    = errors.New("inference: too many waiting requests; try again later or use another replica")
	ErrStopped = errors.New("inference: the service is shutting down")
)

// Limits are the limits of a service.
type Limits struct {
	// Concurrent is the number of requests to compute at the same time, default 4. Each needs
	// memory for its key/value cache.
	Concurrent int
	// Waiting is the number of other requests that can wait, default 64.
	Waiting int
	// Continue keeps the keys and values of the last request for the next one, which then
	// computes only what is new in its prompt. That makes long conversations fast, but an
	// answer can differ in rounding from that to the same request alone.
	Continue bool
}

// chunk is the number of prompt tokens to compute at a time, so that a long prompt does not delay
// other requests.
const chunk = 256

// request is a request in progress.
type request struct {
	ctx       context.Context
	prompt    []int32 // tokens to compute next
	maxTokens int     // to generate
	sampler   *sampler

	out chan step // has space for all steps; closed after the last one

	// Only the engine uses these.
	began     time.Time
	session   *model.Session
	generated int
	seen      []int32 // tokens in the session
}

// step is a generated token, or the end of a request.
type step struct {
	token  int32
	began  time.Time // when the engine started with the request
	at     time.Time // when the token was generated
	reason string    // why the text ended: stop or length; "" for a token
	err    error
}

// engine computes all requests in one goroutine.
type engine struct {
	network *model.Model
	stop    []int32
	limits  Limits

	last *request // with Limits.Continue: its session can be continued

	queue   chan *request
	closing chan struct{}
	once    sync.Once
	work    sync.WaitGroup
}

func startEngine(l *Loaded, limits Limits) *engine {
	limits.Concurrent, limits.Waiting = cmp.Or(max(limits.Concurrent, 0), 4), cmp.Or(max(limits.Waiting, 0), 64)
	e := &engine{network: l.Network, stop: l.stop, limits: limits, queue: make(chan *request, limits.Waiting), closing: make(chan struct{})}
	e.work.Go(e.run)
	return e
}

// submit queues a request. The engine sends its steps to r.out.
func (e *engine) submit(r *request) error {
	r.out = make(chan step, r.maxTokens+1)
	select {
	case <-e.closing:
		return ErrStopped
	default:
	}
	select {
	case e.queue <- r:
		return nil
	default:
		return ErrBusy
	}
}

// close ends all requests with ErrStopped and waits for the goroutine.
func (e *engine) close() {
	e.once.Do(func() { close(e.closing) })
	e.work.Wait()
}

func (e *engine) run() {
	var active []*request
	for {
		active = e.admit(active, e.limits.Concurrent)
		if len(active) == 0 {
			select {
			case r := <-e.queue:
				active = append(active, r)
				continue
			case <-e.closing:
			}
		}
		select {
		case <-e.closing:
			for _, r := range e.admit(active, math.MaxInt) {
				r.end(step{err: ErrStopped})
			}
			return
		default:
		}
		kept := active[:0]
		for _, r := range active {
			if !e.advance(r) {
				kept = append(kept, r)
			} else if e.limits.Continue && r.session != nil {
				e.last = r
			}
		}
		active = kept
	}
}

// admit moves waiting requests to active until there are limit of them.
func (e *engine) admit(active []*request, limit int) []*request {
	for len(active) < limit {
		select {
		case r := <-e.queue:
			active = append(active, r)
		default:
			return active
		}
	}
	return active
}

// advance computes the next chunk of the prompt or the next token. It reports whether the request
// is done.
func (e *engine) advance(r *request) (done bool) {
	if r.ctx.Err() != nil {
		r.end(step{err: r.ctx.Err()})
		return true
	}
	if r.session == nil {
		r.began = time.Now()
		e.open(r)
	}
	next := r.prompt[:min(len(r.prompt), chunk)]
	logits, err := r.session.Append(next)
	if err != nil {
		r.end(step{err: fmt.Errorf("inference: %w", err)})
		return true
	}
	r.seen = append(r.seen, next...)
	if r.prompt = r.prompt[len(next):]; len(r.prompt) > 0 {
		return false
	}
	token := r.sampler.next(logits)
	if slices.Contains(e.stop, token) {
		r.end(step{reason: "stop"})
		return true
	}
	r.generated++
	r.out <- step{token: token, began: r.began, at: time.Now()}
	if r.generated >= r.maxTokens {
		r.end(step{reason: "length"})
		return true
	}
	r.prompt = []int32{token}
	return false
}

// open gives a request a session, with the beginning of its prompt if that is already computed.
func (e *engine) open(r *request) {
	if e.last != nil {
		r.session, r.seen, e.last = e.last.session, e.last.seen, nil
		same := 0
		for same < min(len(r.seen), len(r.prompt)-1) && r.seen[same] == r.prompt[same] {
			same++
		}
		r.session.Truncate(same)
		r.seen, r.prompt = r.seen[:same], r.prompt[same:]
	} else {
		r.session = e.network.NewSession()
	}
}

func (r *request) end(s step) {
	r.out <- s
	close(r.out)
}
