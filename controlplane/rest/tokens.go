package rest

import (
	"context"
	"net/http"
	"slices"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/accounts"
	"github.com/tunemesh/tunemesh/controlplane/auth"
)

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
	bearer, err := auth.Bearer(in.Authorization)
	if err != nil {
		return nil, err
	}
	reply, created, err := s.accounts.CreateToken(ctx, auth.Caller(ctx), accounts.Key{Text: in.Key, Bearer: bearer}, in.Body)
	reply.Servers = s.serverURLs(ctx)
	if created {
		return &tokenOut{http.StatusCreated, reply}, err
	}
	return &tokenOut{http.StatusOK, reply}, err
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
	return tokenOrder.page(only(s.accounts.Tokens(auth.Caller(ctx)), func(t api.Token) bool {
		return contains(t.Name, in.Name) && (in.Role == "" || string(t.Role) == in.Role)
	}), in.ListParams)
}

func (s *Server) revokeToken(ctx context.Context, in *idIn) (*done, error) {
	return nil, s.accounts.RevokeToken(ctx, auth.Caller(ctx), in.ID)
}
