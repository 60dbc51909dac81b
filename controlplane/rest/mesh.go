package rest

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

var nodeOrder = order[api.Node]{id: func(n api.Node) string { return n.ID }, usual: "name", by: map[string]func(api.Node) string{
	"created_at": func(n api.Node) string { return when(n.CreatedAt) },
	"name":       func(n api.Node) string { return word(n.Name) },
	"status":     func(n api.Node) string { return word(n.Status) },
}}

type listNodesIn struct {
	ListParams
	Name   string `query:"name" doc:"only nodes whose name contains this"`
	Status string `query:"status" enum:"unseen,alive,disconnected" doc:"only nodes with this status"`
}

func (s *Server) listNodes(ctx context.Context, in *listNodesIn) (*listOut[api.Node], error) {
	nodes := s.view(ctx).Nodes()
	for i := range nodes {
		s.Dispatch.FillNode(&nodes[i])
	}
	return nodeOrder.page(only(nodes, func(n api.Node) bool {
		return contains(n.Name, in.Name) && (in.Status == "" || string(n.Status) == in.Status)
	}), in.ListParams)
}

func (s *Server) getNode(ctx context.Context, in *readID) (*one[api.Node], error) {
	return s.node(ctx, in.ID)
}

func (s *Server) node(ctx context.Context, id string) (*one[api.Node], error) {
	n, err := s.view(ctx).Node(id)
	if err != nil {
		return nil, err
	}
	s.Dispatch.FillNode(&n)
	return &one[api.Node]{n}, nil
}

type changeNodeIn struct {
	IfMatch
	ID   string `path:"id" maxLength:"256"`
	Body api.NodeChange
}

func (s *Server) changeNode(ctx context.Context, in *changeNodeIn) (*one[api.Node], error) {
	var commands []state.Command
	switch in.Body.Approval {
	case "":
	case api.ApprovalApproved, api.ApprovalRejected:
		defer s.exclude(ctx, in.ID)()
		commands = append(commands, state.ApproveNode{NodeID: in.ID, Reject: in.Body.Approval == api.ApprovalRejected})
	default:
		return nil, problem.Field("approval", "is %q, want %s or %s", in.Body.Approval, api.ApprovalApproved, api.ApprovalRejected)
	}
	if in.Body.Drain != nil {
		commands = append(commands, state.SetDrain{NodeID: in.ID, Drain: *in.Body.Drain})
	}
	if in.Body.Workspaces != nil {
		commands = append(commands,
			state.SetNodeWorkspaces{NodeID: in.ID, Workspaces: slices.Compact(slices.Sorted(slices.Values(*in.Body.Workspaces)))})
	}
	for i, c := range commands {
		if i == 0 { // the first change makes the ETag old
			c = in.guard(state.KindNode, in.ID, c)
		}
		if _, err := s.Raft.Apply(ctx, c); err != nil {
			return nil, err
		}
	}
	return s.node(ctx, in.ID)
}

type readName struct {
	ReadParams
	Name string `path:"name" maxLength:"256"`
}

func (s *Server) version(context.Context, *struct{}) (*one[api.Version], error) {
	return &one[api.Version]{s.Version}, nil
}

// health is the response of /healthz and /readyz.
type health struct {
	Status string `json:"status" example:"ok"`
	Leader bool   `json:"leader" doc:"whether this server is the leader"`
	Index  uint64 `json:"index" doc:"index of this server's state"`
}

func (s *Server) healthz(ctx context.Context, _ *struct{}) (*one[health], error) {
	return &one[health]{health{Status: "ok", Leader: s.Raft.IsLeader(), Index: s.view(ctx).Index()}}, nil
}

// readyTime limits the duration of the checks of /readyz.
const readyTime = 2 * time.Second

func (s *Server) readyz(ctx context.Context, _ *struct{}) (*one[health], error) {
	if _, known := s.Raft.LeaderHTTP(); !known && !s.Raft.IsLeader() {
		return nil, problem.NotLeader()
	}
	ctx, cancel := context.WithTimeout(ctx, readyTime)
	defer cancel()
	if err := s.Objects.Ping(ctx); err != nil {
		return nil, problem.New(http.StatusServiceUnavailable, api.ProblemNotReady, "the object store does not respond: %v", err)
	}
	if s.Raft.IsLeader() {
		if err := s.Raft.ConsistentRead(ctx); err != nil {
			return nil, err
		}
		if s.Prepared != nil && !s.Prepared() {
			return nil, problem.New(http.StatusServiceUnavailable, api.ProblemNotReady,
				"the mesh is still starting: some base models are not in the object store yet")
		}
	}
	return &one[health]{health{Status: "ready", Leader: s.Raft.IsLeader(), Index: s.view(ctx).Index()}}, nil
}
