package dispatch

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/state"
	"github.com/tunemesh/tunemesh/internal/failpoint"
	"github.com/tunemesh/tunemesh/internal/tracing"
)

// publishers is how many stages are published at the same time. The object store makes the
// copies, but each takes a connection.
const publishers = 4

// publishLoop copies the artifacts of succeeded stages to their well-known names and records
// that. It retries failures with growing pauses. The copies are a convenience, so nothing waits
// for them.
func (t *term) publishLoop(ctx context.Context) {
	failures := map[state.StageRef]int{}
	notBefore := map[state.StageRef]time.Time{}
	for {
		w := t.store.Watch(state.TopicUnpublished)
		now := t.config.Clock()
		var next earliest
		var due []api.Stage
		for _, s := range t.store.UnpublishedStages() {
			if at := notBefore[refOf(s)]; now.Before(at) {
				next.add(at)
				continue
			}
			due = append(due, s)
		}
		done, failed := t.publish(ctx, due)
		if ctx.Err() != nil {
			return
		}
		for _, ref := range failed {
			at := t.config.Clock().Add(max(t.backoff(failures[ref]), t.config.BackoffBase/2))
			failures[ref]++
			notBefore[ref] = at
			next.add(at)
		}
		if len(done) > 0 {
			_ = failpoint.At(failpoint.AfterArtifactsPublished)
			if _, err := t.config.Raft.Apply(ctx, state.MarkPublished{Stages: done, At: t.config.Clock().UTC()}); err != nil && ctx.Err() == nil {
				t.config.Log.Warn("cannot record published stages; retrying", "error", err)
				next.add(t.config.Clock().Add(time.Second))
			} else {
				for _, ref := range done {
					delete(failures, ref)
					delete(notBefore, ref)
				}
			}
		}
		if !t.sleep(ctx, w, nil, next.Time, minPause) {
			return
		}
	}
}

func refOf(s api.Stage) state.StageRef {
	return state.StageRef{JobID: s.JobID, Stage: s.Name, Fence: s.Fence}
}

func (t *term) publish(ctx context.Context, stages []api.Stage) (done, failed []state.StageRef) {
	var group errgroup.Group
	group.SetLimit(publishers)
	var mu sync.Mutex
	for _, s := range stages[:min(len(stages), perEntry)] {
		group.Go(func() error {
			a, _ := t.store.Attempt(s.Fence)
			traced, span := tracing.Begin(tracing.Under(ctx, a.TraceParent), "publish", "job", s.JobID, "stage", s.Name)
			err := t.config.Publisher.Publish(traced, s)
			span.End(err)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				failed = append(failed, refOf(s))
				t.config.Log.Warn("cannot publish artifacts under their well-known names; retrying",
					"job", s.JobID, "stage", s.Name, "fence", s.Fence, "error", err)
			} else {
				done = append(done, refOf(s))
			}
			return nil
		})
	}
	_ = group.Wait()
	return done, failed
}
