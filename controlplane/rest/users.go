package rest

import (
	"context"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
)

var userOrder = order[api.User]{id: func(u api.User) string { return u.ID }, usual: "email", by: map[string]func(api.User) string{
	"created_at": func(u api.User) string { return when(u.CreatedAt) },
	"email":      func(u api.User) string { return word(u.Email) },
	"name":       func(u api.User) string { return word(u.Name) },
}}

type createUserIn struct {
	Key  string `header:"Idempotency-Key" maxLength:"256" doc:"repeating a request with the same key returns the same account, with a new invitation"`
	Body api.UserRequest
}

func (s *Server) createUser(ctx context.Context, in *createUserIn) (*one[api.UserReply], error) {
	return respond(s.accounts.CreateUser(ctx, auth.Caller(ctx), in.Key, in.Body))
}

type listUsersIn struct {
	ListParams
	Search string `query:"search" doc:"only users whose name or e-mail address contains this" maxLength:"128"`
}

func (s *Server) listUsers(ctx context.Context, in *listUsersIn) (*listOut[api.User], error) {
	return userOrder.page(only(s.accounts.Users(), func(u api.User) bool {
		return contains(u.Name, in.Search) || contains(u.Email, in.Search)
	}), in.ListParams)
}

func (s *Server) getUser(ctx context.Context, in *readID) (*one[api.User], error) {
	return respond(s.accounts.User(in.ID))
}

type changeUserIn struct {
	ID   string `path:"id" maxLength:"256"`
	Body api.UserChange
}

func (s *Server) changeUser(ctx context.Context, in *changeUserIn) (*one[api.User], error) {
	return respond(s.accounts.ChangeUser(ctx, auth.Caller(ctx), in.ID, in.Body))
}

func (s *Server) deleteUser(ctx context.Context, in *idIn) (*done, error) {
	return nil, s.accounts.DeleteUser(ctx, in.ID)
}

func (s *Server) inviteUser(ctx context.Context, in *idIn) (*one[api.Invitation], error) {
	return respond(s.accounts.Invite(ctx, auth.Caller(ctx), in.ID))
}

type invitationIn struct{ Body api.InvitationCode }

func (s *Server) getInvitation(_ context.Context, in *invitationIn) (*one[api.InvitedUser], error) {
	return respond(s.accounts.Invited(in.Body.Code))
}

type acceptIn struct {
	Sender
	Origin string `header:"Origin"`
	Body   api.Acceptance
}

func (s *Server) acceptInvitation(ctx context.Context, in *acceptIn) (*sessionOut, error) {
	b, err := s.accounts.Accept(ctx, in.from, in.Origin, in.Body)
	return s.withCookies(b, in.Origin), err
}

func (s *Server) profile(ctx context.Context, _ *struct{}) (*one[api.Profile], error) {
	return respond(s.accounts.Profile(auth.Caller(ctx)))
}

type changeProfileIn struct {
	Sender
	Body api.ProfileChange
}

func (s *Server) changeProfile(ctx context.Context, in *changeProfileIn) (*one[api.User], error) {
	return respond(s.accounts.ChangeProfile(ctx, auth.Caller(ctx), in.from, in.Body))
}

func (s *Server) endSession(ctx context.Context, in *idIn) (*done, error) {
	return nil, s.accounts.EndSession(ctx, auth.Caller(ctx), in.ID)
}
