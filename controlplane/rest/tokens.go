package rest

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

const tagTokens = "Tokens"

// joinTime is how long a token for joining the mesh is valid by default.
const joinTime = "24h"

func (s *Server) tokenRoutes() {
	add(s, api.RoleViewer, op("POST", "/api/v1/tokens", tagTokens, "create-token", "Create a token", func(o *huma.Operation) {
		o.Description = "Users create tokens for themselves, which never grant more than the user may do. Admins also create those of machines, servers and programs. The response contains the token. It cannot be shown again, because the server keeps only its hash. Repeating the request with the same Idempotency-Key returns the same token, with status 200 instead of 201."
		o.DefaultStatus = http.StatusCreated
	}), s.createToken)
	add(s, api.RoleViewer, op("GET", "/api/v1/tokens", tagTokens, "list-tokens", "List tokens, newest first", tokenOrder.sorts, func(o *huma.Operation) {
		o.Description = "Admins see all tokens, others their own. A user's token sees itself and those that were made with it."
	}), s.listTokens)
	add(s, api.RoleViewer, op("DELETE", "/api/v1/tokens/{id}", tagTokens, "revoke-token", "Revoke a token", func(o *huma.Operation) {
		o.Description = "What was made with the token ends too. The last admin token cannot be revoked as long as no admin account could sign in."
	}), s.revokeToken)
}

func asProblemDocument(err error, p **api.Problem) bool { return errors.As(err, p) }

type tokenIn struct {
	Key           string `header:"Idempotency-Key" maxLength:"256" doc:"repeating a request with the same key returns the same token; a key cannot be reused with another body"`
	Authorization string `header:"Authorization" doc:"Bearer, followed by the caller's token"`
	Body          api.TokenRequest
}

type tokenOut struct {
	Status int
	Body   api.TokenReply
}

func (s *Server) createToken(ctx context.Context, in *tokenIn) (*tokenOut, error) {
	r := in.Body
	if !slices.Contains([]api.Role{api.RoleAdmin, api.RoleUser, api.RoleViewer, api.RoleMetrics, api.RoleNode, api.RoleServer}, r.Role) {
		return nil, problem.Field("role", "is %q, want node, server, viewer, user, metrics or admin", r.Role)
	}
	if s.Cluster != nil && r.Role == api.RoleServer {
		if _, err := s.Cluster.Stores(); err != nil {
			return nil, asGiven(err)
		}
	}
	if err := mayCreate(ctx, r); err != nil {
		return nil, err
	}
	joins := r.Role == api.RoleNode || r.Role == api.RoleServer
	if r.MaxUses > 0 && !joins {
		return nil, problem.Field("max_uses", "is only for tokens of the roles node and server")
	}
	if r.Workspace != "" {
		if r.Role != api.RoleUser && r.Role != api.RoleViewer {
			return nil, problem.Field("workspace", "is only for tokens of the roles user and viewer")
		}
		if _, err := s.view(ctx).Workspace(r.Workspace); err != nil {
			return nil, problem.Field("workspace", "is %q, which does not exist", r.Workspace)
		}
	}
	now := s.Clock().UTC()
	name := r.Name
	if name == "" {
		name = string(r.Role) + " by " + auth.Caller(ctx).Name
	}
	secret, token := auth.NewToken(name, r.Role, now)
	var keyed keyedTokens
	if hasKey(in.Key) {
		var err error
		if keyed, err = s.keyedTokens(ctx, in.Key, in.Authorization); err != nil {
			return nil, err
		}
		secret, token = keyed.token(name, r.Role, now)
	}
	s.own(ctx, r, &token)
	token.MaxUses, token.Unlimited, token.Workspace = r.MaxUses, r.Unlimited, cmp.Or(r.Workspace, token.Workspace)
	if r.TTL == "" && joins {
		r.TTL = joinTime
	}
	if r.TTL != "" && r.TTL != "never" {
		ttl, err := time.ParseDuration(r.TTL)
		if err != nil || ttl <= 0 {
			return nil, problem.Field("ttl", "is %q, want a duration such as 24h, or never", r.TTL)
		}
		token.ExpiresAt = now.Add(ttl)
	}
	if token.Parent != "" {
		token.ExpiresAt = s.untilParentExpires(token.Parent, token.ExpiresAt)
	}
	status := http.StatusCreated
	result, err := s.Raft.Apply(ctx, state.CreateToken{Token: token})
	if hasKey(in.Key) && (errors.Is(err, state.ErrConflict) || err == nil && !result.Created) {
		// The token exists already. Its hash differs, because it was created at another time.
		status = http.StatusOK
		var have api.Token
		if have, err = s.accounts().Token(token.ID); err == nil {
			secret, err = keyed.secretOf(have, token)
			token = have
		}
	}
	if err != nil {
		return nil, err
	}
	token.Hash = nil
	out := api.JoinToken{Role: r.Role, Bearer: secret}
	if s.Cluster != nil {
		out.CA = s.Cluster.Pin()
	}
	return &tokenOut{Status: status, Body: api.TokenReply{Token: out.String(), Info: token, Servers: s.serverURLs(ctx)}}, nil
}

// serverURLs returns the base URLs of all servers, the leader's first. Read replicas come and go, so
// nobody should remember them.
func (s *Server) serverURLs(ctx context.Context) []string {
	var out []string
	if leader, ok := s.Raft.LeaderHTTP(); ok && leader != "" {
		out = append(out, leader)
	}
	for _, server := range s.view(ctx).Servers() {
		if !server.Replica && server.HTTPAddress != "" && !slices.Contains(out, server.HTTPAddress) {
			out = append(out, server.HTTPAddress)
		}
	}
	return out
}

var tokenOrder = order[api.Token]{id: func(t api.Token) string { return t.ID }, usual: "-created_at", by: map[string]func(api.Token) string{
	"created_at": func(t api.Token) string { return when(t.CreatedAt) },
	"expires_at": func(t api.Token) string { return when(t.ExpiresAt) },
	"name":       func(t api.Token) string { return word(t.Name) },
}}

type listTokensIn struct {
	ListParams
	Name string `query:"name" doc:"only tokens whose name contains this"`
	Role string `query:"role" enum:"admin,user,viewer,metrics,node,server" doc:"only tokens of this role"`
}

func (s *Server) listTokens(ctx context.Context, in *listTokensIn) (*listOut[api.Token], error) {
	if err := s.fresh(ctx, in.ReadParams); err != nil {
		return nil, err
	}
	var out []api.Token
	sees := s.tokensInReach(ctx)
	for _, t := range s.accounts().Tokens() {
		t.Hash = nil
		if t.NodeID == "" && t.Kind == "" && sees(t) { // credentials of nodes and sessions are not listed
			out = append(out, t)
		}
	}
	return tokenOrder.page(only(out, func(t api.Token) bool {
		return contains(t.Name, in.Name) && (in.Role == "" || string(t.Role) == in.Role)
	}), in.ListParams)
}

func (s *Server) revokeToken(ctx context.Context, in *idIn) (*done, error) {
	t, err := s.accounts().Token(in.ID)
	if err != nil || !s.tokensInReach(ctx)(t) {
		return nil, problem.NotFound("there is no token %q", in.ID)
	}
	if t.NodeID != "" {
		return nil, problem.Conflict("%s is the credential of node %s: reject or remove the node instead", t.ID, t.NodeID)
	}
	_, err = s.Raft.Apply(ctx, state.RevokeToken{ID: in.ID, KeepAdmin: true, Heir: s.madeWith(auth.Caller(ctx))})
	return nil, err
}
