package rest

import (
	"context"
	"strings"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/problem"
)

const userPrefix = "user_"

// owner returns the caller as the owner of what it creates.
func owner(ctx context.Context) api.Owner {
	caller := auth.Caller(ctx)
	if caller.UserID != "" {
		return api.Owner{ID: caller.UserID, Name: caller.Name}
	}
	return api.Owner{ID: caller.ID, Name: caller.Name}
}

// owns reports whether the caller created something. Tokens without a user are recognized by the name
// that an admin gave them. Users choose their own names, so those prove nothing.
func owns(ctx context.Context, by api.Owner) bool {
	caller := auth.Caller(ctx)
	if caller.UserID != "" {
		return by.ID == caller.UserID
	}
	return by.Name != "" && by.Name == caller.Name && !strings.HasPrefix(by.ID, userPrefix)
}

// mayCreate returns an error unless the caller may create a token for a role.
func mayCreate(ctx context.Context, r api.TokenRequest) error {
	caller := auth.Caller(ctx)
	personal := r.Role == api.RoleAdmin || r.Role == api.RoleUser || r.Role == api.RoleViewer
	switch {
	case caller.Role.Allows(api.RoleAdmin):
		return nil
	case caller.UserID == "":
		return problem.Forbidden("only admins create tokens that belong to no account")
	case !personal || r.Program:
		return problem.Forbidden("only admins create tokens for machines, servers and programs")
	case r.Unlimited:
		return problem.Forbidden("only admins create tokens without rate limits")
	case !caller.Role.Allows(r.Role):
		return problem.Forbidden("you have the role %s, so you cannot create a token of the role %s", caller.Role, r.Role)
	}
	return nil
}

// madeWith returns the id of the API token from which the caller has their access, also if they opened
// a session with it. It is empty for somebody who has signed in.
func (s *Server) madeWith(caller api.Token) string {
	if origin := auth.Origin(s.accounts(), caller); origin.Kind == "" {
		return origin.ID
	}
	return ""
}

// own makes a new token belong to the caller's account, unless it is for a machine or a program. A
// token that was made with another token ends with it, whatever it is for.
func (s *Server) own(ctx context.Context, r api.TokenRequest, t *api.Token) {
	caller := auth.Caller(ctx)
	t.Parent = s.madeWith(caller)
	personal := caller.UserID != "" && !r.Program && r.Role.Allows(api.RoleViewer)
	switch {
	case personal:
		t.UserID, t.Workspace = caller.UserID, caller.Workspace
	case t.Parent != "":
		t.IssuedBy = caller.UserID
	}
}

// tokensInReach returns a function that reports whether the caller may see and revoke a token or a
// session. An API token reaches itself and what was made with it, but not the rest of its user's.
func (s *Server) tokensInReach(ctx context.Context) func(api.Token) bool {
	caller := auth.Caller(ctx)
	own := func(t api.Token) bool { return caller.UserID != "" && caller.UserID == t.UserID }
	if caller.Role.Allows(api.RoleAdmin) {
		return func(api.Token) bool { return true }
	}
	if token := s.madeWith(caller); token != "" {
		made := s.accounts().TokensEndingWith(token)
		return func(t api.Token) bool { return own(t) && made[t.ID] }
	}
	return own
}
