package live

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/events"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

const (
	// batchSize is how many events are read at once.
	batchSize = 256
	// lateLinesTime is how long the stream of a finished job waits for late lines.
	lateLinesTime = 300 * time.Millisecond
	// missingLinesTime is how long it waits for lines that are known to be missing.
	missingLinesTime = 30 * time.Second
)

// ServeJob streams the events of a job until it has finished, the viewer has lost access or the context
// of the request ends. It returns an error only if it has written nothing.
func (h *Hub) ServeJob(w http.ResponseWriter, r *http.Request, v Viewer, job string) error {
	ctx := r.Context()
	q, err := parseStream(r, job)
	if err != nil {
		return err
	}
	view, err := v.seeing(job)
	if err != nil {
		return err
	}
	end, err := h.Admit(v.TokenID)
	if err != nil {
		return err
	}
	defer end()
	generation, err := h.c.Events.Generation(ctx, job)
	if err != nil {
		return err
	}
	reset, err := h.resolve(ctx, view, &q, generation)
	if err != nil {
		return err
	}
	switch done, err := h.hasAll(ctx, view, q); {
	case err != nil:
		return err
	case done:
		w.WriteHeader(http.StatusNoContent) // browsers do not connect again after this status
		return nil
	case reset != "" && q.lines:
		return problem.New(http.StatusGone, api.ProblemRenumbered, "%s", reset).
			WithHint("read from the beginning (after=0) and skip the events that you have, by fence and source_seq")
	}
	h.respond(ctx, w, q.format, func(out *writer) error {
		if reset != "" {
			if err := out.notice("reset", reset); err != nil {
				return err
			}
		}
		return h.pump(ctx, v, q, out)
	})
	return nil
}

// seeing returns the viewer's view, or an error if the job is no longer in it: the viewer may have left the
// workspace, or the job may have been deleted.
func (v Viewer) seeing(job string) (state.View, error) {
	view, err := v.View()
	if err == nil {
		_, err = view.Job(job)
	}
	return view, err
}

// resolve moves the viewer's position into a generation of the stream. If the viewer has events but must
// start from the beginning, reset says why.
func (h *Hub) resolve(ctx context.Context, view state.View, q *streamRequest, generation string) (reset string, err error) {
	had := q.generation
	q.generation = generation
	if q.after == 0 || had == generation && generation != "" {
		return "", nil
	}
	for _, p := range view.EventArchives(q.job) {
		if had == p.Generation && q.after <= p.Last {
			return "", nil
		}
	}
	reset = "the event store was lost and rebuilt: events may have new numbers"
	if had == "" {
		at, err := h.c.Events.Position(ctx, q.job)
		if err != nil || q.after <= at.Last {
			return "", err
		}
		reset = fmt.Sprintf("the stream has only %d events, so event %d does not exist", at.Last, q.after)
	}
	q.after = 0
	return reset, nil
}

// pump writes the events of a job until the job has finished or the viewer is gone.
func (h *Hub) pump(ctx context.Context, v Viewer, q streamRequest, out *writer) error {
	var phase jobPhase
	var since time.Time // when the phase was first seen
	for {
		view, err := v.seeing(q.job)
		if err != nil {
			return err
		}
		if more, err := h.advance(ctx, view, &q, out); err != nil {
			return err
		} else if more {
			continue
		}
		now, err := h.phase(ctx, view, q.job)
		if now != phase {
			phase, since = now, time.Now()
		}
		wait := h.c.Heartbeat
		switch {
		case err != nil:
			return err
		case !q.follow:
			return out.notice("end", "newest")
		case phase == missingLines && time.Since(since) >= missingLinesTime:
			return out.notice("end", "incomplete")
		case phase == missingLines:
			wait = min(wait, time.Second)
		case phase == complete && time.Since(since) >= lateLinesTime:
			return out.notice("end", "finished")
		case phase == complete:
			wait = lateLinesTime
		}
		idle, err := h.await(ctx, q, wait)
		if idle && phase != complete {
			err = out.comment()
		}
		if err != nil {
			return err
		}
	}
}

// errRenumbered ends a stream of JSON lines, whose viewer learns the reason from its next request.
var errRenumbered = errors.New("the events have new numbers")

// advance writes the next events and moves the viewer's position. It returns false if there are none.
func (h *Hub) advance(ctx context.Context, view state.View, q *streamRequest, out *writer) (more bool, err error) {
	generation, err := h.c.Events.Generation(ctx, q.job)
	if err != nil {
		return false, err
	}
	if generation != q.generation {
		switch reset, err := h.resolve(ctx, view, q, generation); {
		case err != nil || reset == "":
			return true, err
		case q.lines:
			return false, errRenumbered
		default:
			return true, out.notice("reset", reset)
		}
	}
	c, err := h.nextChunk(ctx, *q)
	if err != nil || c.last == 0 {
		return false, err
	}
	q.after = c.last
	return true, out.write(c.data)
}

// await waits for the event after the viewer's position. idle is true if none arrives in time.
func (h *Hub) await(ctx context.Context, q streamRequest, wait time.Duration) (idle bool, err error) {
	short, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	err = h.c.Events.Wait(short, q.job, q.after)
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		return true, nil
	}
	return false, err
}

// hasAll reports whether a viewer that connects again has all events of a finished job.
func (h *Hub) hasAll(ctx context.Context, view state.View, q streamRequest) (bool, error) {
	if !q.again || q.after == 0 {
		return false, nil
	}
	if phase, err := h.phase(ctx, view, q.job); err != nil || phase != complete {
		return false, err
	}
	at, err := h.c.Events.Position(ctx, q.job)
	return at.Last <= q.after, err
}

// jobPhase says whether more events of a job can be expected.
type jobPhase int

const (
	unfinished   jobPhase = iota
	missingLines          // the job has finished, but the log lacks state changes or lines that its attempts have reported
	complete
)

func (h *Hub) phase(ctx context.Context, view state.View, job string) (jobPhase, error) {
	j, err := view.Job(job)
	if err != nil || !j.State.Terminal() {
		return unfinished, err
	}
	want := map[string]uint64{events.SourceState: view.LastTransition(job)}
	for _, a := range view.Attempts(job) {
		want[events.Source(a.Fence)] = a.Lines
	}
	if ok, err := events.Complete(ctx, h.c.Events, job, want); !ok {
		return missingLines, err
	}
	return complete, nil
}
