package worker

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/tunemesh/tunemesh/internal/wait"
	"github.com/tunemesh/tunemesh/nodeagent/launcher/remote"
)

var (
	// ErrOver is returned when nobody needs the attempt any more.
	ErrOver = errors.New("nobody needs this attempt any more")
	// ErrTaken is returned if another worker runs the attempt.
	ErrTaken = errors.New("another worker runs this attempt")
	// ErrSilent is returned if the agent was away for too long.
	ErrSilent = errors.New("the node agent has not responded for too long")
	// errAgentFull is returned if the agent cannot store what the command has written.
	errAgentFull = errors.New("the disk of the node agent is full")
)

// agent is the node agent that has started the worker.
type agent struct {
	ticket remote.Ticket
	worker string
	http   *http.Client
	log    *slog.Logger
	heard  atomic.Int64 // time of its last response, in Unix nanoseconds
}

func newAgent(t remote.Ticket, worker string, log *slog.Logger) *agent {
	a := &agent{ticket: t, worker: worker, log: log}
	a.http = &http.Client{Transport: a.authorized(&http.Transport{
		Proxy: http.ProxyFromEnvironment, TLSClientConfig: t.TLS(), TLSHandshakeTimeout: 10 * time.Second, MaxIdleConnsPerHost: 8,
		IdleConnTimeout: time.Minute, ResponseHeaderTimeout: 10 * time.Minute, // hashing large files takes long
	})}
	a.hear()
	return a
}

func (a *agent) hear() { a.heard.Store(time.Now().UnixNano()) }

func (a *agent) silence() time.Duration { return time.Since(time.Unix(0, a.heard.Load())) }

type transport struct {
	a    *agent
	next *http.Transport
}

func (a *agent) authorized(next *http.Transport) http.RoundTripper { return transport{a, next} }

// RoundTrip implements http.RoundTripper.
func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", "Bearer "+t.a.ticket.Key)
	r.Header.Set(remote.HeaderWorker, t.a.worker)
	resp, err := t.next.RoundTrip(r)
	if err == nil {
		t.a.hear()
	}
	return resp, err
}

func (a *agent) close() { a.http.Transport.(transport).next.CloseIdleConnections() }

func (a *agent) link(action string, query url.Values) string {
	link := a.ticket.Server + "/" + a.ticket.Task + "/" + action
	if len(query) > 0 {
		link += "?" + query.Encode()
	}
	return link
}

// once sends a request and decodes the response.
func (a *agent) once(ctx context.Context, method, action string, query url.Values, body []byte, response any) error {
	// Callers reuse their buffers, and net/http may still read the body of a request that has failed.
	req, err := http.NewRequestWithContext(ctx, method, a.link(action, query), bytes.NewReader(bytes.Clone(body)))
	if err != nil {
		return err
	}
	resp, err := a.http.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(io.LimitReader(resp.Body, 4<<10))
		return statusError(resp.StatusCode, strings.TrimSpace(string(text)))
	}
	return json.NewDecoder(resp.Body).Decode(response)
}

// statusError returns the error for a status. Those with a name are final.
func statusError(status int, text string) error {
	switch status {
	case http.StatusGone, http.StatusForbidden:
		return fmt.Errorf("%w: the agent responded: %s", ErrOver, text)
	case http.StatusConflict:
		return fmt.Errorf("%w: the agent responded: %s", ErrTaken, text)
	case http.StatusInsufficientStorage:
		return errAgentFull
	}
	return fmt.Errorf("the agent responded with %d: %s", status, text)
}

func isFinal(err error) bool {
	return errors.Is(err, ErrOver) || errors.Is(err, ErrTaken) || errors.Is(err, errAgentFull)
}

// call repeats a request until there is a response, or ctx ends.
func (a *agent) call(ctx context.Context, method, action string, query url.Values, body []byte, response any) error {
	for n := 0; ; n++ {
		err := a.once(ctx, method, action, query, body, response)
		if err == nil || isFinal(err) {
			return err
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if n == 0 {
			a.log.Warn("the node agent does not respond; retrying", "error", err)
		}
		_ = wait.Sleep(ctx, backoff(n))
	}
}

// post sends a message once.
func (a *agent) post(ctx context.Context, action string, message, response any) error {
	body, err := json.Marshal(message)
	if err != nil {
		return err
	}
	return a.once(ctx, http.MethodPost, action, nil, body, response)
}

// tell sends a message until there is a response.
func (a *agent) tell(ctx context.Context, action string, message, response any) error {
	body, err := json.Marshal(message)
	if err != nil {
		return err
	}
	return a.call(ctx, http.MethodPost, action, nil, body, response)
}

func backoff(n int) time.Duration { return min(100*time.Millisecond<<min(n, 6), 5*time.Second) }
