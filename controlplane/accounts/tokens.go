package accounts

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// joinTime is how long a token for joining the mesh is valid by default.
const joinTime = "24h"

// CreateToken creates a token, and reports whether it is new: repeating a request with the same key returns
// the same token. The reply lacks the servers.
func (s *Service) CreateToken(ctx context.Context, caller api.Token, key Key, r api.TokenRequest) (api.TokenReply, bool, error) {
	if err := s.checkToken(caller, r); err != nil {
		return api.TokenReply{}, false, err
	}
	name, keyed := cmp.Or(r.Name, string(r.Role)+" by "+caller.Name), s.keyedTokens(caller, key)
	secret, token := auth.NewToken(name, r.Role, s.now())
	if keyed != nil {
		secret, token = keyed.token(name, r.Role, token.CreatedAt)
	}
	if err := s.confine(&token, caller, r); err != nil {
		return api.TokenReply{}, false, err
	}
	result, err := s.Raft.Apply(ctx, state.CreateToken{Token: token})
	repeated := keyed != nil && (errors.Is(err, state.ErrConflict) || err == nil && !result.Created)
	if repeated { // its hash differs, because it was created at another time
		want := token
		if token, err = s.Store.Token(want.ID); err == nil {
			secret, err = keyed.secretOf(token, want)
		}
	}
	if err != nil {
		return api.TokenReply{}, false, err
	}
	token.Hash = nil
	return api.TokenReply{Token: api.JoinToken{Role: r.Role, Bearer: secret, CA: s.pin()}.String(), Info: token}, !repeated, nil
}

func joins(r api.Role) bool { return r == api.RoleNode || r == api.RoleServer }

// checkToken returns an error unless a request makes sense and the caller may make it.
func (s *Service) checkToken(caller api.Token, r api.TokenRequest) error {
	if !slices.Contains([]api.Role{api.RoleAdmin, api.RoleUser, api.RoleViewer, api.RoleMetrics, api.RoleNode, api.RoleServer}, r.Role) {
		return problem.Field("role", "is %q, want node, server, viewer, user, metrics or admin", r.Role)
	}
	if s.Cluster != nil && r.Role == api.RoleServer {
		if _, err := s.Cluster.Stores(); err != nil {
			return err
		}
	}
	if err := mayCreate(caller, r); err != nil {
		return err
	}
	if r.MaxUses > 0 && !joins(r.Role) {
		return problem.Field("max_uses", "is only for tokens of the roles node and server")
	}
	if r.Workspace == "" {
		return nil
	}
	if r.Role != api.RoleUser && r.Role != api.RoleViewer {
		return problem.Field("workspace", "is only for tokens of the roles user and viewer")
	}
	if _, err := s.View(caller, api.RoleViewer).Workspace(r.Workspace); err != nil {
		return problem.Field("workspace", "is %q, which does not exist", r.Workspace)
	}
	return nil
}

func mayCreate(caller api.Token, r api.TokenRequest) error {
	personal := r.Role == api.RoleAdmin || r.Role == api.RoleUser || r.Role == api.RoleViewer
	switch {
	case caller.Role.Allows(api.RoleAdmin):
		return nil
	case caller.UserID == "":
		return problem.Forbidden("only admins create tokens that belong to no account")
	case !personal || r.Program:
		return problem.Forbidden("only admins create tokens for nodes, servers and programs")
	case r.Unlimited:
		return problem.Forbidden("only admins create tokens without rate limits")
	case !caller.Role.Allows(r.Role):
		return problem.Forbidden("you have the role %s, so you cannot create a token of the role %s", caller.Role, r.Role)
	}
	return nil
}

// confine sets whose a new token is, where it works and when it ends. It belongs to the caller's account,
// unless it is for a node or a program. A token that was made with another token ends with it, whatever it
// is for.
func (s *Service) confine(t *api.Token, caller api.Token, r api.TokenRequest) error {
	t.Parent, t.MaxUses, t.Unlimited, t.Workspace = s.madeWith(caller), r.MaxUses, r.Unlimited, r.Workspace
	switch {
	case caller.UserID != "" && !r.Program && r.Role.Allows(api.RoleViewer):
		t.UserID, t.Workspace = caller.UserID, cmp.Or(r.Workspace, caller.Workspace)
	case t.Parent != "":
		t.IssuedBy = caller.UserID
	}
	if r.TTL == "" && joins(r.Role) {
		r.TTL = joinTime
	}
	if r.TTL != "" && r.TTL != "never" {
		ttl, err := time.ParseDuration(r.TTL)
		if err != nil || ttl <= 0 {
			return problem.Field("ttl", "is %q, want a duration such as 24h, or never", r.TTL)
		}
		t.ExpiresAt = t.CreatedAt.Add(ttl)
	}
	t.ExpiresAt = s.untilParentExpires(t.Parent, t.ExpiresAt)
	return nil
}

// Tokens returns the API tokens that the caller may see. Sessions and the credentials of nodes are not among them.
func (s *Service) Tokens(caller api.Token) []api.Token {
	var out []api.Token
	reaches := s.reach(caller)
	for _, t := range s.Store.Tokens() {
		if t.NodeID == "" && t.Kind == "" && reaches(t) {
			t.Hash = nil
			out = append(out, t)
		}
	}
	return out
}

// RevokeToken ends a token and what was made with it.
func (s *Service) RevokeToken(ctx context.Context, caller api.Token, id string) error {
	t, err := s.Store.Token(id)
	if err != nil || !s.reach(caller)(t) {
		return problem.NotFound("there is no token %q", id)
	}
	if t.NodeID != "" {
		return problem.Conflict("%s is the credential of node %s: reject or remove the node instead", t.ID, t.NodeID)
	}
	return s.apply(ctx, state.RevokeToken{ID: id, KeepAdmin: true, Heir: s.madeWith(caller)})
}

// madeWith returns the id of the API token from which the caller has their access, also if they opened
// a session with it. It is empty for somebody who has signed in.
func (s *Service) madeWith(caller api.Token) string {
	if origin := auth.Origin(s.Store, caller); origin.Kind == "" {
		return origin.ID
	}
	return ""
}

// reach returns a function that reports whether the caller may see and revoke a token or a session. An API
// token reaches itself and what was made with it, but not the rest of its user's.
func (s *Service) reach(caller api.Token) func(api.Token) bool {
	own := func(t api.Token) bool { return caller.UserID != "" && caller.UserID == t.UserID }
	if caller.Role.Allows(api.RoleAdmin) {
		return func(api.Token) bool { return true }
	}
	if token := s.madeWith(caller); token != "" {
		made := s.Store.TokensEndingWith(token)
		return func(t api.Token) bool { return own(t) && made[t.ID] }
	}
	return own
}
