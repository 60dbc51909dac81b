package rest

import (
	"context"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/accounts"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/problem"
)

const (
	cookieName = "tunemesh_session"
	markCookie = "tunemesh_device"
	markTime   = 365 * 24 * time.Hour
)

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
	b, err := s.accounts.SignIn(ctx, in.from, in.Origin, in.Body)
	return s.withCookies(b, in.Origin), err
}

// withCookies sets the cookie of a session, and one that marks the browser as known.
func (s *Server) withCookies(b accounts.Browser, origin string) *sessionOut {
	out := &sessionOut{Body: b.Session}
	if b.Marks != "" {
		out.SetCookie = append(out.SetCookie, cookieFor(markCookie, origin, b.Marks, s.Clock().Add(markTime)))
	}
	out.SetCookie = append(out.SetCookie, cookieFor(cookieName, origin, b.Secret, b.ExpiresAt))
	return out
}

func (s *Server) session(ctx context.Context, _ *struct{}) (*one[api.Session], error) {
	return respond(s.accounts.Session(auth.Caller(ctx)), nil)
}

type originIn struct {
	Origin string `header:"Origin"`
}

type signOutOut struct {
	SetCookie http.Cookie `header:"Set-Cookie"`
}

func (s *Server) signOut(ctx context.Context, in *originIn) (*signOutOut, error) {
	return &signOutOut{cookieFor(cookieName, in.Origin, "", time.Unix(1, 0))}, s.accounts.SignOut(ctx, auth.Caller(ctx))
}

func (s *Server) createSignInCode(ctx context.Context, _ *struct{}) (*one[api.SignInCode], error) {
	return respond(s.accounts.CreateSignInCode(ctx, auth.Caller(ctx)))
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

// marksToHeader turns the marks in a browser's cookies into the header that programs send.
func marksToHeader(r *http.Request) {
	var lists []string
	for _, c := range r.Cookies() {
		if strings.HasPrefix(c.Name, markCookie) {
			lists = append(lists, c.Value)
		}
	}
	if len(lists) > 0 {
		r.Header.Set(api.DeviceHeader, strings.Join(lists, auth.MarkSeparator))
	}
}

// fromBrowser refuses requests that other sites make in a user's browser, and turns the cookie of a
// session into a bearer token, so that everything after it handles only tokens. A server that
// forwards a request to the leader has done both.
func (s *Server) fromBrowser(next http.Handler) http.Handler {
	protection := http.NewCrossOriginProtection()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get(forwardedHeader) == "" {
			if protection.Check(r) != nil {
				s.writeError(w, r, problem.Forbidden("the request comes from a page of another site (%s)", r.Header.Get("Origin")).
					WithHint("if there is a proxy in front of this server, it must pass the Host header on"))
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
