package dispatch

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/state"
	"github.com/tunemesh/tunemesh/internal/failpoint"
)

// projectLoop writes each job's state transitions to its event log exactly once. The state
// numbers them, and the log skips those it has and says which one it needs next. Once a job has
// ended and its transitions are archived, the state deletes them. Without an archive it deletes
// them once they are in the log.
func (t *term) projectLoop(ctx context.Context) {
	// next maps jobs that have not ended to the number of the next transition that their log
	// needs.
	next := map[string]uint64{}
	failed := map[string]bool{}
	var changes follower
	for {
		w := t.store.Watch(state.TopicTransitions)
		start := time.Now()
		var again time.Time
		view, backlogs, full := changes.read(t.store)
		if full {
			clear(next)
			clear(failed)
		}
		for _, b := range backlogs {
			delete(failed, b.JobID)
		}
		for job := range failed {
			if b, ok := view.Backlog(job); ok {
				backlogs = append(backlogs, b)
			}
		}
		clear(failed)
		var mu sync.Mutex
		var group errgroup.Group
		group.SetLimit(projections)
		for _, b := range backlogs {
			if ctx.Err() != nil {
				break
			}
			mu.Lock()
			wants := next[b.JobID]
			mu.Unlock()
			group.Go(func() error {
				wants, err := t.project(ctx, b, wants)
				mu.Lock()
				defer mu.Unlock()
				next[b.JobID] = wants
				switch {
				case err != nil:
					failed[b.JobID] = true
					if ctx.Err() == nil {
						t.config.Log.Warn("cannot write state changes to the event log; retrying", "job", b.JobID, "error", err)
						again = t.config.Clock().Add(time.Second)
					}
				case b.Terminal:
					// If the job is resumed, ask its log again.
					delete(next, b.JobID)
				}
				return nil
			})
		}
		_ = group.Wait()
		if !t.sleep(ctx, w, nil, again, projectPause(time.Since(start))) {
			return
		}
	}
}

// projectPause collects state changes while many arrive. It is at most 200 ms: a round that
// took long waited for a disk, not for a core.
func projectPause(took time.Duration) time.Duration {
	return max(min(4*took, 200*time.Millisecond), minPause)
}

// project writes the transitions that a job's log lacks. wants is the number that the log needs
// next, 0 if not known. It returns the new value.
func (t *term) project(ctx context.Context, b state.Backlog, wants uint64) (uint64, error) {
	for wants <= b.Last {
		transitions := t.store.Transitions(b.JobID, max(wants, 1)-1)
		if len(transitions) == 0 {
			break
		}
		first := transitions[0].Number
		events := make([]api.Event, 0, len(transitions))
		if wants > 0 && wants < first {
			// The log lost more than the state still has. Record the gap and continue.
			for n := wants; n < first; n++ {
				events = append(events, lostTransition(b.JobID, n, transitions[0].At))
			}
			first = wants
		}
		for _, tr := range transitions {
			events = append(events, eventOf(tr, t.nodeName(tr.NodeID)))
		}
		if err := failpoint.At(failpoint.BeforeTransitionStored); err != nil {
			return wants, err
		}
		now, err := t.config.Events.AppendState(ctx, b.JobID, first, events)
		if err == nil {
			err = failpoint.At(failpoint.AfterTransitionStored)
		}
		if err != nil {
			return wants, err
		}
		if now <= wants {
			return wants, fmt.Errorf("dispatch: the event log still needs transition %d after getting %d to %d",
				now, first, first+uint64(len(events))-1)
		}
		wants = now
	}
	if !b.Terminal || t.config.Archiver != nil { // otherwise they are deleted once archived
		return wants, nil
	}
	_, err := t.config.Raft.Apply(ctx, state.TrimTransitions{JobID: b.JobID, Upto: b.Last})
	return wants, err
}

// projections is how many event logs are written at the same time. Each write waits for the
// disk or for Redis, and one disk flush can serve several.
const projections = 4

// follower finds the jobs with new transitions.
type follower struct {
	begun          bool
	index, restore uint64
}

// read returns the backlogs that changed since the last call. full is true at the first call
// and after a restore; changed then has all backlogs.
func (f *follower) read(s *state.Store) (view state.View, changed []state.Backlog, full bool) {
	view = s.At()
	restore := view.Restores()
	if full = !f.begun || f.restore != restore; full {
		changed = view.TransitionBacklogs()
	} else {
		changed = view.BacklogsSince(f.index)
	}
	f.begun, f.index, f.restore = true, view.Index(), restore
	return view, changed, full
}

func lostTransition(job string, number uint64, at time.Time) api.Event {
	return api.Event{JobID: job, Timestamp: at, Type: api.EventState, Level: api.LevelInfo, Agent: "controlplane",
		SourceSeq: number, Message: "this state change was lost"}
}

// nodeName returns the name of a node for people, or its id if the node was removed.
func (t *term) nodeName(id string) string {
	if id == "" {
		return ""
	}
	n, err := t.store.Node(id)
	if err != nil {
		return id
	}
	return cmp.Or(n.Name, id)
}

func eventOf(t state.Transition, node string) api.Event {
	return api.Event{
		JobID: t.JobID, Timestamp: t.At, Type: api.EventState, Level: api.LevelInfo, Agent: "controlplane",
		Stage: t.Stage, Attempt: t.Attempt, Fence: t.Fence, NodeID: t.NodeID,
		SourceSeq: t.Number, From: t.From, To: t.To, ErrorCode: t.Code, Message: messageOf(t, node),
	}
}

func messageOf(t state.Transition, node string) string {
	what := "job"
	if t.Stage != "" {
		what = "stage " + t.Stage
	}
	var m string
	switch {
	case t.To == string(api.StageSucceeded):
		m = what + " has succeeded"
	case t.To == string(api.StageFailed):
		m = what + " failed"
	case t.Stage != "" && t.To == string(api.StageRunning):
		m = fmt.Sprintf("%s is placed on %s (attempt %d)", what, node, t.Attempt)
	default:
		m = what + " is " + t.To
	}
	if t.Reason != "" {
		m += ": " + t.Reason
	}
	return m
}
