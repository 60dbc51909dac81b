package rest

import (
	"context"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

func (s *Server) challenge(_ context.Context, in *idIn) (*one[api.Challenge], error) {
	return respond(s.agents.Challenge(in.ID))
}

type enrolIn struct {
	ID            string `path:"id" doc:"id of the node"`
	Authorization string `header:"Authorization" doc:"Bearer, followed by the join token"`
	Body          api.EnrolRequest
}

func (s *Server) enrol(ctx context.Context, in *enrolIn) (*one[api.EnrolReply], error) {
	joinToken, _ := auth.Bearer(in.Authorization) // a known node needs none
	secret, node, err := s.agents.Enroll(ctx, in.ID, joinToken, in.Body)
	if err != nil {
		return nil, err
	}
	credential := api.JoinToken{Role: api.RoleNode, Bearer: secret}
	if s.Cluster != nil {
		credential.CA = s.Cluster.Pin()
	}
	return respond(api.EnrolReply{Credential: credential.String(), Approval: node.Approval}, nil)
}

// exclude returns a function that replaces the gossip key if the node had it and has just been
// rejected or removed.
func (s *Server) exclude(ctx context.Context, id string) func() {
	hadKey := s.agents.Approved(id)
	return func() {
		if !hadKey || s.Cluster == nil || s.agents.Approved(id) {
			return
		}
		if _, err := s.Cluster.RotateGossipKey(ctx); err != nil {
			s.Log.Warn("cannot replace the gossip key, which an excluded node knows: run tunemesh cluster rotate-gossip-key",
				"node", id, "error", err)
		}
	}
}

type removeNodeIn struct {
	IfMatch
	ID    string `path:"id" maxLength:"256"`
	Force bool   `query:"force" doc:"remove the node even if attempts run on it; their stages run on other nodes"`
}

func (s *Server) removeNode(ctx context.Context, in *removeNodeIn) (*done, error) {
	defer s.exclude(ctx, in.ID)()
	_, err := s.Raft.Apply(ctx, in.guard(state.KindNode, in.ID, state.RemoveNode{NodeID: in.ID, Force: in.Force, At: s.Clock().UTC()}))
	if err == nil {
		s.live.Loads.Forget(in.ID)
	}
	return nil, err
}
