package rest

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/problem"
)

// callerAddress returns the address of the client that sent a request. For a request that another
// server forwarded, that is the address it names. Only a server has a certificate of the cluster.
func callerAddress(r *http.Request) netip.Addr {
	if r.Header.Get(forwardedHeader) != "" && r.TLS != nil && len(r.TLS.VerifiedChains) > 0 {
		if a, err := netip.ParseAddr(strings.TrimSpace(r.Header.Get("X-Forwarded-For"))); err == nil {
			return a
		}
	}
	at, _ := netip.ParseAddrPort(r.RemoteAddr)
	return at.Addr()
}

// wrongToken counts a request with a wrong token and returns how long its sender must wait.
func (s *Server) wrongToken(r *http.Request) time.Duration {
	s.metrics.wrongTokens.Inc()
	from := callerAddress(r)
	wait := s.wrong.Count(from, time.Now())
	if wait > 0 && s.warned.due() {
		s.Log.Warn("many requests with a wrong token; slowing them down", "address", from.String())
	}
	return wait
}

// occasionally limits how often something is logged.
type occasionally struct {
	mu   sync.Mutex
	last time.Time
}

func (o *occasionally) due() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if now := time.Now(); now.Sub(o.last) > time.Minute {
		o.last = now
		return true
	}
	return false
}

// streamCounts counts the open streams of each token.
type streamCounts struct {
	mu   sync.Mutex
	open map[string]int
}

// errAccessEnded ends a stream whose caller may not read it any more.
var errAccessEnded = errors.New("the caller has lost access")

// mayStay returns an error if the caller's token was revoked or has expired, or if their account was
// disabled, since the request began. Streams ask it before they send more.
func (s *Server) mayStay(ctx context.Context) error {
	t, err := s.accounts().Token(auth.Caller(ctx).ID)
	if err != nil || t.Expired(s.Clock()) {
		return errAccessEnded
	}
	if _, err := auth.EffectiveRole(s.accounts(), t); err != nil {
		return errAccessEnded
	}
	return nil
}

// stillAllowed returns an error if the token of a person or a program was revoked, or has lost its role,
// since the request began. Tokens are checked before the body is read, and a sender can hold that back.
func (s *Server) stillAllowed(ctx context.Context) error {
	caller := auth.Caller(ctx)
	if !caller.Role.Allows(api.RoleViewer) {
		return nil
	}
	t, err := s.accounts().Token(caller.ID)
	if err == nil {
		t.Role, err = auth.EffectiveRole(s.accounts(), t)
	}
	if err != nil || !t.Role.Allows(caller.Role) {
		return problem.New(http.StatusUnauthorized, api.ProblemUnauthorized, "your access has ended or changed during this request")
	}
	return nil
}

// whileAllowed returns a body that fails with the error of stillAllowed. It is for requests that change the
// mesh without a command.
func (s *Server) whileAllowed(ctx context.Context, body io.Reader) io.Reader {
	return checkedReader{body, func() error { return s.stillAllowed(ctx) }}
}

type checkedReader struct {
	io.Reader
	check func() error
}

func (c checkedReader) Read(b []byte) (int, error) {
	n, err := c.Reader.Read(b)
	if refused := c.check(); refused != nil {
		return 0, refused
	}
	return n, err
}

// openStream counts a stream until end is called. It fails if the caller has too many.
func (s *Server) openStream(r *http.Request) (end func(), err error) {
	caller, c := auth.Caller(r.Context()).ID, &s.streamsOf
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.open[caller] >= s.MaxCallerStreams {
		p := problem.New(http.StatusTooManyRequests, api.ProblemTooMany, "this token has %d open event streams, which is the limit", c.open[caller])
		p.Hint = "close some of them, or use a token of its own for each person and program"
		return nil, p
	}
	select {
	case s.streams <- struct{}{}:
	default:
		return nil, problem.New(http.StatusServiceUnavailable, api.ProblemOverloaded, "too many open event streams: the limit is %d", cap(s.streams))
	}
	if c.open == nil {
		c.open = map[string]int{}
	}
	c.open[caller]++
	s.metrics.streams.Inc()
	return func() {
		s.metrics.streams.Dec()
		<-s.streams
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.open[caller]--; c.open[caller] == 0 {
			delete(c.open, caller)
		}
	}, nil
}
