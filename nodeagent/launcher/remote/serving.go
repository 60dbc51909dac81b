package remote

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/internal/atomicfile"
	"github.com/tunemesh/tunemesh/nodeagent/launcher"
)

// A stage that serves a model listens on its own machine, which the agent cannot reach. So the worker
// asks for requests, as the agent does at the control plane. For the agent it looks as if the stage
// listened here: at the address in contract.ServingFile in the scratch folder.

// RequestWait is how long the agent may hold back the response to a worker that asks for a request.
const RequestWait = 20 * time.Second

// Request is a request to the model that a stage serves. ID is empty if there is none.
type Request struct {
	ID   string `json:"id"`
	Body []byte `json:"body"`
}

// relay passes requests to the workers.
type relay struct {
	address string
	server  *http.Server
	ended   chan struct{}

	mu      sync.Mutex
	queues  map[string]chan Request // by task
	waiting map[string]chan reply   // by the request's id
}

type reply struct {
	status int
	kind   string
	body   io.Reader
	done   chan struct{} // closed when the body was read
}

// openRelay listens on this machine, at the same port as the last agent if possible: running stages
// have told it to theirs.
func (l *Launcher) openRelay() (*relay, error) {
	path := filepath.Join(l.cfg.Dir, "relay")
	last, _ := os.ReadFile(path)
	listener, err := net.Listen("tcp", string(last))
	if len(last) == 0 || err != nil {
		listener, err = net.Listen("tcp", "127.0.0.1:0")
	}
	if err != nil {
		return nil, fmt.Errorf("remote: listen for requests to models: %w", err)
	}
	r := &relay{address: listener.Addr().String(), ended: make(chan struct{}),
		queues: map[string]chan Request{}, waiting: map[string]chan reply{}}
	if err := atomicfile.WriteFile(path, []byte(r.address), 0o600); err != nil {
		return nil, errors.Join(fmt.Errorf("remote: %w", err), listener.Close())
	}
	mux := http.NewServeMux()
	mux.HandleFunc("POST /{task}", func(w http.ResponseWriter, req *http.Request) { l.pass(w, req, r) })
	r.server = &http.Server{Handler: mux, ReadHeaderTimeout: 10 * time.Second}
	go func() {
		defer close(r.ended)
		_ = r.server.Serve(listener) // ends with Close
	}()
	return r, nil
}

func (r *relay) close() error {
	err := r.server.Close()
	<-r.ended
	return err
}

func (r *relay) queue(task string) chan Request {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.queues[task] == nil {
		r.queues[task] = make(chan Request)
	}
	return r.queues[task]
}

// pass gives a request of the agent to the worker, and its answer to the agent as it arrives.
func (l *Launcher) pass(w http.ResponseWriter, req *http.Request, r *relay) {
	t, err := l.task(req.PathValue("task"))
	key := strings.TrimPrefix(req.Header.Get("Authorization"), "Bearer ")
	if err != nil || subtle.ConstantTimeCompare([]byte(key), []byte(t.Key)) != 1 {
		http.Error(w, "wrong key", http.StatusForbidden)
		return
	}
	body, err := io.ReadAll(req.Body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	id, answer := rand.Text(), make(chan reply)
	r.mu.Lock()
	r.waiting[id] = answer
	r.mu.Unlock()
	defer func() {
		r.mu.Lock()
		delete(r.waiting, id)
		r.mu.Unlock()
	}()
	select {
	case r.queue(t.Name) <- Request{ID: id, Body: body}:
	case <-req.Context().Done():
		return
	}
	select {
	case a := <-answer:
		defer close(a.done)
		w.Header().Set("Content-Type", a.kind)
		w.WriteHeader(a.status)
		copyNow(w, a.body)
	case <-req.Context().Done():
	}
}

// copyNow passes on every piece at once, because models answer word by word.
func copyNow(w http.ResponseWriter, from io.Reader) {
	buf := make([]byte, 32<<10)
	flush := http.NewResponseController(w)
	for {
		n, err := from.Read(buf)
		if n > 0 {
			if _, err := w.Write(buf[:n]); err != nil {
				return
			}
			_ = flush.Flush()
		}
		if err != nil {
			return
		}
	}
}

// serveRequest tells the agent that the stage serves a model, and gives the worker the next request.
func (l *Launcher) serveRequest(_ http.ResponseWriter, r *http.Request, t *task) (any, error) {
	for _, part := range t.Spec.Elsewhere.Parts {
		path := filepath.Join(part.Path, contract.ServingFile)
		if _, err := os.Stat(path); part.Use != launcher.UseScratch || err == nil {
			continue
		}
		serving := contract.Serving{URL: "http://" + l.relay.address + "/" + t.Name, Secret: t.Key}
		if err := atomicfile.WriteRecord(path, serving); err != nil {
			return nil, err
		}
	}
	ctx, cancel := context.WithTimeout(r.Context(), RequestWait)
	defer cancel()
	select {
	case next := <-l.relay.queue(t.Name):
		return next, nil
	case <-ctx.Done():
		return Request{}, nil
	}
}

// receiveAnswer streams the answer of the worker to whoever has asked.
func (l *Launcher) receiveAnswer(w http.ResponseWriter, r *http.Request, _ *task) (any, error) {
	status, err := strconv.Atoi(r.URL.Query().Get("status"))
	if err != nil || status < 200 || status > 599 {
		return nil, refuse(http.StatusBadRequest, "status is missing")
	}
	l.relay.mu.Lock()
	answer := l.relay.waiting[r.URL.Query().Get("id")]
	l.relay.mu.Unlock()
	if answer == nil {
		return struct{}{}, nil // the client has gone
	}
	a := reply{status: status, kind: r.Header.Get("Content-Type"), body: r.Body, done: make(chan struct{})}
	select {
	case answer <- a:
		<-a.done
	case <-time.After(time.Second): // the client has gone just now
	case <-r.Context().Done():
	}
	return struct{}{}, nil
}
