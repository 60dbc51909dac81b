package rest

import (
	"context"
	"io"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/accounts"
	"github.com/tunemesh/tunemesh/controlplane/auth"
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
