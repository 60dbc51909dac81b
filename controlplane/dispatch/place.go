package dispatch

import (
	"context"
	"errors"
	"iter"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/state"
	"github.com/tunemesh/tunemesh/internal/failpoint"
	"github.com/tunemesh/tunemesh/internal/tracing"
	"github.com/tunemesh/tunemesh/scheduler"
)

const (
	// inFlight is how many Raft entries are proposed at the same time, so that the next ones
	// are encoded and written while one is applied.
	inFlight = 4
	// perRound limits the placements of one plan, so that the next plan can follow soon.
	perRound = 8192
	minPause = 5 * time.Millisecond
)

func (t *term) placeLoop(ctx context.Context) {
	used := reserved{}
	for {
		w := t.store.Watch(state.TopicReady, state.TopicNodes, state.TopicAttempts, state.TopicWorkspaces)
		start := time.Now()
		decision := t.decide(t.view(&used))
		planning := time.Since(start)
		t.config.Observer.Planned(planning)
		t.remember(decision)
		next := decision.NextAt
		if err := t.place(ctx, decision.Placements); err != nil && ctx.Err() == nil {
			t.config.Log.Warn("cannot record placements; retrying", "error", err)
			next = t.config.Clock().Add(time.Second)
		} else if len(decision.Placements) > perRound {
			next = t.config.Clock()
		}
		if !t.sleep(ctx, w, t.placePoke, next, planPause(planning, len(decision.Placements) > 0)) {
			return
		}
	}
}

// holdPause is the time between calls of Hold while it forbids placements.
const holdPause = time.Second

// decide makes a plan unless Hold forbids placements. It does while the object store is down,
// because stages would fail without it and use up their tries.
func (t *term) decide(v scheduler.View) scheduler.Decision {
	now := t.config.Clock()
	if t.config.Hold == nil {
		return scheduler.Plan(v, now)
	}
	why := t.config.Hold()
	if why == "" {
		return scheduler.Plan(v, now)
	}
	d := scheduler.Decision{NextAt: now.Add(holdPause)}
	for _, r := range v.Requests {
		d.Waits = append(d.Waits, scheduler.Wait{JobID: r.JobID, Stage: r.Stage, Reason: why})
	}
	return d
}

// planPause limits planning to a quarter of one core, and to a tenth while nothing can be
// placed. The pause is short, so that a node that becomes free gets work soon.
func planPause(planning time.Duration, placed bool) time.Duration {
	pause := 3 * planning
	if !placed {
		pause = max(pause, min(9*planning, 300*time.Millisecond))
	}
	return max(pause, minPause)
}

// reserved caches what is reserved on each node, so that a plan only reads the attempts of
// nodes where they have changed.
type reserved struct {
	restore uint64
	nodes   map[string]reservedOn
}

type reservedOn struct {
	index uint64 // of the node's desired set
	used  scheduler.Used
}

// on prepares the cache for a plan on a view of the state.
func (r *reserved) on(s state.View) {
	if restore := s.Restores(); r.nodes == nil || r.restore != restore {
		r.nodes, r.restore = map[string]reservedOn{}, restore
	}
}

// of returns what is reserved on a node. index is that of the node's desired set.
func (r *reserved) of(s state.View, node string, index uint64) scheduler.Used {
	known, ok := r.nodes[node]
	if !ok || known.index != index {
		known = reservedOn{index, s.UsageOf(node)}
		r.nodes[node] = known
	}
	return known.used
}

// view builds the scheduler's input from the state and the leases.
func (t *term) view(used *reserved) scheduler.View {
	s := t.store.At()
	used.on(s)
	now := t.config.Clock()
	var v scheduler.View
	alive, disks := t.alive(now)
	v.Nodes = make([]scheduler.Node, 0, len(used.nodes))
	s.EachNode(func(n *api.Node, desired uint64) {
		node := scheduler.NodeOf(n, used.of(s, n.ID, desired))
		node.Alive, node.DiskFreeBytes = alive[n.ID], disks[n.ID]
		v.Nodes = append(v.Nodes, node)
	})
	backoffs := map[stageKey]backoff{}
	needDisk := false
	s.EachReady(func(job *api.Job, stage *api.Stage) {
		r := scheduler.Request{JobID: stage.JobID, Stage: stage.Name, Kind: stage.Kind,
			Workspace: state.HomeOf(job.Workspace), Starts: job.State == api.JobPending,
			Requires: stage.Requires, Priority: job.Priority, Since: job.CreatedAt, NeedsDiskBytes: stage.NeedsDiskBytes}
		needDisk = needDisk || stage.NeedsDiskBytes > 0
		if stage.NotBefore != nil {
			key := stageKey{stage.JobID, stage.Name}
			backoffs[key] = t.backoffOf(stage, now)
			r.NotBefore = backoffs[key].until
		}
		v.Requests = append(v.Requests, r)
	})
	v.Limits = limitsOf(s)
	t.mu.Lock()
	t.backoffs, t.needDisk = backoffs, needDisk
	t.mu.Unlock()
	return v
}

// limitsOf returns how many jobs run in the workspaces with a quota for them.
func limitsOf(s state.View) map[string]scheduler.Limit {
	var out map[string]scheduler.Limit
	var running map[string]int
	for _, w := range s.Workspaces() {
		if w.Quota.RunningJobs == 0 {
			continue
		}
		if out == nil {
			out, running = map[string]scheduler.Limit{}, s.RunningJobs()
		}
		out[w.Name] = scheduler.Limit{Running: running[w.Name], Allowed: w.Quota.RunningJobs}
	}
	return out
}

// alive returns the nodes with a valid lease, and their free disk space. It does not read the
// state, because heartbeats wait for the lock that it holds.
func (t *term) alive(now time.Time) (alive map[string]bool, disks map[string]int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	alive, disks = make(map[string]bool, len(t.leases)), make(map[string]int64, len(t.leases))
	for id, l := range t.leases {
		if l.alive(now) {
			alive[id], disks[id] = true, l.load.DiskFreeBytes
		}
	}
	return alive, disks
}

// backoff is how long a stage must wait before its retry, by this leader's clock.
type backoff struct {
	notBefore time.Time // as recorded in the state
	until     time.Time
}

// backoffOf limits a wait to its intended length. An earlier leader wrote NotBefore. If its
// clock was an hour ahead, the stage would wait an hour too long. NotBefore and ReadyAt come
// from the same clock, so their difference is right in any case.
func (t *term) backoffOf(stage *api.Stage, now time.Time) backoff {
	t.mu.Lock()
	known, ok := t.backoffs[stageKey{stage.JobID, stage.Name}]
	t.mu.Unlock()
	if ok && known.notBefore.Equal(*stage.NotBefore) {
		return known
	}
	b := backoff{notBefore: *stage.NotBefore, until: *stage.NotBefore}
	if stage.ReadyAt != nil {
		if latest := now.Add(max(stage.NotBefore.Sub(*stage.ReadyAt), 0)); latest.Before(b.until) {
			b.until = latest
		}
	}
	return b
}

// placedAt returns the time of a placement. It is now, but never before the stage's NotBefore,
// which may come from a clock that was ahead.
func (t *term) placedAt(job, stage string) time.Time {
	now := t.config.Clock().UTC()
	t.mu.Lock()
	defer t.mu.Unlock()
	if b, ok := t.backoffs[stageKey{job, stage}]; ok && now.Before(b.notBefore) && !now.Before(b.until) {
		return b.notBefore.UTC()
	}
	return now
}

// remember stores the reasons for WaitReason.
func (t *term) remember(d scheduler.Decision) {
	reasons := make(map[stageKey]string, len(d.Waits))
	for _, w := range d.Waits {
		reasons[stageKey{w.JobID, w.Stage}] = w.Reason
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.reasons = reasons
}

func (t *term) waitReason(job, stage string) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.reasons[stageKey{job, stage}]
}

// place proposes the placements. The state refuses those that no longer fit; the next plan
// takes that into account. Any other error ends the round.
func (t *term) place(ctx context.Context, placements []scheduler.Placement) error {
	placements = placements[:min(len(placements), perRound)]
	var group errgroup.Group
	group.SetLimit(inFlight)
	var mu sync.Mutex
	var failed error
	for batch := range batched(placements) {
		mu.Lock()
		stop := failed != nil
		mu.Unlock()
		if stop || ctx.Err() != nil {
			break
		}
		group.Go(func() error {
			if err := t.proposeEntry(ctx, batch); err != nil {
				mu.Lock()
				failed = err
				mu.Unlock()
			}
			return nil
		})
	}
	_ = group.Wait()
	return failed
}

// perBatch is the number of placements in one entry. They are sorted by node, so that a node
// gets its attempts with one response to its poll.
const perBatch = 128

func batched(list []scheduler.Placement) iter.Seq[[]scheduler.Placement] {
	slices.SortStableFunc(list, func(a, b scheduler.Placement) int { return strings.Compare(a.NodeID, b.NodeID) })
	return slices.Chunk(list, perBatch)
}

// proposeEntry proposes one entry and records the outcome of each placement.
func (t *term) proposeEntry(ctx context.Context, batch []scheduler.Placement) error {
	list := make([]state.Placement, len(batch))
	ends := make([]func(error), len(batch))
	for i, p := range batch {
		traced, span := tracing.Begin(tracing.Under(ctx, t.traceOf(p.JobID)), "place", "job", p.JobID, "stage", p.Stage, "node", p.NodeID)
		ends[i] = span.End
		list[i] = state.Placement{JobID: p.JobID, Stage: p.Stage, NodeID: p.NodeID, Devices: p.Devices, Slot: p.Slot,
			TraceParent: tracing.Parent(traced), At: t.placedAt(p.JobID, p.Stage)}
	}
	result, err := t.config.Raft.Apply(ctx, state.PlaceAttempts{Placements: list})
	if err == nil {
		_ = failpoint.At(failpoint.AfterPlacement)
	}
	var refused *state.Error
	for i, p := range batch {
		err := err
		if err == nil && i < len(result.Errs) {
			err = result.Errs[i]
		}
		ends[i](err)
		switch {
		case err == nil:
			t.config.Observer.Placed(t.kindOf(p.JobID, p.Stage))
			t.config.Log.Debug("placed", "job", p.JobID, "stage", p.Stage, "node", p.NodeID, "fence", result.Placed[i].Fence)
		case errors.As(err, &refused):
			t.config.Observer.Refused()
			t.config.Log.Debug("placement refused: the state has changed", "job", p.JobID, "stage", p.Stage, "node", p.NodeID, "error", err)
		}
	}
	if errors.As(err, &refused) {
		return nil
	}
	return err
}

// kindOf returns the kind of a stage, or "" if the stage no longer exists.
func (t *term) kindOf(job, stage string) string {
	s, _ := t.store.Stage(job, stage)
	return s.Kind
}

// traceOf returns the span in which a job was submitted, or "" if it is not traced.
func (t *term) traceOf(job string) string {
	if !tracing.Enabled() {
		return ""
	}
	j, _ := t.store.Job(job)
	return j.TraceParent
}
