package auth

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/problem"
)

// Public is the rule for routes that require no token.
const Public api.Role = "public"

// Peer is the rule for routes that only other servers may call. Guard.Peer recognizes them;
// they have no token.
const Peer api.Role = "peer"

// NodeOrUser is the rule for routes that agents and users who submit jobs may call.
const NodeOrUser api.Role = "node or user"

// Allows reports whether a token with a role satisfies the rule of a route. It does not handle
// Public and Peer, which require no token.
func Allows(role, need api.Role) bool {
	if need == NodeOrUser {
		return role.Allows(api.RoleNode) || role.Allows(api.RoleUser)
	}
	return role.Allows(need)
}

// Rules maps the pattern of a route, such as "GET /api/v1/jobs/{id}", to the role that it requires.
// Nobody may call a route without a rule.
type Rules map[string]api.Role

// Guard checks the token of each request before the route's handler runs.
type Guard struct {
	Rules  Rules
	Tokens Tokens
	// Route returns the pattern that matches a request, or "".
	Route func(*http.Request) string
	// Refuse writes the response to a request that is not allowed.
	Refuse func(http.ResponseWriter, *http.Request, *api.Problem)
	// Peer reports whether the caller is a server of the cluster. Without it, nobody is.
	Peer func(*http.Request) bool
	// Wrong is told of each request with a wrong token. It returns how long the caller must wait
	// before the next one, or 0. It may be nil.
	Wrong func(*http.Request) time.Duration
	// Clock returns the time for checking whether a token has expired. The default is time.Now.
	Clock func() time.Time
}

// Wrap passes requests to next if their rule allows it. A request that matches no route passes
// too, and gets a 404.
func (g Guard) Wrap(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if admitted, refusal := g.admit(r, w.Header()); refusal != nil {
			g.Refuse(w, r, &refusal.Problem)
		} else {
			next.ServeHTTP(w, admitted)
		}
	})
}

// admit returns the request with its caller, or the reason for refusing it. It sets the headers that go with a
// refusal.
func (g Guard) admit(r *http.Request, response http.Header) (*http.Request, *problem.Error) {
	pattern := g.Route(r)
	need, ok := g.Rules[pattern]
	switch {
	case pattern == "", need == Public, need == Peer && g.Peer != nil && g.Peer(r):
		return r, nil
	case !ok:
		return nil, problem.Forbidden("this route has no access rule")
	case need == Peer:
		return nil, problem.Forbidden("only servers of the cluster may call this: check that both servers have the same cluster secret")
	}
	raw, err := Bearer(r.Header.Get("Authorization"))
	var token api.Token
	if err == nil {
		token, err = authenticateCaller(g.Tokens, raw)
	}
	if err == nil && token.Expired(g.now()) {
		err = fmt.Errorf("%w: it expired at %s", ErrBadToken, token.ExpiresAt.UTC().Format(time.RFC3339))
	}
	if err != nil && !errors.Is(err, ErrNoToken) && g.Wrong != nil {
		if wait := g.Wrong(r); wait > 0 {
			response.Set("Retry-After", strconv.Itoa(seconds(wait)))
			return nil, problem.TooMany("too many requests with a wrong token from this address; this one is wrong too").
				WithHint("set a valid token with --token or the environment variable TUNEMESH_TOKEN")
		}
	}
	if err != nil {
		response.Set("WWW-Authenticate", `Bearer realm="tunemesh"`)
		return nil, problem.Unauthorized("%v", err).
			WithHint("log in with `tunemesh login`, or set a valid token with --token or the environment variable TUNEMESH_TOKEN")
	}
	if !Allows(token.Role, need) {
		return nil, problem.Forbidden("%s", lacking(token, need))
	}
	return r.WithContext(context.WithValue(r.Context(), callerKey{}, token)), nil
}

// lacking says why a caller may not use a route. People know their roles in workspaces, not those of
// tokens.
func lacking(t api.Token, need api.Role) string {
	switch {
	case t.UserID != "" && t.Kind != "" && need == api.RoleAdmin:
		return "only admins of the mesh may do this"
	case t.UserID != "" && t.Kind != "" && need == api.RoleUser:
		return "this requires the role editor in a workspace, and you can only read"
	}
	return "this requires the role " + string(need) + ", but the token has the role " + string(t.Role)
}

func (g Guard) now() time.Time {
	if g.Clock == nil {
		return time.Now()
	}
	return g.Clock()
}

type callerKey struct{}

// Caller returns the token of a request, or the zero token if it had none.
func Caller(ctx context.Context) api.Token {
	t, _ := ctx.Value(callerKey{}).(api.Token)
	return t
}
