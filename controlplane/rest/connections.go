package rest

import (
	"cmp"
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
			defer connlimit.Hold(r.Context(), s.holder(caller))()
			w = s.unsent.Wrap(w, s.holder(caller))
		}
		next.ServeHTTP(w, r)
	})
}

// holdForwarded does the same for a request that only the leader's guard will see.
func (s *Server) holdForwarded(r *http.Request) (release func()) {
	if s.Cluster != nil && s.Cluster.IsPeer(r.Header.Get(api.PeerHeader)) {
		return connlimit.Hold(r.Context(), s.holder(api.Token{}))
	}
	if bearer, err := auth.Bearer(r.Header.Get("Authorization")); err == nil {
		if t, err := auth.Authenticate(s.accounts(), bearer); err == nil && !t.Expired(s.Clock()) {
			return connlimit.Hold(r.Context(), s.holder(t))
		}
	}
	return func() {}
}

// holder returns whose share of connections, memory and readers a request uses. All tokens of a user count
// together, and so do all sessions of a token. Programs do not, even if one token has made them all.
func (s *Server) holder(t api.Token) string {
	return cmp.Or(t.UserID, t.NodeID, auth.Origin(s.accounts(), t).ID, "servers")
}
