package remote

import (
	"crypto/subtle"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
	"unicode"

	"github.com/tunemesh/tunemesh/nodeagent/launcher"
)

// problem is an error with a status for the worker.
type problem struct {
	status int
	text   string
}

func (p problem) Error() string { return p.text }

func refuse(status int, format string, args ...any) error {
	return problem{status, fmt.Sprintf(format, args...)}
}

func (l *Launcher) handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /{task}/claim", l.serve(l.serveClaim))
	mux.HandleFunc("POST /{task}/beat", l.serve(l.serveBeat))
	mux.HandleFunc("GET /{task}/file", l.serve(l.serveFile))
	mux.HandleFunc("PUT /{task}/file", l.serve(l.receiveFile))
	mux.HandleFunc("POST /{task}/commit", l.serve(l.commit))
	mux.HandleFunc("POST /{task}/output", l.serve(l.receiveOutput))
	mux.HandleFunc("POST /{task}/exit", l.serve(l.receiveExit))
	mux.HandleFunc("GET /{task}/request", l.serve(l.serveRequest))
	mux.HandleFunc("POST /{task}/answer", l.serve(l.receiveAnswer))
	return mux
}

// strangerTime limits how long a request may take whose sender has not shown a key, also with a body that
// never comes.
const strangerTime = 10 * time.Second

// maxMessage limits what a worker says about itself, in bytes.
const maxMessage = 1 << 20

// receive decodes a message of a worker.
func receive(w http.ResponseWriter, r *http.Request, into any) error {
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxMessage)).Decode(into); err != nil {
		return refuse(http.StatusBadRequest, "cannot read the message: %v", err)
	}
	return nil
}

// shown returns a worker's words as they are shown to people: short, and without control characters.
func shown(s string) string {
	s = strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return -1
		}
		return r
	}, s)
	if runes := []rune(s); len(runes) > 200 {
		s = string(runes[:200])
	}
	return s
}

// serve checks that the request comes from the task's worker. The result of handle is sent as JSON;
// nil if it has responded itself.
func (l *Launcher) serve(handle func(http.ResponseWriter, *http.Request, *task) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		connection := http.NewResponseController(w)
		_ = connection.SetReadDeadline(time.Now().Add(strangerTime))
		response, err := func() (any, error) {
			t, err := l.task(r.PathValue("task"))
			if err != nil {
				return nil, err
			}
			key := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
			if subtle.ConstantTimeCompare([]byte(key), []byte(t.Key)) != 1 {
				return nil, refuse(http.StatusForbidden, "wrong key")
			}
			if !strings.HasSuffix(r.URL.Path, "/claim") {
				if err := t.admit(r.Header.Get(HeaderWorker)); err != nil {
					return nil, err
				}
			}
			_ = connection.SetReadDeadline(time.Time{})
			return handle(w, r, t)
		}()
		var p problem
		switch {
		case err == nil && response == nil:
			return
		case err == nil:
			w.Header().Set("Content-Type", "application/json")
			_ = json.NewEncoder(w).Encode(response) // the worker asks again if it is incomplete
			return
		case errors.As(err, &p):
		case errors.Is(err, errOver):
			p = problem{http.StatusGone, "nobody needs this attempt any more"}
		case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
			p = problem{http.StatusInsufficientStorage, "the disk of the node agent is full"}
		default:
			l.cfg.Logger.Warn("cannot respond to a worker", "path", r.URL.Path, "error", err)
			p = problem{http.StatusInternalServerError, err.Error()}
		}
		http.Error(w, p.text, p.status)
	}
}

// admit checks that a worker is the one that has claimed the task.
func (t *task) admit(worker string) error {
	var owner claimed
	if _, err := readFile(t.dir(), workerFile, &owner); err != nil {
		return err
	}
	if owner.Tombstone {
		return errOver
	}
	if worker == "" || owner.Worker != worker {
		return refuse(http.StatusConflict, "another worker on %s runs this attempt", owner.Host)
	}
	if _, ended, err := t.exit(); ended || err != nil {
		return errors.Join(errOver, err)
	}
	return nil
}

func (l *Launcher) serveClaim(w http.ResponseWriter, r *http.Request, t *task) (any, error) {
	var c Claim
	if err := receive(w, r, &c); err != nil {
		return nil, err
	}
	if c.Worker == "" {
		return nil, refuse(http.StatusBadRequest, "the worker has no name")
	}
	c.Host = shown(c.Host)
	if _, err := t.claim(claimed{Claim: c, At: time.Now().UTC()}); err != nil {
		return nil, err
	}
	if err := t.admit(c.Worker); err != nil {
		return nil, err
	}
	t.hear("starts on " + c.Host)
	l.cfg.Logger.Info("worker started", "task", t.Name, "host", c.Host)
	files, err := t.list(r.Context())
	return Work{Spec: t.Spec, Files: files}, err
}

// serveBeat responds at once if the worker does not know its orders yet, and otherwise when they
// change or the time is over.
func (l *Launcher) serveBeat(w http.ResponseWriter, r *http.Request, t *task) (any, error) {
	var b Beat
	if err := receive(w, r, &b); err != nil {
		return nil, err
	}
	b.Doing = shown(b.Doing)
	t.hear(b.Doing)
	if b.Doing == "" && !t.isRunning() {
		if err := writeFile(t.dir(), runningFile, time.Now().UTC()); err != nil {
			return nil, err
		}
	}
	over := time.NewTimer(BeatWait)
	defer over.Stop()
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		changed := t.change()
		if _, err := l.task(t.Name); err != nil {
			return nil, err
		}
		orders := Orders{Delete: t.missing(b.Checkpoints)}
		var stop stopOrder
		found, err := readFile(t.dir(), stopFile, &stop)
		if err != nil {
			return nil, err
		}
		orders.Stop, orders.Grace = found, stop.Grace
		if found && !b.Stopping || len(orders.Delete) > 0 || b.Doing != "" {
			return orders, nil
		}
		select {
		case <-r.Context().Done():
			return orders, nil
		case <-over.C:
			return orders, nil
		case <-tick.C: // the agent deletes checkpoints and attempts without telling
			t.hear(b.Doing) // the worker still waits for the response
		case <-changed:
			if stopping, _ := readFile(t.dir(), stopFile, &stop); stopping {
				return Orders{Stop: true, Grace: stop.Grace}, nil
			}
		}
	}
}

func (l *Launcher) receiveExit(w http.ResponseWriter, r *http.Request, t *task) (any, error) {
	var e launcher.Exit
	if err := receive(w, r, &e); err != nil {
		return nil, err
	}
	_ = os.RemoveAll(filepath.Join(t.dir(), incoming))
	return struct{}{}, t.end(e)
}

// receiveOutput appends to the output. A piece that does not fit is refused with what has arrived.
func (l *Launcher) receiveOutput(_ http.ResponseWriter, r *http.Request, t *task) (any, error) {
	offset, err := strconv.ParseInt(r.URL.Query().Get("offset"), 10, 64)
	if err != nil {
		return nil, refuse(http.StatusBadRequest, "offset is missing")
	}
	return l.append(t, t.Spec.Output, offset, r.Body)
}
