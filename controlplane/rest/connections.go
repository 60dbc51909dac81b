package rest

import (
	"cmp"
	"net/http"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/connlimit"
	"github.com/tunemesh/tunemesh/controlplane/auth"
)

// holdConnection protects the connection of a request that the guard has let in from a flood of idle
// ones. Requests to public routes count as idle.
func (s *Server) holdConnection(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if caller := auth.Caller(r.Context()); caller.ID != "" || r.Context().Value(needKey{}) == auth.Peer {
			defer connlimit.Hold(r.Context(), holder(caller))()
		}
		next.ServeHTTP(w, r)
	})
}

// holdForwarded does the same for a request that only the leader's guard will see.
func (s *Server) holdForwarded(r *http.Request) (release func()) {
	if s.Cluster != nil && s.Cluster.IsPeer(r.Header.Get(api.PeerHeader)) {
		return connlimit.Hold(r.Context(), holder(api.Token{}))
	}
	if bearer, err := auth.Bearer(r.Header.Get("Authorization")); err == nil {
		if t, err := auth.Authenticate(s.accounts(), bearer); err == nil && !t.Expired(s.Clock()) {
			return connlimit.Hold(r.Context(), holder(t))
		}
	}
	return func() {}
}

// holder returns for whom a connection counts. All tokens of a user count together.
func holder(t api.Token) string { return cmp.Or(t.UserID, t.NodeID, t.Parent, t.ID, "servers") }
