package rest

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"net/http"
	"net/mail"
	"slices"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

const (
	tagUsers = "Users"
	// inviteTime is how long an invitation is valid.
	inviteTime = 7 * 24 * time.Hour
	// minPassword is the length of the shortest password, in characters.
	minPassword = 10
)

func (s *Server) userRoutes() {
	created := func(o *huma.Operation) { o.DefaultStatus = http.StatusCreated }
	add(s, api.RoleAdmin, op("POST", "/api/v1/users", tagUsers, "create-user", "Create an account, or invite somebody", created, may(http.StatusNotFound), func(o *huma.Operation) {
		o.Description = "Without a password, the answer has an invitation: the code of a link with which its owner chooses one."
	}), s.createUser)
	add(s, api.RoleAdmin, op("GET", "/api/v1/users", tagUsers, "list-users", "List accounts", userOrder.sorts), s.listUsers)
	add(s, api.RoleAdmin, op("GET", "/api/v1/users/{id}", tagUsers, "get-user", "Get an account, by id or e-mail address"), s.getUser)
	add(s, api.RoleAdmin, op("PATCH", "/api/v1/users/{id}", tagUsers, "change-user", "Change or disable an account"), s.changeUser)
	add(s, api.RoleAdmin, op("DELETE", "/api/v1/users/{id}", tagUsers, "delete-user", "Delete an account", func(o *huma.Operation) {
		o.Description = "Its tokens and sessions end at once. What the user has created stays."
	}), s.deleteUser)
	add(s, api.RoleAdmin, op("POST", "/api/v1/users/{id}/invitation", tagUsers, "invite-user", "Make a link with which a user chooses a new password", created), s.inviteUser)
	add(s, auth.Public, op("POST", "/api/v1/auth/invitation", tagAuth, "get-invitation", "Get who is invited", func(o *huma.Operation) {
		o.Errors = []int{http.StatusUnauthorized}
	}), s.getInvitation)
	add(s, auth.Public, op("POST", "/api/v1/auth/invitation/accept", tagAuth, "accept-invitation", "Choose a password and sign a browser in", created, func(o *huma.Operation) {
		o.Errors = []int{http.StatusUnauthorized}
	}), s.acceptInvitation)
}

var userOrder = order[api.User]{id: func(u api.User) string { return u.ID }, usual: "email", by: map[string]func(api.User) string{
	"created_at": func(u api.User) string { return when(u.CreatedAt) },
	"email":      func(u api.User) string { return word(u.Email) },
	"name":       func(u api.User) string { return word(u.Name) },
}}

// newID returns a random id: the prefix and 12 letters and digits.
func newID(prefix string) string { return prefix + strings.ToLower(rand.Text()[:12]) }

func sameText(a, b string) bool { return subtle.ConstantTimeCompare([]byte(a), []byte(b)) == 1 }

// checkedEmail returns an e-mail address without spaces around it.
func checkedEmail(text string) (string, error) {
	text = strings.TrimSpace(text)
	if a, err := mail.ParseAddress(text); err != nil || a.Address != text {
		return "", problem.Field("email", "is %.100q, want an address such as anna@example.org", text)
	}
	return text, nil
}

// hashPassword checks that a new password is long enough, and hashes it.
func (s *Server) hashPassword(ctx context.Context, password, email string) (string, error) {
	letters := []rune(password)
	local, _, _ := strings.Cut(email, "@")
	different := slices.Clone(letters)
	slices.Sort(different)
	switch {
	case len(letters) < minPassword:
		return "", problem.Field("password", "is too short: use %d characters or more, such as a few words", minPassword)
	case len(slices.Compact(different)) < 5, strings.EqualFold(password, email), strings.EqualFold(password, local):
		return "", problem.Field("password", "is too easy to guess")
	}
	ctx, cancel := context.WithTimeout(ctx, hashWait)
	defer cancel()
	return s.logins.passwords.Hash(ctx, password)
}

type createUserIn struct {
	Key  string `header:"Idempotency-Key" maxLength:"256" doc:"repeating a request with the same key returns the same account, with a new invitation"`
	Body api.UserRequest
}

func (s *Server) createUser(ctx context.Context, in *createUserIn) (*one[api.UserReply], error) {
	r := in.Body
	now := s.Clock().UTC()
	command := state.CreateUser{User: api.User{ID: newID("user_"), Name: strings.TrimSpace(r.Name), Admin: r.Admin, CreatedAt: now}, Memberships: r.Memberships}
	command.EndStale = true
	if hasKey(in.Key) {
		sum := sha256.Sum256([]byte("tunemesh user\x00" + auth.Caller(ctx).ID + "\x00" + in.Key))
		command.User.ID = "user_" + tokenText.EncodeToString(sum[:])[:12]
	}
	if r.Memberships == nil && !r.Admin {
		command.Memberships = []api.Membership{{Workspace: api.DefaultWorkspace, Role: api.MemberEditor}}
	}
	var err error
	if r.Email != "" || r.Password != "" {
		if command.User.Email, err = checkedEmail(r.Email); err != nil {
			return nil, err
		}
	}
	out := api.UserReply{}
	if r.Password != "" {
		command.Password, err = s.hashPassword(ctx, r.Password, command.User.Email)
	} else {
		out.Invitation, command.Invitation = s.invitation(ctx, command.User.ID)
	}
	if err != nil {
		return nil, err
	}
	if _, err := s.Raft.Apply(ctx, command); err != nil {
		return nil, err
	}
	out.User, err = s.accounts().User(command.User.ID)
	return &one[api.UserReply]{out}, err
}

// invitation returns a new invitation for a user, and its record.
func (s *Server) invitation(ctx context.Context, userID string) (*api.Invitation, *api.Token) {
	now := s.Clock().UTC()
	secret, t := auth.NewToken("invitation", api.RoleViewer, now)
	t.Kind, t.UserID, t.ExpiresAt = api.TokenInvite, userID, now.Add(inviteTime)
	// Whoever makes a link can use it too, so it must not outlast their own access.
	t.Parent, t.IssuedBy = s.madeWith(auth.Caller(ctx)), auth.Caller(ctx).UserID
	t.ExpiresAt = s.untilParentExpires(t.Parent, t.ExpiresAt)
	return &api.Invitation{Code: secret, ExpiresAt: t.ExpiresAt}, &t
}

type listUsersIn struct {
	ListParams
	Search string `query:"search" doc:"only users whose name or e-mail address contains this" maxLength:"128"`
}

func (s *Server) listUsers(ctx context.Context, in *listUsersIn) (*listOut[api.User], error) {
	if err := s.fresh(ctx, in.ReadParams); err != nil {
		return nil, err
	}
	return userOrder.page(only(s.accounts().Users(), func(u api.User) bool {
		return contains(u.Name, in.Search) || contains(u.Email, in.Search)
	}), in.ListParams)
}

// user returns an account by its id or e-mail address.
func (s *Server) user(idOrEmail string) (api.User, error) {
	if strings.Contains(idOrEmail, "@") {
		u, _, err := s.accounts().UserByEmail(idOrEmail)
		return u, err
	}
	return s.accounts().User(idOrEmail)
}

func (s *Server) getUser(ctx context.Context, in *readID) (*one[api.User], error) {
	if err := s.fresh(ctx, in.ReadParams); err != nil {
		return nil, err
	}
	u, err := s.user(in.ID)
	return &one[api.User]{u}, err
}

// changeOf returns the command to which a handler adds its changes of an account.
func (s *Server) changeOf(u api.User) state.ChangeUser {
	return state.ChangeUser{ID: u.ID, EndStale: true, At: s.Clock().UTC()}
}

type changeUserIn struct {
	ID   string `path:"id" maxLength:"256"`
	Body api.UserChange
}

func (s *Server) changeUser(ctx context.Context, in *changeUserIn) (*one[api.User], error) {
	u, err := s.user(in.ID)
	if err != nil {
		return nil, err
	}
	c := in.Body
	command := s.changeOf(u)
	command.Name, command.Admin, command.Disabled = trimmed(c.Name), c.Admin, c.Disabled
	if caller := auth.Caller(ctx); caller.UserID == u.ID && c.Password == nil && c.Disabled == nil {
		command.KeepSession = auth.Origin(s.accounts(), caller).ID // admins who change their own address stay signed in
	}
	if c.Email != nil {
		if *c.Email, err = checkedEmail(*c.Email); err != nil {
			return nil, err
		}
		u.Email, command.Email = *c.Email, c.Email
	}
	if c.Password != nil {
		if u.Email == "" {
			return nil, problem.Field("email", "is required with a password")
		}
		hash, err := s.hashPassword(ctx, *c.Password, u.Email)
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

func trimmed(text *string) *string {
	if text == nil {
		return nil
	}
	out := strings.TrimSpace(*text)
	return &out
}

func (s *Server) deleteUser(ctx context.Context, in *idIn) (*done, error) {
	u, err := s.user(in.ID)
	if err != nil {
		return nil, err
	}
	_, err = s.Raft.Apply(ctx, state.DeleteUser{ID: u.ID})
	return nil, err
}

func (s *Server) inviteUser(ctx context.Context, in *idIn) (*one[api.Invitation], error) {
	u, err := s.user(in.ID)
	if err != nil {
		return nil, err
	}
	if u.Disabled {
		return nil, problem.Conflict("the account of %s is disabled: enable it first", cmp.Or(u.Email, u.ID))
	}
	out, token := s.invitation(ctx, u.ID)
	command := s.changeOf(u)
	command.Invitation = token
	if _, err := s.Raft.Apply(ctx, command); err != nil {
		return nil, err
	}
	return &one[api.Invitation]{*out}, nil
}

// invited returns the user whom a code invites, and the id of the invitation.
func (s *Server) invited(code string) (api.User, string, error) {
	t, err := auth.Authenticate(s.accounts(), code)
	if err == nil && t.Kind == api.TokenInvite && !t.Expired(s.Clock()) {
		u, err := s.accounts().User(t.UserID)
		return u, t.ID, err
	}
	p := problem.New(http.StatusUnauthorized, api.ProblemUnauthorized, "this invitation has expired, was already used or was replaced")
	p.Hint = "ask an admin of the mesh for a new link; they get it with `tunemesh user invite`"
	return api.User{}, "", p
}

type invitationIn struct{ Body api.InvitationCode }

func (s *Server) getInvitation(_ context.Context, in *invitationIn) (*one[api.InvitedUser], error) {
	u, _, err := s.invited(in.Body.Code)
	if err != nil {
		return nil, err
	}
	return &one[api.InvitedUser]{api.InvitedUser{Email: u.Email, Name: u.Name, Admin: u.Admin, Known: len(u.SignsInWith) > 0}}, nil
}

type acceptIn struct {
	Sender
	Origin string `header:"Origin"`
	Body   api.Acceptance
}

func (s *Server) acceptInvitation(ctx context.Context, in *acceptIn) (*sessionOut, error) {
	u, invitation, err := s.invited(in.Body.Code)
	if err != nil {
		return nil, err
	}
	command := s.changeOf(u)
	command.Code = invitation
	if in.Body.Provider != nil {
		return s.acceptWithProvider(ctx, u, command, in)
	}
	if u.Email == "" {
		if u.Email, err = checkedEmail(in.Body.Email); err != nil {
			return nil, err
		}
		command.Email = &u.Email
	} else if in.Body.Email != "" && !strings.EqualFold(in.Body.Email, u.Email) {
		return nil, problem.Field("email", "cannot be changed: the invitation is for %s", u.Email)
	}
	if name := strings.TrimSpace(in.Body.Name); name != "" {
		command.Name = &name
	}
	hash, err := s.hashPassword(ctx, in.Body.Password, u.Email)
	if err != nil {
		return nil, err
	}
	command.Password = &hash
	return s.accept(ctx, u, command, in)
}

// acceptWithProvider connects an invited account with a login at the OpenID provider.
func (s *Server) acceptWithProvider(ctx context.Context, u api.User, command state.ChangeUser, in *acceptIn) (*sessionOut, error) {
	person, err := s.askProvider(ctx, *in.Body.Provider, in.Origin)
	if err != nil {
		return nil, err
	}
	command.Identity = &state.Identity{Issuer: person.Issuer, Subject: person.Subject}
	if u.Email == "" && person.Email != "" {
		command.Email = &person.Email
	}
	if u.Name == "" {
		command.Name = &person.Name
	}
	return s.accept(ctx, u, command, in)
}

func (s *Server) accept(ctx context.Context, u api.User, command state.ChangeUser, in *acceptIn) (*sessionOut, error) {
	if _, err := s.Raft.Apply(ctx, command); err != nil {
		var domain *state.Error
		if errors.As(err, &domain) && domain.Field == "code" { // somebody else was faster
			_, _, err = s.invited("")
		}
		return nil, err
	}
	return s.openBrowserSession(ctx, in.Sender, in.Origin, s.sessionOf(u, api.TokenSession, browserName))
}
