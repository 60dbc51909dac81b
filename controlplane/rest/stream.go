package rest

import (
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/events"
	"github.com/tunemesh/tunemesh/controlplane/problem"
)

const (
	// batchSize is how many events are read at once.
	batchSize = 256
	// lateLinesTime is how long the stream of a finished job waits for late lines.
	lateLinesTime = 300 * time.Millisecond
	// missingLinesTime is how long it waits for lines that are known to be missing.
	missingLinesTime = 30 * time.Second
	// leaderCheckInterval is how often leadershipWatch checks whether this server still leads.
	leaderCheckInterval = 250 * time.Millisecond
)

func (s *Server) streamEvents(w http.ResponseWriter, r *http.Request) error {
	q, err := parseStream(r)
	if err != nil {
		return err
	}
	if err := s.fresh(r.Context(), ReadParams{}); err != nil {
		return err
	}
	if _, err := s.view(r.Context()).Job(q.job); err != nil {
		return err
	}
	end, err := s.openStream(r)
	if err != nil {
		return err
	}
	defer end()
	ctx, stop := s.whileLeading(r.Context())
	defer stop()
	generation, err := s.Events.Generation(ctx, q.job)
	if err != nil {
		return eventsError(err)
	}
	after, reset, err := s.resolve(ctx, q, generation)
	if err != nil {
		return eventsError(err)
	}
	if done, err := s.hasAll(ctx, q, after); reset == "" && done || err != nil {
		if err == nil {
			w.WriteHeader(http.StatusNoContent) // browsers do not connect again after this status
		}
		return err
	}
	if reset != "" && q.ndjson {
		p := problem.New(http.StatusGone, api.ProblemRenumbered, "%s", reset)
		p.Hint = "read from the beginning (after=0) and skip the events that you have, by fence and source_seq"
		return p
	}
	out := &streamWriter{rc: http.NewResponseController(w), w: w, ndjson: q.ndjson, limit: s.StreamWriteTime}
	if err := out.begin(q.gzip); err != nil {
		return nil // the client is gone
	}
	if reset != "" {
		err = out.reset(reset)
	}
	if err == nil {
		err = s.pump(ctx, q, after, generation, out)
	}
	if err != nil && ctx.Err() == nil {
		s.Log.Debug("an event stream ended early", "job", q.job, "err", err)
	}
	out.finish()
	return nil
}

// eventsError converts an error of the event store.
func eventsError(err error) error {
	if errors.Is(err, events.ErrAway) || errors.Is(err, events.ErrClosed) {
		return problem.New(http.StatusServiceUnavailable, api.ProblemOverloaded, "the event store does not answer: try again")
	}
	return err
}

// pump writes the events of a job until the job has finished or the client is gone.
func (s *Server) pump(ctx context.Context, q streamRequest, after uint64, generation string, out *streamWriter) error {
	var completeSince time.Time // when the job was first seen finished with all its events
	var missingSince time.Time  // when the job was first seen finished with events missing
	for {
		if err := s.mayStay(ctx); err != nil {
			return err
		}
		if _, err := s.view(ctx).Job(q.job); err != nil { // the caller has left the workspace, or the job was deleted
			return err
		}
		c, newGeneration, err := s.nextChunk(ctx, q, after, generation)
		switch {
		case err != nil:
			return err
		case newGeneration != "":
			// The numbers of events may have changed: find out where the client continues.
			at := q
			at.after, at.generation = after, generation
			resumed, reset, err := s.resolve(ctx, at, newGeneration)
			if err != nil {
				return err
			}
			if reset != "" {
				if q.ndjson {
					return nil // the client learns it from its next request
				}
				if err := out.reset(reset); err != nil {
					return err
				}
			}
			after, generation = resumed, newGeneration
			continue
		case c.last > 0:
			if err := out.write(c.data); err != nil {
				return err
			}
			after = c.last
			continue
		}
		finished, missing, err := s.progress(ctx, q.job)
		switch {
		case err != nil:
			return err
		case !q.follow:
			return out.end("newest")
		case !finished:
			completeSince, missingSince = time.Time{}, time.Time{}
		case missing:
			if completeSince = (time.Time{}); missingSince.IsZero() {
				missingSince = time.Now()
			}
			if time.Since(missingSince) >= missingLinesTime {
				return out.end("incomplete")
			}
		case completeSince.IsZero():
			completeSince = time.Now()
		case time.Since(completeSince) >= lateLinesTime:
			return out.end("finished")
		}
		wait := s.StreamHeartbeat
		if !completeSince.IsZero() {
			wait = lateLinesTime
		} else if missing {
			wait = min(wait, time.Second)
		}
		more, err := s.await(ctx, q.job, after, wait)
		if err != nil {
			return err
		}
		if !more && completeSince.IsZero() {
			if err := out.comment(); err != nil {
				return err
			}
		}
	}
}

// hasAll reports whether a client that connects again has all events of a finished job.
func (s *Server) hasAll(ctx context.Context, q streamRequest, after uint64) (bool, error) {
	if !q.again || after == 0 {
		return false, nil
	}
	finished, missing, err := s.progress(ctx, q.job)
	if err != nil || !finished || missing {
		return false, err
	}
	at, err := s.Events.Position(ctx, q.job)
	return err == nil && at.Last <= after, eventsError(err)
}

// await waits for the event after a number. It returns false if none arrives in time.
func (s *Server) await(ctx context.Context, job string, after uint64, wait time.Duration) (more bool, err error) {
	short, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	err = s.Events.Wait(short, job, after)
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		return false, nil
	}
	return err == nil, err
}

// progress reports whether a job has finished, and whether its stream still lacks state changes
// or lines that its attempts have reported.
func (s *Server) progress(ctx context.Context, job string) (finished, missing bool, err error) {
	view := s.view(ctx)
	j, err := view.Job(job)
	if err != nil || !j.State.Terminal() {
		return false, false, err
	}
	want := map[string]uint64{events.SourceState: view.LastTransition(job)}
	for _, a := range view.Attempts(job) {
		want[events.Source(a.Fence)] = a.Lines
	}
	complete, err := events.Complete(ctx, s.Events, job, want)
	return true, !complete, err
}

// leadershipWatch ends streams and polls when this server stops leading, so that their clients
// reconnect to the new leader. One timer serves all of them.
type leadershipWatch struct {
	mu      sync.Mutex
	next    int
	cancels map[int]context.CancelFunc
	running bool
}

// whileLeading returns a context that also ends when the server closes or stops leading, or when a read
// replica loses the leader. A request that accepts stale state does not need a leader.
func (s *Server) whileLeading(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := s.untilClose(ctx)
	if ctx.Value(staleKey{}) != nil {
		return ctx, cancel
	}
	stop := s.leadership.cancelOnLoss(s.upToDate, cancel)
	return ctx, func() { stop(); cancel() }
}

// cancelOnLoss calls cancel once isLeader returns false, unless stop is called before. One timer checks
// that for all requests: with 10,000 long polls, separate timers would fire tens of thousands of times
// a second.
func (l *leadershipWatch) cancelOnLoss(isLeader func() bool, cancel context.CancelFunc) (stop func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.cancels == nil {
		l.cancels = map[int]context.CancelFunc{}
	}
	id := l.next
	l.next++
	l.cancels[id] = cancel
	if !l.running {
		l.running = true
		l.schedule(isLeader)
	}
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.cancels, id)
	}
}

// schedule checks the leadership at intervals while anything waits for its loss.
func (l *leadershipWatch) schedule(isLeader func() bool) {
	time.AfterFunc(leaderCheckInterval, func() {
		lost := !isLeader()
		l.mu.Lock()
		defer l.mu.Unlock()
		if lost {
			for _, cancel := range l.cancels {
				cancel()
			}
			clear(l.cancels)
		}
		if l.running = len(l.cancels) > 0; l.running {
			l.schedule(isLeader)
		}
	})
}

// streamWriter writes events as server-sent events or as JSON lines.
type streamWriter struct {
	w      http.ResponseWriter
	rc     *http.ResponseController
	ndjson bool
	zip    *gzip.Writer  // nil without compression
	limit  time.Duration // timeout of one write
}

func (o *streamWriter) begin(compress bool) error {
	h := o.w.Header()
	h.Set("Content-Type", "text/event-stream")
	if o.ndjson {
		h.Set("Content-Type", "application/x-ndjson")
	}
	h.Set("Cache-Control", "no-cache, no-transform")
	h.Set("X-Accel-Buffering", "no") // otherwise nginx buffers events
	h.Add("Vary", "Accept-Encoding")
	if compress {
		h.Set("Content-Encoding", "gzip")
		var err error
		if o.zip, err = gzip.NewWriterLevel(o.w, gzip.BestSpeed); err != nil {
			return err
		}
	}
	o.w.WriteHeader(http.StatusOK)
	return o.comment()
}

// comment shows the client that the connection is alive.
func (o *streamWriter) comment() error {
	if o.ndjson {
		return o.write([]byte("\n"))
	}
	return o.write([]byte(":\n\n"))
}

// reset tells the client that the events have new numbers and that the stream starts again from
// the beginning.
func (o *streamWriter) reset(why string) error {
	return o.event("reset", why)
}

// end tells the client that no more events will follow, and why.
func (o *streamWriter) end(why string) error {
	if o.ndjson {
		return nil // the end of the body shows it
	}
	return o.event("end", why)
}

func (o *streamWriter) event(kind, why string) error {
	data, err := json.Marshal(map[string]string{"reason": why})
	if err != nil {
		return err
	}
	return o.write(fmt.Appendf(nil, "event: %s\ndata: %s\n\n", kind, data))
}

// write sends bytes immediately, also through the compressor.
func (o *streamWriter) write(p []byte) (err error) {
	if len(p) == 0 {
		return nil
	}
	_ = o.rc.SetWriteDeadline(time.Now().Add(o.limit))
	if o.zip != nil {
		_, err = o.zip.Write(p)
		err = errors.Join(err, o.zip.Flush())
	} else {
		_, err = o.w.Write(p)
	}
	if err != nil {
		return err
	}
	return o.rc.Flush()
}

func (o *streamWriter) finish() {
	if o.zip != nil {
		_ = o.zip.Close()
	}
	_ = o.rc.SetWriteDeadline(time.Time{})
}
