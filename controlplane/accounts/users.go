package accounts

import (
	"context"
	"net/mail"
	"strings"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

const userPrefix = "user_"

// Users returns all accounts. It is for admins of the mesh.
func (s *Service) Users() []api.User { return s.Store.Users() }

// User returns an account by its id or e-mail address.
func (s *Service) User(idOrEmail string) (api.User, error) {
	if strings.Contains(idOrEmail, "@") {
		u, _, err := s.Store.UserByEmail(idOrEmail)
		return u, err
	}
	return s.Store.User(idOrEmail)
}

// CreateUser creates an account with a password, or else with an invitation. Repeating it with the same
// idempotency key returns the same account.
func (s *Service) CreateUser(ctx context.Context, caller api.Token, key string, r api.UserRequest) (out api.UserReply, err error) {
	user := api.User{ID: newID(userPrefix), Name: strings.TrimSpace(r.Name), Admin: r.Admin, CreatedAt: s.now()}
	if hasKey(key) {
		user.ID = userPrefix + keyedID("user", caller, key)
	}
	if r.Email != "" || r.Password != "" {
		if user.Email, err = checkedEmail(r.Email); err != nil {
			return out, err
		}
	}
	command := state.CreateUser{User: user, Memberships: r.Memberships, EndStale: true}
	if r.Memberships == nil && !r.Admin {
		command.Memberships = []api.Membership{{Workspace: api.DefaultWorkspace, Role: api.MemberEditor}}
	}
	if r.Password == "" {
		out.Invitation, command.Invitation = s.invitation(caller, user.ID)
	} else if command.Password, err = s.hashPassword(ctx, r.Password, user.Email); err != nil {
		return out, err
	}
	out.User, err = s.saved(ctx, user.ID, command)
	return out, err
}

// ChangeUser changes or disables an account.
func (s *Service) ChangeUser(ctx context.Context, caller api.Token, idOrEmail string, c api.UserChange) (api.User, error) {
	u, err := s.User(idOrEmail)
	if err != nil {
		return api.User{}, err
	}
	command := s.changeOf(u)
	command.Name, command.Admin, command.Disabled = trimmed(c.Name), c.Admin, c.Disabled
	if caller.UserID == u.ID && c.Password == nil && c.Disabled == nil {
		command.KeepSession = auth.Origin(s.Store, caller).ID // admins who change their own address stay signed in
	}
	if c.Email != nil {
		if u.Email, err = checkedEmail(*c.Email); err != nil {
			return api.User{}, err
		}
		command.Email = &u.Email
	}
	if c.Password != nil {
		if u.Email == "" {
			return api.User{}, problem.Field("email", "is required with a password")
		}
		hash, err := s.hashPassword(ctx, *c.Password, u.Email)
		if err != nil {
			return api.User{}, err
		}
		command.Password = &hash
	}
	return s.saved(ctx, u.ID, command)
}

// DeleteUser deletes an account with its tokens and sessions.
func (s *Service) DeleteUser(ctx context.Context, idOrEmail string) error {
	u, err := s.User(idOrEmail)
	if err != nil {
		return err
	}
	return s.apply(ctx, state.DeleteUser{ID: u.ID})
}

// changeOf returns the command to which a rule adds its changes of an account.
func (s *Service) changeOf(u api.User) state.ChangeUser {
	return state.ChangeUser{ID: u.ID, EndStale: true, At: s.now()}
}

// saved applies a command and returns the account that it has created or changed.
func (s *Service) saved(ctx context.Context, userID string, c state.Command) (api.User, error) {
	if err := s.apply(ctx, c); err != nil {
		return api.User{}, err
	}
	return s.Store.User(userID)
}

// checkedEmail returns an e-mail address without spaces around it.
func checkedEmail(text string) (string, error) {
	text = strings.TrimSpace(text)
	if a, err := mail.ParseAddress(text); err != nil || a.Address != text {
		return "", problem.Field("email", "is %.100q, want an address such as anna@example.org", text)
	}
	return text, nil
}

func trimmed(text *string) *string {
	if text == nil {
		return nil
	}
	return new(strings.TrimSpace(*text))
}
