package rest

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/live"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// A read replica serves most reads, uploads and streams itself. Before each, it asks the leader for the
// newest index and waits until it has applied it, so its responses are as new as the leader's. Everything
// else goes to the leader.

// Leader provides what a read replica cannot know itself.
type Leader interface {
	Memory(ctx context.Context) (api.LeaderMemory, error)
}

// ownAnswers are the requests that a read replica serves itself. They need only the replicated state,
// the object store, and what live.Mirror knows. Streams with events also need a shared event log.
var ownAnswers = []string{
	"POST /api/v1/datasets", "GET /api/v1/datasets", "GET /api/v1/datasets/{id}", "GET /api/v1/datasets/{id}/file",
	"POST /api/v1/datasets/{id}/preview", "POST /api/v1/datasets/{id}/checks",
	"GET /api/v1/jobs", "GET /api/v1/jobs/{id}", "GET /api/v1/jobs/{id}/stages", "GET /api/v1/jobs/{id}/attempts",
	"GET /api/v1/jobs/{id}/artifacts", "GET /api/v1/jobs/{id}/dead-letters", "GET /api/v1/jobs/{id}/files/{path...}",
	"GET /api/v1/dead-letters", "GET /api/v1/failures", "GET /api/v1/comparisons",
	"GET /api/v1/nodes", "GET /api/v1/nodes/{id}", "GET /api/v1/nodes/{id}/attempts",
	"GET /api/v1/models", "GET /api/v1/models/{name}", "GET /api/v1/models/{name}/files",
	"GET /api/v1/settings", "GET /api/v1/cluster/settings", "GET /api/v1/sd/prometheus",
	"GET /api/v1/workspaces", "GET /api/v1/workspaces/{name}",
	"GET /api/v1/events",
}

var ownStreams = []string{"GET /api/v1/jobs/{id}/events", "GET /api/v1/metrics"}

func (s *Server) answersItself(r *http.Request) bool {
	pattern := s.route(r)
	if pattern == "GET /api/v1/events" && live.WantsMetrics(r) {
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

func (s *Server) memory(ctx context.Context, _ *struct{}) (*one[api.LeaderMemory], error) {
	return respond(s.live.Memory(s.view(ctx)), nil)
}

// replicaDispatch is the Dispatch of a read replica.
type replicaDispatch struct{ *live.Mirror }

// errReplica is the error of what only the leader does. Its requests never reach a read replica.
var errReplica = errors.New("rest: a read replica has no scheduling loop")

// Heartbeat implements Dispatch.
func (replicaDispatch) Heartbeat(string, api.Heartbeat) (api.HeartbeatReply, error) {
	return api.HeartbeatReply{}, errReplica
}

// Report implements Dispatch.
func (replicaDispatch) Report(context.Context, uint64, api.AttemptReport) error { return errReplica }

// Late implements Dispatch.
func (replicaDispatch) Late(string) {}

// Polling implements Dispatch.
func (replicaDispatch) Polling(string) <-chan struct{} { return nil }
