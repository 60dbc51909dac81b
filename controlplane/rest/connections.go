package rest

import (
	"net/http"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/internal/connlimit"
)

// holdConnection protects the connection of a request that the guard has let in from a flood of idle
// ones, and limits the responses that wait for its caller. Requests to public routes count as idle.
func (s *Server) holdConnection(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if caller := auth.Caller(r.Context()); caller.ID != "" || r.Context().Value(needKey{}) == auth.Peer {
			defer connlimit.Hold(r.Context(), s.accounts.Holder(caller))()
			w = s.unsent.Wrap(w, s.accounts.Holder(caller))
		}
		next.ServeHTTP(w, r)
	})
}

// holdForwarded does the same for a request that only the leader's guard will see.
func (s *Server) holdForwarded(r *http.Request) (release func()) {
	if s.byPeer(r) {
		return connlimit.Hold(r.Context(), s.accounts.Holder(api.Token{}))
	}
	if t, err := auth.Identify(s.whole, r.Header.Get("Authorization")); err == nil && !t.Expired(s.Clock()) {
		return connlimit.Hold(r.Context(), s.accounts.Holder(t))
	}
	return func() {}
}
