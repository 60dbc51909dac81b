package accounts

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/audit"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

const (
	// sessionTime is how long a browser stays signed in.
	sessionTime = 7 * 24 * time.Hour
	// loginTime is how long a program can get new access tokens.
	loginTime = 30 * 24 * time.Hour
	// codeTime is how long a link that signs a browser in is valid.
	codeTime = 10 * time.Minute
	// browserName is the name of a browser's session in the list of a user's sessions.
	browserName = "Browser"
)

var lifetime = map[api.TokenKind]time.Duration{api.TokenSession: sessionTime, api.TokenLogin: loginTime, api.TokenCode: codeTime}

// Browser is a browser that has signed in.
type Browser struct {
	api.Session
	// Secret is the token of the session. Marks is empty if the browser had only an API token.
	Secret, Marks string
}

// newSession is a session that is not recorded yet.
type newSession struct {
	secret string
	state.OpenSession
}

// SignInOptions returns the ways in which people can sign in.
func (s *Service) SignInOptions() api.SignInOptions {
	var out api.SignInOptions
	for _, u := range s.Store.Users() {
		out.Password = out.Password || slices.Contains(u.SignsInWith, api.WithPassword)
	}
	if p, err := s.Store.Provider(); err == nil {
		out.Provider = cmp.Or(p.Name, "single sign-on")
	}
	return out
}

// SignIn opens a session for the browser that shows the web UI at origin.
func (s *Service) SignIn(ctx context.Context, from Sender, origin string, r api.SignIn) (Browser, error) {
	ways := 0
	for _, given := range []bool{r.Code != "", r.Token != "", r.Email != "" || r.Password != "", r.Provider != nil} {
		if given {
			ways++
		}
	}
	var session newSession
	var err error
	switch {
	case ways != 1:
		err = problem.Field("email", "and password are required, or else one of code, token and provider")
	case r.Provider != nil:
		session, err = s.providerSession(ctx, *r.Provider, origin)
	case r.Code != "":
		session, err = s.tokenSession(r.Code, api.TokenCode, "this link has expired or was already used: get a new one with `tunemesh open`")
		session.Code = session.By
	case r.Token != "":
		session, err = s.tokenSession(r.Token, "", "this is not a valid token of the role viewer, user or admin")
	default:
		session, err = s.passwordSession(ctx, from, api.LoginRequest{Email: r.Email, Password: r.Password, Client: browserName}, api.TokenSession)
	}
	if err != nil {
		return Browser{}, err
	}
	return s.openBrowser(ctx, from, session)
}

// passwordSession returns a session for the user with an e-mail address and a password.
func (s *Service) passwordSession(ctx context.Context, from Sender, r api.LoginRequest, kind api.TokenKind) (newSession, error) {
	user, hash, err := s.checkPassword(ctx, api.Token{}, from, r.Email, r.Password)
	session := s.sessionOf(user.ID, kind, r.Client)
	session.Credentials = state.Credentials(user.Email, hash)
	return session, err
}

// tokenSession returns a session for a browser that has a token of a kind.
func (s *Service) tokenSession(token string, kind api.TokenKind, refusal string) (newSession, error) {
	whole, err := api.ParseToken(token)
	caller, valid := s.valid(whole.Bearer, kind)
	if err != nil || !valid || !caller.Role.Allows(api.RoleViewer) {
		return newSession{}, problem.Unauthorized("%s", refusal)
	}
	return s.derived(caller, api.TokenSession, browserName), nil
}

// valid returns the token with a secret, and whether it is of a kind and has not expired.
func (s *Service) valid(secret string, kind api.TokenKind) (api.Token, bool) {
	t, err := auth.Authenticate(s.Store, secret)
	return t, err == nil && t.Kind == kind && !t.Expired(s.Clock())
}

// sessionOf returns a session with all rights of a user.
func (s *Service) sessionOf(userID string, kind api.TokenKind, client string) newSession {
	secret, t := auth.NewToken(cmp.Or(client, "an unnamed program"), api.RoleAdmin, s.now())
	t.Kind, t.UserID, t.ExpiresAt = kind, userID, t.CreatedAt.Add(lifetime[kind])
	return newSession{secret, state.OpenSession{Session: t, At: t.CreatedAt}}
}

// derived returns a session that the caller opens for another program or browser. Somebody who is
// signed in gets a session like their own. One that is opened with a token has no more rights than the
// token, and ends with it.
func (s *Service) derived(caller api.Token, kind api.TokenKind, client string) newSession {
	if caller.UserID != "" && caller.Kind != "" && caller.Parent == "" {
		session := s.sessionOf(caller.UserID, kind, client)
		session.By = caller.ID
		return session
	}
	secret, t := s.child(caller, kind, auth.Origin(s.Store, caller).ID)
	return newSession{secret, state.OpenSession{Session: t, By: caller.ID, At: t.CreatedAt}}
}

// child returns a token with the rights of the caller that ends with parent.
func (s *Service) child(caller api.Token, kind api.TokenKind, parent string) (string, api.Token) {
	secret, t := auth.NewToken(caller.Name, auth.GrantedRole(s.Store, caller), s.now())
	t.Kind, t.Parent, t.UserID, t.Workspace = kind, parent, caller.UserID, caller.Workspace
	t.ExpiresAt = s.untilParentExpires(parent, t.CreatedAt.Add(lifetime[kind]))
	return secret, t
}

// untilParentExpires returns a time of expiry that is not after that of the parent. The zero time stands
// for never.
func (s *Service) untilParentExpires(parent string, at time.Time) time.Time {
	if t, err := s.Store.Token(parent); err == nil && !t.ExpiresAt.IsZero() && (at.IsZero() || t.ExpiresAt.Before(at)) {
		return t.ExpiresAt
	}
	return at
}

// open records a session.
func (s *Service) open(ctx context.Context, session newSession) error {
	if by := state.Actor(ctx); by != nil {
		audit.SetCaller(by, s.Store, session.Session)
	}
	return s.apply(ctx, session.OpenSession)
}

func (s *Service) openBrowser(ctx context.Context, from Sender, session newSession) (Browser, error) {
	if err := s.open(ctx, session); err != nil {
		return Browser{}, err
	}
	shown, err := auth.Authenticate(s.Store, session.secret)
	if err != nil {
		return Browser{}, err
	}
	return Browser{s.Session(shown), session.secret, s.marked(from, session.Session)}, nil
}

// Session returns who the caller is.
func (s *Service) Session(caller api.Token) api.Session {
	user, _ := s.Store.User(caller.UserID) // a program has none
	return api.Session{Name: caller.Name, Email: user.Email, Role: caller.Role, UserID: caller.UserID, ExpiresAt: caller.ExpiresAt}
}

func isSession(t api.Token) bool { return t.Kind == api.TokenSession || t.Kind == api.TokenLogin }

// SignOut ends the caller's session.
func (s *Service) SignOut(ctx context.Context, caller api.Token) error {
	if !isSession(caller) {
		return problem.Conflict("this request has an access token instead of a session: an admin can revoke it with `tunemesh token revoke`")
	}
	return s.apply(ctx, state.RevokeToken{ID: caller.ID})
}

// CreateSignInCode returns a code that signs one browser in as the caller.
func (s *Service) CreateSignInCode(ctx context.Context, caller api.Token) (api.SignInCode, error) {
	secret, code := s.child(caller, api.TokenCode, caller.ID)
	if err := s.apply(ctx, state.CreateToken{Token: code}); err != nil {
		return api.SignInCode{}, err
	}
	return api.SignInCode{Code: secret, ExpiresAt: code.ExpiresAt}, nil
}
