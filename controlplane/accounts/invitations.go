package accounts

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// inviteTime is how long an invitation is valid.
const inviteTime = 7 * 24 * time.Hour

// Invite returns the code of a link with which a user chooses a new password.
func (s *Service) Invite(ctx context.Context, caller api.Token, idOrEmail string) (api.Invitation, error) {
	u, err := s.User(idOrEmail)
	if err != nil {
		return api.Invitation{}, err
	}
	if u.Disabled {
		return api.Invitation{}, problem.Conflict("the account of %s is disabled: enable it first", cmp.Or(u.Email, u.ID))
	}
	out, token := s.invitation(caller, u.ID)
	command := s.changeOf(u)
	command.Invitation = token
	return *out, s.apply(ctx, command)
}

// invitation returns a new invitation for a user, and its record.
func (s *Service) invitation(caller api.Token, userID string) (*api.Invitation, *api.Token) {
	secret, t := auth.NewToken("invitation", api.RoleViewer, s.now())
	t.Kind, t.UserID = api.TokenInvite, userID
	// Whoever makes a link can use it too, so it must not outlast their own access.
	t.Parent, t.IssuedBy = s.madeWith(caller), caller.UserID
	t.ExpiresAt = s.untilParentExpires(t.Parent, t.CreatedAt.Add(inviteTime))
	return &api.Invitation{Code: secret, ExpiresAt: t.ExpiresAt}, &t
}

// invited returns the user whom a code invites, and the id of the invitation.
func (s *Service) invited(code string) (api.User, string, error) {
	t, ok := s.valid(code, api.TokenInvite)
	if !ok {
		return api.User{}, "", staleInvitation()
	}
	u, err := s.Store.User(t.UserID)
	return u, t.ID, err
}

func staleInvitation() error {
	return problem.Unauthorized("this invitation has expired, was already used or was replaced").
		WithHint("ask an admin of the mesh for a new link; they get it with `tunemesh user invite`")
}

// Invited returns whom a code invites.
func (s *Service) Invited(code string) (api.InvitedUser, error) {
	u, _, err := s.invited(code)
	return api.InvitedUser{Email: u.Email, Name: u.Name, Admin: u.Admin, Known: len(u.SignsInWith) > 0}, err
}

// Accept uses up an invitation, and signs in the browser that shows the web UI at origin.
func (s *Service) Accept(ctx context.Context, from Sender, origin string, r api.Acceptance) (Browser, error) {
	u, invitation, err := s.invited(r.Code)
	if err != nil {
		return Browser{}, err
	}
	command := s.changeOf(u)
	command.Code = invitation
	if r.Provider != nil {
		err = s.withProvider(ctx, &command, u, *r.Provider, origin)
	} else {
		err = s.withPassword(ctx, &command, u, r)
	}
	if err == nil {
		err = s.apply(ctx, command)
	}
	if refused, ok := errors.AsType[*state.Error](err); ok && refused.Field == "code" { // somebody else was faster
		err = staleInvitation()
	}
	if err != nil {
		return Browser{}, err
	}
	return s.openBrowser(ctx, from, s.sessionOf(u.ID, api.TokenSession, browserName))
}

// withPassword gives an invited account a password.
func (s *Service) withPassword(ctx context.Context, command *state.ChangeUser, u api.User, r api.Acceptance) (err error) {
	if u.Email == "" {
		if u.Email, err = checkedEmail(r.Email); err != nil {
			return err
		}
		command.Email = &u.Email
	} else if r.Email != "" && !strings.EqualFold(r.Email, u.Email) {
		return problem.Field("email", "cannot be changed: the invitation is for %s", u.Email)
	}
	if name := strings.TrimSpace(r.Name); name != "" {
		command.Name = &name
	}
	hash, err := s.hashPassword(ctx, r.Password, u.Email)
	command.Password = &hash
	return err
}

// withProvider connects an invited account with a login at the OpenID provider.
func (s *Service) withProvider(ctx context.Context, command *state.ChangeUser, u api.User, answer api.ProviderAnswer, origin string) error {
	person, err := s.personAt(ctx, answer, origin)
	if err != nil {
		return err
	}
	command.Identity = identityOf(person)
	if u.Email == "" && person.Email != "" {
		command.Email = &person.Email
	}
	if u.Name == "" {
		command.Name = &person.Name
	}
	return nil
}
