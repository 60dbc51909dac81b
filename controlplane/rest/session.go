package rest

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

const (
	sessionTime = 7 * 24 * time.Hour
	codeTime    = 10 * time.Minute
	cookieName  = "tunemesh_session"
	tagAuth     = "Sign-in"
)

func (s *Server) sessionRoutes() {
	add(s, auth.Public, op("POST", "/api/v1/auth/session", tagAuth, "sign-in", "Sign a browser in", func(o *huma.Operation) {
		o.Description = "Sets a cookie that scripts cannot read. The session ends after 7 days, when it is signed out, when the user's password changes, or when the token that it was opened with is revoked."
		o.DefaultStatus = http.StatusCreated
		o.Errors = []int{http.StatusUnauthorized, http.StatusNotFound}
	}), s.signIn)
	add(s, api.RoleViewer, op("GET", "/api/v1/auth/session", tagAuth, "get-session", "Get who is signed in"), s.session)
	add(s, api.RoleViewer, op("DELETE", "/api/v1/auth/session", tagAuth, "sign-out", "Sign a browser out"), s.signOut)
	add(s, api.RoleViewer, op("POST", "/api/v1/auth/codes", tagAuth, "create-sign-in-code", "Create a code that signs one browser in as the caller", func(o *huma.Operation) {
		o.DefaultStatus = http.StatusCreated
	}), s.createSignInCode)
}

// browserName is the name of a browser's session in the list of a user's sessions.
const browserName = "Browser"

type signInIn struct {
	Sender
	Origin string `header:"Origin"`
	Body   api.SignIn
}

type sessionOut struct {
	SetCookie []http.Cookie `header:"Set-Cookie"`
	Body      api.Session
}

func (s *Server) signIn(ctx context.Context, in *signInIn) (*sessionOut, error) {
	ways := 0
	for _, given := range []bool{in.Body.Code != "", in.Body.Token != "", in.Body.Email != "" || in.Body.Password != "", in.Body.Provider != nil} {
		if given {
			ways++
		}
	}
	switch {
	case ways != 1:
		return nil, problem.Field("email", "and password are required, or else one of code, token and provider")
	case in.Body.Provider != nil:
		user, err := s.atProvider(ctx, *in.Body.Provider, in.Origin)
		if err != nil {
			return nil, err
		}
		return s.openBrowserSession(ctx, in.Sender, in.Origin, s.sessionOf(user, api.TokenSession, browserName))
	case in.Body.Code == "" && in.Body.Token == "":
		r := api.LoginRequest{Email: in.Body.Email, Password: in.Body.Password, Client: browserName}
		session, err := s.passwordSession(ctx, in.Sender, r, api.TokenSession)
		if err != nil {
			return nil, err
		}
		return s.openBrowserSession(ctx, in.Sender, in.Origin, session)
	}
	return s.signInWithToken(ctx, in)
}

func (s *Server) signInWithToken(ctx context.Context, in *signInIn) (*sessionOut, error) {
	now, byCode := s.Clock().UTC(), in.Body.Code != ""
	whole, err := api.ParseToken(cmp.Or(in.Body.Code, in.Body.Token))
	var caller api.Token
	if err == nil {
		caller, err = auth.Authenticate(s.accounts(), whole.Bearer)
	}
	want := api.TokenKind("")
	if byCode {
		want = api.TokenCode
	}
	valid := err == nil && !caller.Expired(now) && caller.Role.Allows(api.RoleViewer) && caller.Kind == want
	switch {
	case !valid && byCode:
		return nil, problem.New(http.StatusUnauthorized, api.ProblemUnauthorized, "this link has expired or was already used: get a new one with `tunemesh open`")
	case !valid:
		return nil, problem.New(http.StatusUnauthorized, api.ProblemUnauthorized, "this is not a valid token of the role viewer, user or admin")
	}
	session := s.derived(caller, api.TokenSession, browserName)
	if byCode {
		session.code = caller.ID
	}
	return s.openBrowserSession(ctx, in.Sender, in.Origin, session)
}

// openBrowserSession records a session and sets its cookie, and one that marks the browser as known.
func (s *Server) openBrowserSession(ctx context.Context, from Sender, origin string, session newSession) (*sessionOut, error) {
	if err := s.openSession(ctx, session); err != nil {
		return nil, err
	}
	shown, err := auth.Authenticate(s.accounts(), session.secret)
	if err != nil {
		return nil, err
	}
	out := &sessionOut{Body: s.asSession(shown)}
	if marks := s.marked(from, session.Token); marks != "" {
		out.SetCookie = append(out.SetCookie, cookieFor(markCookie, origin, marks, session.CreatedAt.Add(markTime)))
	}
	out.SetCookie = append(out.SetCookie, cookieFor(cookieName, origin, session.secret, session.ExpiresAt))
	return out, nil
}

// untilParentExpires returns a time of expiry that is not after that of the parent. The zero time stands
// for never.
func (s *Server) untilParentExpires(parent string, at time.Time) time.Time {
	if t, err := s.accounts().Token(parent); err == nil && !t.ExpiresAt.IsZero() && (at.IsZero() || t.ExpiresAt.Before(at)) {
		return t.ExpiresAt
	}
	return at
}

func (s *Server) asSession(t api.Token) api.Session {
	out := api.Session{Name: t.Name, Role: t.Role, UserID: t.UserID, ExpiresAt: t.ExpiresAt}
	if u, err := s.accounts().User(t.UserID); err == nil {
		out.Email = u.Email
	}
	return out
}

func (s *Server) session(ctx context.Context, _ *struct{}) (*one[api.Session], error) {
	return &one[api.Session]{s.asSession(auth.Caller(ctx))}, nil
}

type signOutIn struct {
	Origin string `header:"Origin"`
}

type signOutOut struct {
	SetCookie http.Cookie `header:"Set-Cookie"`
}

func (s *Server) signOut(ctx context.Context, in *signOutIn) (*signOutOut, error) {
	caller := auth.Caller(ctx)
	if !isSession(caller) {
		return nil, problem.Conflict("this request has an access token instead of a session: an admin can revoke it with `tunemesh token revoke`")
	}
	if _, err := s.Raft.Apply(ctx, state.RevokeToken{ID: caller.ID}); err != nil {
		return nil, err
	}
	return &signOutOut{SetCookie: cookieFor(cookieName, in.Origin, "", time.Unix(1, 0))}, nil
}

func (s *Server) createSignInCode(ctx context.Context, _ *struct{}) (*one[api.SignInCode], error) {
	caller, now := auth.Caller(ctx), s.Clock().UTC()
	secret, code := auth.NewToken(caller.Name, auth.GrantedRole(s.accounts(), caller), now)
	code.Kind, code.Parent, code.UserID, code.Workspace = api.TokenCode, caller.ID, caller.UserID, caller.Workspace
	code.ExpiresAt = s.untilParentExpires(code.Parent, now.Add(codeTime))
	if _, err := s.Raft.Apply(ctx, state.CreateToken{Token: code}); err != nil {
		return nil, err
	}
	return &one[api.SignInCode]{api.SignInCode{Code: secret, ExpiresAt: code.ExpiresAt}}, nil
}

// cookieFor returns a cookie for the page at an origin. Browsers do not separate
// cookies by port, so the name contains it: two meshes on one machine keep their own sessions.
func cookieFor(name, origin, secret string, expires time.Time) http.Cookie {
	u, err := url.Parse(origin)
	if err != nil {
		u = &url.URL{}
	}
	return http.Cookie{
		Name: cookieOf(name, u.Port()), Value: secret, Path: "/", Expires: expires,
		HttpOnly: true, Secure: u.Scheme == "https", SameSite: http.SameSiteStrictMode,
	}
}

func cookieOf(name, port string) string {
	if port == "" {
		return name
	}
	return name + "_" + port
}

// sessionCookie returns the session of a request from a browser, or "". Behind a proxy, the port in
// the Host header may differ from the one that the browser used.
func sessionCookie(r *http.Request) string {
	found := ""
	port := (&url.URL{Host: r.Host}).Port()
	for _, c := range r.Cookies() {
		if c.Name == cookieOf(cookieName, port) {
			return c.Value
		}
		if strings.HasPrefix(c.Name, cookieName) {
			found = c.Value
		}
	}
	return found
}

// fromBrowser refuses requests that other sites make in a user's browser, and turns the cookie of a
// session into a bearer token, so that everything after it handles only tokens. A server that
// forwards a request to the leader has done both.
func (s *Server) fromBrowser(next http.Handler) http.Handler {
	protection := http.NewCrossOriginProtection()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get(forwardedHeader) == "" {
			if protection.Check(r) != nil {
				p := problem.Forbidden("the request comes from a page of another site (%s)", r.Header.Get("Origin"))
				p.Hint = "if there is a proxy in front of this server, it must pass the Host header on"
				writeProblem(w, r, &p.Problem)
				return
			}
			marksToHeader(r)
			if secret := sessionCookie(r); secret != "" && r.Header.Get("Authorization") == "" {
				r.Header.Set("Authorization", "Bearer "+secret)
			}
		}
		r.Header.Del("Cookie")
		next.ServeHTTP(w, r)
	})
}
