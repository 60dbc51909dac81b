package rest

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// A read replica answers most reads, uploads and streams itself. Before each, it asks the leader for the
// newest index and waits until it has applied it, so its answers are as new as the leader's. Everything
// else goes to the leader.

// Leader answers what a read replica cannot know itself.
type Leader interface {
	Memory(ctx context.Context) (api.LeaderMemory, error)
}

// ownAnswers are the requests that a read replica answers itself. They need only the replicated state,
// the object store, and what mirror knows. Streams with events also need a shared event log.
var ownAnswers = []string{
	"POST /api/v1/datasets", "GET /api/v1/datasets", "GET /api/v1/datasets/{id}", "GET /api/v1/datasets/{id}/file",
	"POST /api/v1/datasets/{id}/preview", "POST /api/v1/datasets/{id}/checks",
	"GET /api/v1/jobs", "GET /api/v1/jobs/{id}", "GET /api/v1/jobs/{id}/stages", "GET /api/v1/jobs/{id}/attempts",
	"GET /api/v1/jobs/{id}/artifacts", "GET /api/v1/jobs/{id}/dead-letters", "GET /api/v1/jobs/{id}/files/{path...}",
	"GET /api/v1/dead-letters", "GET /api/v1/failures", "GET /api/v1/comparisons",
	"GET /api/v1/nodes", "GET /api/v1/nodes/{id}", "GET /api/v1/nodes/{id}/attempts",
	"GET /api/v1/models", "GET /api/v1/models/{name}", "GET /api/v1/models/{name}/files",
	"GET /api/v1/settings", "GET /api/v1/cluster/settings", "GET /api/v1/sd/prometheus", "GET /api/v1/workspaces", "GET /api/v1/workspaces/{name}",
	"GET /api/v1/events",
}

var ownStreams = []string{"GET /api/v1/jobs/{id}/events", "GET /api/v1/metrics"}

func (s *Server) answersItself(r *http.Request) bool {
	pattern := s.route(r)
	if pattern == "GET /api/v1/events" && set(r.URL.Query().Get("topics"), func(t string) string { return t })[string(api.TopicMetrics)] {
		return false // the leader receives the metrics from the agents
	}
	return slices.Contains(ownAnswers, pattern) || s.SharedEvents && slices.Contains(ownStreams, pattern)
}

// caughtUpKey marks a request for which a read replica has caught up with the leader.
type caughtUpKey struct{}

// contactTime is how long a read replica continues its streams without word from the leader. Then a token
// may have been revoked without its knowledge.
const contactTime = 10 * time.Second

// upToDate reports whether this server may continue long requests.
func (s *Server) upToDate() bool {
	return s.Raft.IsLeader() || s.Leader != nil && time.Since(s.Raft.LastContact()) < contactTime
}

// replicaRoutes registers what read replicas ask the leader.
func (s *Server) replicaRoutes() {
	add(s, auth.Peer, op("GET", "/peer/v1/read-index", tagCluster, "get-read-index", "Get the index that a read replica must reach before it answers"), s.readIndex)
	add(s, auth.Peer, op("POST", "/peer/v1/commands", tagCluster, "propose-command", "Propose a command, as a read replica", lenient), s.propose)
	add(s, auth.Peer, op("GET", "/peer/v1/memory", tagCluster, "get-leader-memory", "Get what only the leader knows about nodes and stages"), s.memory)
}

func (s *Server) readIndex(ctx context.Context, _ *struct{}) (*one[api.ReadIndex], error) {
	if err := s.fresh(ctx, ReadParams{}); err != nil {
		return nil, err
	}
	return &one[api.ReadIndex]{api.ReadIndex{Index: s.view(ctx).Index()}}, nil
}

type proposeIn struct{ Body api.Proposal }

// propose applies a command whose sender the replica has checked.
func (s *Server) propose(ctx context.Context, in *proposeIn) (*one[api.Proposed], error) {
	command, err := state.Decode(in.Body.Entry)
	if err != nil {
		return nil, problem.Conflict("%v", err)
	}
	result, err := s.Raft.Apply(ctx, command)
	if err != nil {
		return nil, err
	}
	return &one[api.Proposed]{api.Proposed{Index: result.Index, Created: result.Created}}, nil
}

// memoryStages limits how many waiting stages the leader describes.
const memoryStages = 5000

func (s *Server) memory(ctx context.Context, _ *struct{}) (*one[api.LeaderMemory], error) {
	view, out := s.view(ctx), api.LeaderMemory{Nodes: []api.NodeMemory{}, Stages: []api.StageMemory{}}
	for _, n := range view.Nodes() {
		s.Dispatch.FillNode(&n)
		out.Nodes = append(out.Nodes, api.NodeMemory{ID: n.ID, Status: n.Status, LastSeen: n.LastSeen, Load: n.Load})
	}
	view.EachReady(func(j *api.Job, st *api.Stage) {
		if len(out.Stages) < memoryStages {
			out.Stages = append(out.Stages, api.StageMemory{JobID: j.ID, Stage: st.Name, WaitReason: s.Dispatch.WaitReason(j.ID, st.Name)})
		}
	})
	view.EachLive(func(a *api.Attempt) {
		stages, err := view.Stages(a.JobID)
		i := slices.IndexFunc(stages, func(st api.Stage) bool { return st.Fence == a.Fence })
		if err != nil || i < 0 {
			return
		}
		st := stages[i]
		s.Dispatch.FillStage(&st)
		out.Stages = append(out.Stages, api.StageMemory{JobID: a.JobID, Stage: st.Name, Fence: a.Fence, WaitReason: st.WaitReason, SilentSince: st.SilentSince, MovesAt: st.MovesAt, Progress: s.running.latest(a.Fence)})
	})
	return &one[api.LeaderMemory]{out}, nil
}

// mirror is the Dispatch of a read replica: a copy of the leader's memory, at most mirrorAge old.
type mirror struct {
	leader   Leader
	store    *state.Store
	progress *progress
	log      *slog.Logger

	mu     sync.Mutex
	asked  time.Time
	nodes  map[string]api.NodeMemory
	stages map[string]api.StageMemory // by job and name
}

const mirrorAge = time.Second

// refresh fetches the copy again if it is old. Call it with mu.
func (m *mirror) refresh() {
	if time.Since(m.asked) < mirrorAge {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	memory, err := m.leader.Memory(ctx)
	m.asked = time.Now()
	if err != nil {
		m.log.Debug("cannot ask the leader about nodes and stages", "err", err)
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
	m.progress.replace(running)
}

func (m *mirror) stage(job, name string) api.StageMemory {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.refresh()
	return m.stages[job+"/"+name]
}

// WaitReason implements Dispatch.
func (m *mirror) WaitReason(job, stage string) string { return m.stage(job, stage).WaitReason }

// FillStage implements Dispatch.
func (m *mirror) FillStage(s *api.Stage) {
	if known := m.stage(s.JobID, s.Name); known.Fence == s.Fence {
		s.WaitReason, s.SilentSince, s.MovesAt = known.WaitReason, known.SilentSince, known.MovesAt
	}
}

// FillNode implements Dispatch.
func (m *mirror) FillNode(n *api.Node) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.refresh()
	n.Running, n.Status = len(m.store.AttemptsOnNode(n.ID)), api.NodeUnseen
	if known, ok := m.nodes[n.ID]; ok {
		n.Status, n.LastSeen, n.Load = known.Status, known.LastSeen, known.Load
	}
}

// errReplica is the error of what only the leader does. Its requests never reach a read replica.
var errReplica = errors.New("rest: a read replica has no scheduling loop")

// Heartbeat implements Dispatch.
func (m *mirror) Heartbeat(string, api.Heartbeat) (api.HeartbeatReply, error) {
	return api.HeartbeatReply{}, errReplica
}

// Report implements Dispatch.
func (m *mirror) Report(context.Context, uint64, api.AttemptReport) error { return errReplica }

// Late implements Dispatch.
func (m *mirror) Late(string) {}

// Polling implements Dispatch.
func (m *mirror) Polling(string) <-chan struct{} { return nil }
