// Package attempts has the rules for everything that agents send and request: enrollment, registration,
// heartbeats, assignments, and the events, files and reports of their attempts.
//
// It trusts no node. Each method takes the caller, which is the node that the request's credential
// belongs to, and refuses whatever concerns another node or its attempts. It knows nothing about routes or
// users, and does not decide what runs where.
package attempts

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/events"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
	"github.com/tunemesh/tunemesh/controlplane/uploads"
)

// Raft applies commands and knows whether this server leads.
type Raft interface {
	Apply(ctx context.Context, c state.Command) (state.Result, error)
	// ConsistentRead returns once the local state includes every acknowledged write. It fails on a server
	// that does not lead.
	ConsistentRead(ctx context.Context) error
	IsLeader() bool
}

// Dispatch is the leader's scheduling loop.
type Dispatch interface {
	Heartbeat(nodeID string, h api.Heartbeat) (api.HeartbeatReply, error)
	// Polling returns a channel that is closed when a node's poll must end, to test whether it is alive.
	Polling(nodeID string) <-chan struct{}
	Report(ctx context.Context, fence uint64, r api.AttemptReport) error
	// FillNode sets the fields of a node that only the leader knows.
	FillNode(n *api.Node)
	// Late reports events that arrived after their job's events were archived.
	Late(jobID string)
}

// Config configures Agents. All fields but Gossip are required.
type Config struct {
	// State has all workspaces, because agents run the jobs of all.
	State    *state.Store
	Raft     Raft
	Dispatch Dispatch
	Events   events.Log
	Files    uploads.Files
	// Observe is called with events that the log has stored.
	Observe func([]api.Event)
	// Gossip returns the peers and the keys with which agents join the gossip.
	Gossip func() (peers []string, keys [][]byte)
	// HeartbeatInterval and LeaseTTL are sent to agents.
	HeartbeatInterval, LeaseTTL time.Duration
	Clock                       func() time.Time
	Log                         *slog.Logger
}

// Agents serves the agents of all nodes. It is safe for concurrent use.
type Agents struct {
	c          Config
	challenges *auth.Challenges
	seals      seals
	unapproved sync.Map // ids of nodes without gossip keys, because they waited for approval
}

// New returns Agents.
func New(c Config) *Agents {
	return &Agents{c: c, challenges: auth.NewChallenges(), seals: seals{byFence: map[uint64]map[string]string{}}}
}

// checkCaller returns a 403 unless the caller is this node. A join token belongs to no node.
func checkCaller(caller, node string) error {
	switch caller {
	case node:
		return nil
	case "":
		return problem.Forbidden("a join token is only for enrolling: the agent must use the credential that it gets when it enrolls").
			WithHint("upgrade the agent if it is older than the cluster")
	}
	return problem.Forbidden("the credential belongs to node %s, not to %s", caller, node)
}

// Attempt returns the caller's attempt with a fence, or a 403 if it is another node's. A fence that
// the state does not contain is stale (410): it can never become current.
func (s *Agents) Attempt(ctx context.Context, caller string, fence uint64) (api.Attempt, error) {
	a, err := s.c.State.Attempt(fence)
	if errors.Is(err, state.ErrNotFound) {
		// As in Heartbeat: only the confirmed leader may call a fence stale.
		if err := s.c.Raft.ConsistentRead(ctx); err != nil {
			return a, err
		}
		a, err = s.c.State.Attempt(fence)
	}
	switch {
	case errors.Is(err, state.ErrNotFound):
		return a, problem.StaleFence(fmt.Sprintf("no attempt has fence %d", fence))
	case err != nil:
		return a, err
	}
	return a, checkCaller(caller, a.NodeID)
}

// Live is like Attempt, but also returns a 410 for an attempt that has ended.
func (s *Agents) Live(ctx context.Context, caller string, fence uint64) (api.Attempt, error) {
	return s.saving(ctx, caller, fence, "")
}

// saving returns an attempt that may upload files: to a checkpoint or, if its name is empty, to the
// artifacts. A cancelled attempt may save a last checkpoint.
func (s *Agents) saving(ctx context.Context, caller string, fence uint64, checkpoint string) (api.Attempt, error) {
	a, err := s.Attempt(ctx, caller, fence)
	if err == nil && a.State.Terminal() && (checkpoint == "" || !s.c.State.MaySave(fence)) {
		return a, problem.StaleFence(fmt.Sprintf("the attempt with fence %d is %s", fence, a.State))
	}
	return a, err
}
