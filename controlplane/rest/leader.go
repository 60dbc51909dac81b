package rest

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/controlplane/problem"
)

// forwardedHeader marks a request that another server forwarded. It is not forwarded again.
const forwardedHeader = "Tunemesh-Forwarded"

// indexHeader carries the index of this server's state when it began to respond.
const indexHeader = "Tunemesh-Index"

// contactHeader tells how old a response to ?stale may be: the milliseconds since this server
// last heard from its leader. It is 0 on the leader, and "never" if there was no contact.
const contactHeader = "Tunemesh-Last-Contact-Ms"

func (s *Server) staleness() string {
	at := s.Raft.LastContact()
	if at.IsZero() {
		return "never"
	}
	return strconv.FormatInt(max(0, time.Since(at).Milliseconds()), 10)
}

// dialFunc opens a connection, as net.Dialer.DialContext does.
type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// leaderProxy forwards requests to the leader.
type leaderProxy struct {
	raft      Raft
	transport *http.Transport
	proxy     *httputil.ReverseProxy
}

func newLeaderProxy(raft Raft, dial dialFunc, secure *tls.Config, key string, log *slog.Logger) *leaderProxy {
	p := &leaderProxy{raft: raft, transport: &http.Transport{
		DialContext:         dial,
		MaxIdleConnsPerHost: 64,
		IdleConnTimeout:     60 * time.Second,
		DisableCompression:  true,
		TLSClientConfig:     secure,
		TLSHandshakeTimeout: 2 * time.Second,
	}}
	p.proxy = &httputil.ReverseProxy{
		Transport:     p.transport,
		FlushInterval: -1, // for streams
		Rewrite: func(r *httputil.ProxyRequest) {
			target := r.In.Context().Value(leaderKey{}).(*url.URL)
			r.SetURL(target)
			r.SetXForwarded()
			r.Out.Header.Set(forwardedHeader, cmp.Or(key, "1"))
		},
		ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelDebug),
		ErrorHandler: func(w http.ResponseWriter, r *http.Request, err error) {
			out := problem.NotLeader()
			var op *net.OpError
			if !(errors.As(err, &op) && op.Op == "dial") && r.Method != http.MethodGet && r.Method != http.MethodHead {
				out.Detail = "the connection to the leader broke during this request"
				out.Outcome = "unknown"
				out.Hint = "repeat the request with the same id"
			}
			writeProblem(w, r, &out.Problem)
		},
	}
	return p
}

func (p *leaderProxy) close() { p.transport.CloseIdleConnections() }

type leaderKey struct{}

// versioned reports whether a path belongs to the API of people, agents or servers.
func versioned(path string) bool {
	return strings.HasPrefix(path, "/api/") || strings.HasPrefix(path, "/agent/") || strings.HasPrefix(path, "/peer/")
}

// toLeader forwards requests of the API to the leader, except reads with ?stale, the routes that
// every server handles itself, and what read replicas serve. A request is forwarded at most once.
func (s *Server) toLeader(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !versioned(r.URL.Path) {
			next.ServeHTTP(w, r)
			return
		}
		serve := func(r *http.Request) {
			w.Header().Set(indexHeader, strconv.FormatUint(s.whole.Index(), 10))
			next.ServeHTTP(w, r)
		}
		if isStale(r) {
			if s.Leader != nil && !s.upToDate() {
				// A read replica that was removed never learns which tokens are revoked.
				writeProblem(w, r, &problem.NotLeader().Problem)
				return
			}
			w.Header().Set(contactHeader, s.staleness())
			serve(r.WithContext(context.WithValue(r.Context(), staleKey{}, true)))
			return
		}
		if isLocal(r.URL.Path) {
			serve(r)
			return
		}
		if s.Raft.IsLeader() {
			if s.Raft.Leading(r.Context()) != nil {
				writeProblem(w, r, &problem.NotLeader().Problem)
				return
			}
			serve(r)
			return
		}
		if s.Leader != nil && s.answersItself(r) {
			if err := s.Raft.ConsistentRead(r.Context()); err != nil {
				s.writeError(w, r, err)
				return
			}
			serve(r.WithContext(context.WithValue(r.Context(), caughtUpKey{}, true)))
			return
		}
		leader, known := s.Raft.LeaderHTTP()
		target, err := url.Parse(leader)
		if !known || err != nil || target.Host == "" || r.Header.Get(forwardedHeader) != "" {
			writeProblem(w, r, &problem.NotLeader().Problem)
			return
		}
		w.Header().Del("X-Content-Type-Options") // the leader's response has its own
		defer s.holdForwarded(r)()
		s.proxy.proxy.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), leaderKey{}, target)))
	})
}

// isStale reports whether a request is a read that accepts this server's own, possibly outdated
// state.
func isStale(r *http.Request) bool {
	if r.Method != http.MethodGet {
		return false
	}
	q := r.URL.Query()
	return q.Has("stale") && q.Get("stale") != "false"
}
