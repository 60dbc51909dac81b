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

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/accounts"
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

// Sender is who sent a request. It is exported for huma, like ReadParams.
type Sender struct{ from accounts.Sender }

func senderOf(r *http.Request) accounts.Sender {
	return accounts.Sender{Address: callerAddress(r), Marks: r.Header.Get(api.DeviceHeader)}
}

// Resolve implements huma.Resolver.
func (c *Sender) Resolve(ctx huma.Context) []error {
	r, _ := humago.Unwrap(ctx)
	c.from = senderOf(r)
	return nil
}

// wrongToken counts a request with a wrong token and returns how long its sender must wait.
func (s *Server) wrongToken(r *http.Request) time.Duration {
	s.metrics.wrongTokens.Inc()
	return s.accounts.WrongToken(callerAddress(r))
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
	if !s.accounts.Active(auth.Caller(ctx)) {
		return errAccessEnded
	}
	return nil
}

// stillAllowed returns an error if the caller has lost access or a role since the request began.
func (s *Server) stillAllowed(ctx context.Context) error {
	return s.accounts.StillAllowed(auth.Caller(ctx))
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
