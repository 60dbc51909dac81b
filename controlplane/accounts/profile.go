package accounts

import (
	"context"
	"errors"
	"net/http"
	"slices"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// self returns the caller's account.
func (s *Service) self(caller api.Token) (api.User, error) {
	if caller.UserID == "" {
		return api.User{}, problem.Conflict("you use an access token that belongs to no account").
			WithHint("log in with your e-mail address: `tunemesh login --email you@example.org`")
	}
	return s.Store.User(caller.UserID)
}

// signedIn returns the account of a caller who has signed in. An API token is not enough to change its
// owner's account: whoever finds one that may only read could gain everything that the owner may do.
func (s *Service) signedIn(caller api.Token) (api.User, error) {
	u, err := s.self(caller)
	if err == nil && s.madeWith(caller) != "" {
		return u, problem.Forbidden("an account cannot be changed with one of its tokens").WithHint("log in first: `tunemesh login`")
	}
	return u, err
}

// Profile returns the caller's account, with the memberships and sessions that the caller may see.
func (s *Service) Profile(caller api.Token) (api.Profile, error) {
	u, err := s.self(caller)
	if err != nil {
		return api.Profile{}, err
	}
	out := api.Profile{User: u, Memberships: []api.Membership{}, Sessions: []api.Token{}}
	view, reaches := s.View(caller, api.RoleViewer), s.reach(caller)
	for _, m := range s.Store.Memberships(u.ID) {
		if view.Sees(m.Workspace) {
			out.Memberships = append(out.Memberships, m)
		}
	}
	for _, t := range s.Store.TokensOf(u.ID) {
		if isSession(t) && reaches(t) && !t.Expired(s.Clock()) {
			t.Hash = nil
			out.Sessions = append(out.Sessions, t)
		}
	}
	slices.SortFunc(out.Sessions, func(a, b api.Token) int { return b.CreatedAt.Compare(a.CreatedAt) })
	if caller.Kind != "" {
		out.SessionID = caller.ID
	}
	return out, nil
}

// ChangeProfile changes the caller's name or password.
func (s *Service) ChangeProfile(ctx context.Context, caller api.Token, from Sender, c api.ProfileChange) (api.User, error) {
	u, err := s.signedIn(caller)
	if err != nil {
		return api.User{}, err
	}
	command := s.changeOf(u)
	command.Name, command.KeepSession = trimmed(c.Name), caller.ID
	if c.Password != nil {
		if !slices.Contains(u.SignsInWith, api.WithPassword) {
			return api.User{}, problem.Conflict("your account has no password: you sign in with the OpenID provider")
		}
		_, _, err := s.checkPassword(ctx, caller, from, u.Email, c.CurrentPassword)
		if p, ok := errors.AsType[*problem.Error](err); ok && p.Status == http.StatusUnauthorized {
			err = problem.Field("current_password", "is wrong") // a 401 would say that the caller is not signed in
		}
		if err != nil {
			return api.User{}, err
		}
		hash, err := s.hashPassword(ctx, *c.Password, u.Email)
		if err != nil {
			return api.User{}, err
		}
		command.Password = &hash
	}
	return s.saved(ctx, u.ID, command)
}

// EndSession signs the caller out somewhere else.
func (s *Service) EndSession(ctx context.Context, caller api.Token, id string) error {
	u, err := s.signedIn(caller)
	if err != nil {
		return err
	}
	if t, err := s.Store.Token(id); err != nil || t.UserID != u.ID || !isSession(t) {
		return problem.NotFound("you have no session %q", id)
	}
	return s.apply(ctx, state.RevokeToken{ID: id})
}
