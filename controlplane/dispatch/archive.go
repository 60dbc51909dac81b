package dispatch

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/state"
	"github.com/tunemesh/tunemesh/internal/failpoint"
)

// Archiver stores the events of finished jobs in the object store.
type Archiver interface {
	// Archive writes the events that are not in a recorded part yet and returns them as the
	// next part, or nil if there are none. The log should have all state changes up to
	// transitions and all lines of each attempt up to lines (by fence). If some are missing,
	// Archive describes them and archives only if anyway is set.
	Archive(ctx context.Context, jobID string, recorded []api.EventArchive, transitions uint64,
		lines map[uint64]uint64, anyway bool) (part *api.EventArchive, missing string, err error)
	// Finish allows the log to delete the archived events after a while.
	Finish(ctx context.Context, jobID string) error
}

const (
	// archiveAfter is the time between the end of a job and the archiving of its events.
	archiveAfter = 2 * time.Second
	// archiveGrace replaces archiveAfter for jobs with cancelled or lost attempts, as their
	// agents may still send the last lines.
	archiveGrace = time.Minute
	// archivePatience is how long to wait for missing lines. Lines that arrive later are
	// archived then.
	archivePatience = 10 * time.Minute
	// archiveAgain is the pause before a retry.
	archiveAgain = 5 * time.Second
)

// archiveLoop archives the events of jobs that have ended, until their transitions are trimmed.
// Each step is recorded before the next one starts and may be repeated:
//
//	upload the part -> record it -> let the log delete it -> trim the transitions
func (t *term) archiveLoop(ctx context.Context) {
	var changes follower
	ended := map[string]time.Time{} // jobs to archive, with the earliest time
	for {
		w := t.store.Watch(state.TopicTransitions)
		start := time.Now()
		now := t.config.Clock()
		var next earliest
		for _, b := range t.archiveWork(&changes, ended, now, &next) {
			if ctx.Err() != nil {
				return
			}
			due, anyway := t.archiveDue(b.JobID)
			if now.Before(due) {
				ended[b.JobID] = due
				next.add(due)
				continue
			}
			done, err := t.archive(ctx, b, !now.Before(anyway))
			if err != nil && ctx.Err() == nil {
				t.config.Log.Warn("cannot archive events yet; retrying", "job", b.JobID, "error", err)
			}
			if !done {
				next.add(t.config.Clock().Add(archiveAgain))
			}
		}
		if !t.sleep(ctx, w, t.archivePoke, next.Time, max(4*time.Since(start), minPause)) {
			return
		}
	}
}

// archiveWork returns the ended jobs that may be due and still have transitions, and those with
// late lines. It updates ended, and adds to next the due time of each job that it does not
// return.
func (t *term) archiveWork(changes *follower, ended map[string]time.Time, now time.Time, next *earliest) []state.Backlog {
	view, changed, full := changes.read(t.store)
	if full {
		clear(ended)
	}
	for _, b := range changed {
		if b.Terminal {
			ended[b.JobID] = time.Time{}
		}
	}
	var out []state.Backlog
	listed := map[string]bool{}
	for job, due := range ended {
		if now.Before(due) {
			next.add(due)
			continue
		}
		b, ok := view.Backlog(job)
		if !ok || !b.Terminal {
			delete(ended, job) // archived, or resumed and will end again
			continue
		}
		out, listed[job] = append(out, b), true
	}
	slices.SortFunc(out, func(a, b state.Backlog) int { return strings.Compare(a.JobID, b.JobID) })
	t.mu.Lock()
	defer t.mu.Unlock()
	for job := range t.late {
		if j, err := t.store.Job(job); err != nil || !j.State.Terminal() {
			delete(t.late, job) // it will end again
		} else if !listed[job] {
			out = append(out, state.Backlog{JobID: job, Last: t.store.LastTransition(job), Terminal: true})
		}
	}
	return out
}

// Late tells the dispatcher that lines arrived for a job that is already archived.
func (d *Dispatcher) Late(jobID string) {
	if t := d.leading(); t != nil && t.config.Archiver != nil {
		t.mu.Lock()
		t.late[jobID] = t.config.Clock()
		t.mu.Unlock()
		poke(t.archivePoke)
	}
}

// archiveDue returns when to archive a job, and when to do so even if lines are missing.
func (t *term) archiveDue(jobID string) (due, anyway time.Time) {
	view := t.store.At()
	j, err := view.Job(jobID)
	if err != nil || j.FinishedAt == nil {
		return time.Time{}, time.Time{}
	}
	due = j.FinishedAt.Add(archiveAfter)
	for _, a := range view.Attempts(jobID) {
		if (a.State == api.AttemptCancelled || a.State == api.AttemptLost) && a.FinishedAt != nil {
			if at := a.FinishedAt.Add(archiveGrace); at.After(due) {
				due = at
			}
		}
	}
	t.mu.Lock()
	if at, ok := t.late[jobID]; ok {
		if at = at.Add(archiveAfter); at.After(due) {
			due = at
		}
	}
	t.mu.Unlock()
	// After a change of leader, agents need time to resend lines.
	anyway = j.FinishedAt.Add(archivePatience)
	if at := t.started.Add(archivePatience); at.After(anyway) {
		anyway = at
	}
	return due, anyway
}

// archive takes a job through all steps. It returns done if nothing is left to do.
func (t *term) archive(ctx context.Context, b state.Backlog, anyway bool) (done bool, err error) {
	view := t.store.At()
	if _, err := view.Job(b.JobID); err != nil {
		return true, nil // deleted meanwhile
	}
	recorded := view.EventArchives(b.JobID)
	lines := map[uint64]uint64{}
	for _, a := range view.Attempts(b.JobID) {
		if a.Lines > 0 {
			lines[a.Fence] = a.Lines
		}
	}
	t.mu.Lock()
	noticed, late := t.late[b.JobID]
	t.mu.Unlock()
	if archivedTransitions(recorded) < b.Last || late {
		// The log may have lost state changes that were already written to it. The project loop
		// of this term would not notice.
		again := b
		again.Terminal = false
		if _, err := t.project(ctx, again, 0); err != nil {
			return false, err
		}
		part, missing, err := t.config.Archiver.Archive(ctx, b.JobID, recorded, b.Last, lines, anyway)
		switch {
		case err != nil:
			return false, err
		case part != nil:
			if missing != "" {
				t.config.Log.Warn("archived events although some are missing", "job", b.JobID, "missing", missing)
			}
			if err := failpoint.At(failpoint.AfterArchiveStored); err != nil {
				return false, err
			}
			if _, err := t.config.Raft.Apply(ctx, state.ArchiveEvents{JobID: b.JobID, Part: *part}); err != nil {
				return false, err
			}
			if err := failpoint.At(failpoint.AfterArchiveRecorded); err != nil {
				return false, err
			}
			t.config.Log.Info("archived events", "job", b.JobID, "first", part.First, "last", part.Last, "bytes", part.Size)
		case missing != "":
			t.config.Log.Debug("waiting for missing events before archiving", "job", b.JobID, "missing", missing)
			return false, nil
		}
		recorded = t.store.EventArchives(b.JobID)
	}
	if err := t.config.Archiver.Finish(ctx, b.JobID); err != nil {
		return false, err
	}
	if err := failpoint.At(failpoint.BeforeTransitionsTrimmed); err != nil {
		return false, err
	}
	t.mu.Lock()
	if t.late[b.JobID].Equal(noticed) {
		delete(t.late, b.JobID)
	}
	t.mu.Unlock()
	upto := archivedTransitions(recorded)
	if anyway {
		upto = max(upto, b.Last) // the log will never get the rest
	}
	if upto > 0 {
		_, err = t.config.Raft.Apply(ctx, state.TrimTransitions{JobID: b.JobID, Upto: upto})
	}
	return err == nil && upto >= b.Last, err
}

// archivedTransitions returns the number of the last archived state change.
func archivedTransitions(parts []api.EventArchive) uint64 {
	if len(parts) == 0 {
		return 0
	}
	return parts[len(parts)-1].Sources["state"]
}
