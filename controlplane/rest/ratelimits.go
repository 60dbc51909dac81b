package rest

import (
	"crypto/subtle"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/problem"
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
		if pattern == "" && !versioned(r.URL.Path) || s.byServer(r) { // without a pattern: files of the web UI
			next.ServeHTTP(w, r)
			return
		}
		who, limited := s.payer(r)
		quotas := quotasOf(s.whole.ClusterSettings().RateLimits.WithDefaults(), pattern, r.URL.Path)
		if !limited || len(quotas) == 0 {
			next.ServeHTTP(w, r)
			return
		}
		standing := s.rates.Count(who, time.Now(), quotas...)
		standing.WriteHeaders(w.Header())
		if standing.Wait > 0 {
			p := problem.New(http.StatusTooManyRequests, api.ProblemTooMany, "%s are limited to %d a minute; the next one is possible in %s", standing.Name, standing.PerMinute, seconds(standing.Wait))
			p.Hint = "an admin can change the limits with `tunemesh cluster settings --rate-limits`"
			writeProblem(w, r, &p.Problem)
			return
		}
		next.ServeHTTP(w, r)
	})
}

func seconds(d time.Duration) string {
	if n := int((d + time.Second - 1) / time.Second); n != 1 {
		return fmt.Sprintf("%d seconds", n)
	}
	return "1 second"
}

// quotasOf returns what a request counts towards, the strictest first.
func quotasOf(limits api.RateLimits, pattern, path string) []auth.Quota {
	var out []auth.Quota
	add := func(name string, perMinute int) {
		if perMinute > 0 {
			out = append(out, auth.Quota{Name: name, PerMinute: perMinute})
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

// payer returns on whose account a request goes: its user's, its token's or, without a valid one, its
// address. Agents, servers and Prometheus have no limits. Their tokens say who they are, not the path
// that they ask for.
func (s *Server) payer(r *http.Request) (who string, limited bool) {
	if s.Cluster != nil && s.Cluster.IsPeer(r.Header.Get(api.PeerHeader)) {
		return "", false
	}
	bearer, err := auth.Bearer(r.Header.Get("Authorization"))
	var token api.Token
	if err == nil {
		token, err = auth.Authenticate(s.whole, bearer)
	}
	if err == nil && token.Role == api.RoleNode {
		return "", false // also if its credential has expired: it must be able to renew it
	}
	if err != nil || token.Expired(s.Clock()) {
		who, _ = s.anonymous(senderOf(r))
		return who, true
	}
	// All sessions of a token share its account, and its freedom.
	token = auth.Origin(s.whole, token)
	unlimited := token.Unlimited
	if unlimited && token.UserID != "" { // only admins have such tokens, and only while they are admins
		user, _ := s.whole.User(token.UserID)
		unlimited = user.Admin
	}
	if unlimited || token.Role == api.RoleServer || token.Role == api.RoleMetrics {
		return "", false
	}
	if token.UserID != "" {
		return token.UserID, true
	}
	return token.ID, true
}

// byServer reports whether another server of the cluster forwarded a request. Only servers have a
// certificate of the cluster. Without TLS, they know a secret instead.
func (s *Server) byServer(r *http.Request) bool {
	mark := r.Header.Get(forwardedHeader)
	if mark == "" {
		return false
	}
	return r.TLS != nil && len(r.TLS.VerifiedChains) > 0 || s.ForwardKey != "" && subtle.ConstantTimeCompare([]byte(mark), []byte(s.ForwardKey)) == 1
}
