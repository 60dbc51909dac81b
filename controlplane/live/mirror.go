package live

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// memoryStages limits how many waiting stages the leader describes.
const memoryStages = 5000

// Memory returns what only the leader knows, for read replicas.
func (h *Hub) Memory(view state.View) api.LeaderMemory {
	out := api.LeaderMemory{Nodes: []api.NodeMemory{}, Stages: []api.StageMemory{}}
	for _, n := range view.Nodes() {
		h.c.Leader.FillNode(&n)
		out.Nodes = append(out.Nodes, api.NodeMemory{ID: n.ID, Status: n.Status, LastSeen: n.LastSeen, Load: n.Load})
	}
	view.EachReady(func(j *api.Job, st *api.Stage) {
		if len(out.Stages) < memoryStages {
			out.Stages = append(out.Stages, api.StageMemory{JobID: j.ID, Stage: st.Name, WaitReason: h.c.Leader.WaitReason(j.ID, st.Name)})
		}
	})
	view.EachLive(func(a *api.Attempt) {
		stages, err := view.Stages(a.JobID)
		i := slices.IndexFunc(stages, func(st api.Stage) bool { return st.Fence == a.Fence })
		if err != nil || i < 0 {
			return
		}
		st := stages[i]
		h.c.Leader.FillStage(&st)
		out.Stages = append(out.Stages, api.StageMemory{
			JobID: a.JobID, Stage: st.Name, Fence: a.Fence, WaitReason: st.WaitReason,
			SilentSince: st.SilentSince, MovesAt: st.MovesAt, Progress: h.Progress.latest(a.Fence),
		})
	})
	return out
}

// Mirror is the Leader of a read replica: a copy of the leader's memory, at most mirrorAge old.
type Mirror struct {
	// Fetch returns the leader's Hub.Memory.
	Fetch func(context.Context) (api.LeaderMemory, error)
	State *state.Store
	// Progress gets the progress of running attempts.
	Progress *Progress
	Log      *slog.Logger

	mu      sync.Mutex
	fetched time.Time
	nodes   map[string]api.NodeMemory
	stages  map[string]api.StageMemory // by job and name
}

const mirrorAge = time.Second

// refresh fetches the copy again if it is old. Call it with mu.
func (m *Mirror) refresh() {
	if time.Since(m.fetched) < mirrorAge {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	memory, err := m.Fetch(ctx)
	m.fetched = time.Now()
	if err != nil {
		m.Log.Debug("cannot get what the leader knows about nodes and stages", "error", err)
		return
	}
	m.nodes, m.stages = map[string]api.NodeMemory{}, map[string]api.StageMemory{}
	running := map[uint64]*api.JobProgress{}
	for _, n := range memory.Nodes {
		m.nodes[n.ID] = n
	}
	for _, st := range memory.Stages {
		m.stages[st.JobID+"/"+st.Stage] = st
		if st.Progress != nil {
			running[st.Fence] = st.Progress
		}
	}
	m.Progress.replace(running)
}

func (m *Mirror) stage(job, name string) api.StageMemory {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.refresh()
	return m.stages[job+"/"+name]
}

// WaitReason implements Leader.
func (m *Mirror) WaitReason(job, stage string) string { return m.stage(job, stage).WaitReason }

// FillStage implements Leader.
func (m *Mirror) FillStage(s *api.Stage) {
	if known := m.stage(s.JobID, s.Name); known.Fence == s.Fence {
		s.WaitReason, s.SilentSince, s.MovesAt = known.WaitReason, known.SilentSince, known.MovesAt
	}
}

// FillNode implements Leader.
func (m *Mirror) FillNode(n *api.Node) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.refresh()
	n.Running, n.Status = len(m.State.AttemptsOnNode(n.ID)), api.NodeUnseen
	if known, ok := m.nodes[n.ID]; ok {
		n.Status, n.LastSeen, n.Load = known.Status, known.LastSeen, known.Load
	}
}
