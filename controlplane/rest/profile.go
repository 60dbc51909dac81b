package rest

import (
	"context"
	"net/http"
	"slices"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

func (s *Server) profileRoutes() {
	add(s, api.RoleViewer, op("GET", "/api/v1/profile", tagUsers, "get-profile", "Get your own account", may(http.StatusConflict)), s.profile)
	add(s, api.RoleViewer, op("PATCH", "/api/v1/profile", tagUsers, "change-profile", "Change your own name or password"), s.changeProfile)
	add(s, api.RoleViewer, op("DELETE", "/api/v1/profile/sessions/{id}", tagUsers, "end-session", "Sign yourself out somewhere else"), s.endSession)
}

// self returns the caller's account.
func (s *Server) self(ctx context.Context) (api.User, error) {
	caller := auth.Caller(ctx)
	if caller.UserID == "" {
		p := problem.Conflict("you use an access token that belongs to no account")
		p.Hint = "log in with your e-mail address: `tunemesh login --email you@example.org`"
		return api.User{}, p
	}
	return s.accounts().User(caller.UserID)
}

// signedIn returns the account of a caller who has signed in. An API token is not enough to change its
// owner's account: whoever finds one that may only read could gain everything that the owner may do.
func (s *Server) signedIn(ctx context.Context) (api.User, error) {
	u, err := s.self(ctx)
	if err == nil && s.madeWith(auth.Caller(ctx)) != "" {
		p := problem.Forbidden("an account cannot be changed with one of its tokens")
		p.Hint = "log in first: `tunemesh login`"
		return u, p
	}
	return u, err
}

func (s *Server) profile(ctx context.Context, _ *struct{}) (*one[api.Profile], error) {
	u, err := s.self(ctx)
	if err != nil {
		return nil, err
	}
	out := api.Profile{User: u, Memberships: []api.Membership{}, Sessions: []api.Token{}}
	view, sees := s.view(ctx), s.tokensInReach(ctx)
	for _, m := range s.accounts().Memberships(u.ID) {
		if view.Sees(m.Workspace) {
			out.Memberships = append(out.Memberships, m)
		}
	}
	for _, t := range s.accounts().TokensOf(u.ID) {
		if isSession(t) && sees(t) && !t.Expired(s.Clock()) {
			t.Hash = nil
			out.Sessions = append(out.Sessions, t)
		}
	}
	slices.SortFunc(out.Sessions, func(a, b api.Token) int { return b.CreatedAt.Compare(a.CreatedAt) })
	if caller := auth.Caller(ctx); caller.Kind != "" {
		out.SessionID = caller.ID
	}
	return &one[api.Profile]{out}, nil
}

func isSession(t api.Token) bool { return t.Kind == api.TokenSession || t.Kind == api.TokenLogin }

type changeProfileIn struct {
	Sender
	Body api.ProfileChange
}

func (s *Server) changeProfile(ctx context.Context, in *changeProfileIn) (*one[api.User], error) {
	u, err := s.signedIn(ctx)
	if err != nil {
		return nil, err
	}
	command := s.changeOf(u)
	command.Name, command.KeepSession = trimmed(in.Body.Name), auth.Caller(ctx).ID
	if in.Body.Password != nil {
		if !slices.Contains(u.SignsInWith, api.WithPassword) {
			return nil, problem.Conflict("your account has no password: you sign in with the OpenID provider")
		}
		if _, _, err := s.checkPassword(ctx, u.Email, in.Body.CurrentPassword, in.Sender); err != nil {
			return nil, wrongCurrent(err)
		}
		hash, err := s.hashPassword(ctx, *in.Body.Password, u.Email)
		if err != nil {
			return nil, err
		}
		command.Password = &hash
	}
	if _, err := s.Raft.Apply(ctx, command); err != nil {
		return nil, err
	}
	u, err = s.accounts().User(u.ID)
	return &one[api.User]{u}, err
}

// wrongCurrent turns the status 401 into a fault of the field: the caller is signed in.
func wrongCurrent(err error) error {
	if p, ok := err.(*problem.Error); ok && p.Status == http.StatusUnauthorized {
		return problem.Field("current_password", "is wrong")
	}
	return err
}

func (s *Server) endSession(ctx context.Context, in *idIn) (*done, error) {
	u, err := s.signedIn(ctx)
	if err != nil {
		return nil, err
	}
	t, err := s.accounts().Token(in.ID)
	if err != nil || t.UserID != u.ID || !isSession(t) {
		return nil, problem.NotFound("you have no session %q", in.ID)
	}
	_, err = s.Raft.Apply(ctx, state.RevokeToken{ID: t.ID})
	return nil, err
}
