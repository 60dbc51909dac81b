package rest

import (
	"crypto/subtle"
	"net/http"
	"strings"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
)

// limitRates counts the requests of each user and refuses those above the limits in the cluster's
// settings. It counts at the server that took the connection, so the leader does not count a
// forwarded request again. A stream or a long poll is one request.
func (s *Server) limitRates(next http.Handler) http.Handler {
	if !s.RateLimits {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		pattern := s.route(r)
		if pattern == "" && !versioned(r.URL.Path) || s.byServer(r) || s.byPeer(r) { // without a pattern: files of the web UI
			next.ServeHTTP(w, r)
			return
		}
		token, _ := auth.Identify(s.whole, r.Header.Get("Authorization")) // the guard refuses a wrong one
		rates := ratesOf(s.whole.ClusterSettings().RateLimits.WithDefaults(), pattern, r.URL.Path)
		standing, err := s.accounts.Count(token, senderOf(r), rates)
		if standing != nil {
			standing.WriteHeaders(w.Header())
		}
		if err != nil {
			s.writeError(w, r, err)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// ratesOf returns what a request counts towards, the strictest first.
func ratesOf(limits api.RateLimits, pattern, path string) []auth.Rate {
	var out []auth.Rate
	add := func(name string, perMinute int) {
		if perMinute > 0 {
			out = append(out, auth.Rate{Name: name, PerMinute: perMinute})
		}
	}
	if pattern == "POST /api/v1/jobs" {
		add("job submissions", limits.Jobs)
	}
	if strings.HasPrefix(path, "/api/v1/ai/") {
		add("AI requests", limits.AI)
	}
	add("requests", limits.Requests)
	return out
}

// byServer reports whether another server of the cluster forwarded a request. Only servers have a
// certificate of the cluster. Without TLS, they know a secret instead.
func (s *Server) byServer(r *http.Request) bool {
	mark := r.Header.Get(forwardedHeader)
	if mark == "" {
		return false
	}
	return r.TLS != nil && len(r.TLS.VerifiedChains) > 0 ||
		s.ForwardKey != "" && subtle.ConstantTimeCompare([]byte(mark), []byte(s.ForwardKey)) == 1
}

// byPeer reports whether a request is one of another server's own.
func (s *Server) byPeer(r *http.Request) bool {
	return s.Cluster != nil && s.Cluster.IsPeer(r.Header.Get(api.PeerHeader))
}
