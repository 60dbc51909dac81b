package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/internal/wait"
)

// Config configures a Client.
type Config struct {
	// Servers are the base URLs of one or more servers, such as http://host:port.
	Servers []string
	// Token is a bearer token in either form of api.ParseToken, or empty. The long form also
	// determines which servers to trust, unless HTTP is set.
	Token string
	// CA determines which servers to trust if the token does not; see api.JoinToken.
	CA []byte
	// HTTP sends the requests. The default has suitable dial timeouts. It must not have a
	// Timeout, because streams and uploads may take any time.
	HTTP *http.Client
	// Workspace is that of what the client creates, and the only one that lists show. If it is empty, the
	// server decides, and lists show all.
	Workspace string
	// UserAgent is the User-Agent header.
	UserAgent string
	// Device is api.Login.Device from an earlier login to these servers, or empty.
	Device string
	// Retries is how often a failed call is repeated. The default is 6, which takes about ten
	// seconds; an election takes one to two. A negative value disables retries.
	Retries int
	// Renew returns a new token after a server has rejected the current one, or shortly before an
	// access token expires. It must not use this client. Without it, the call fails.
	Renew func(ctx context.Context) (token string, err error)
	// Waiting is called before a call waits for more than a moment because of a rate limit. It may be
	// nil.
	Waiting func(why *api.Problem, d time.Duration)
	// CallTimeout limits one try of a call. The default is 30 s. It does not apply to long
	// polls, uploads and streams.
	CallTimeout time.Duration
}

const (
	firstBackoff  = 150 * time.Millisecond
	maxBackoff    = 5 * time.Second
	maxRetryAfter = time.Minute
	// noticeable is the shortest wait that Config.Waiting is told of.
	noticeable = 3 * time.Second
	// electionTime is how long the client retries frequently while the cluster has no leader.
	electionTime = 10 * time.Second
)

// Client calls the control plane. It is safe for concurrent use and has no goroutines of its
// own.
type Client struct {
	servers     atomic.Pointer[[]string]
	renew       func(ctx context.Context) (string, error)
	renewing    chan struct{} // a lock for renewing the token
	token       atomic.Pointer[string]
	invalid     error // error in the configuration, if any
	http        *http.Client
	userAgent   string
	device      string
	workspace   string
	retries     int
	callTimeout time.Duration
	current     atomic.Uint32 // index of the current server
	links       links
	waiting     func(why *api.Problem, d time.Duration)
}

// New returns a client. Errors in the configuration, such as a missing server, are returned by
// its calls.
func New(c Config) *Client {
	out := &Client{
		http: c.HTTP, device: c.Device, workspace: c.Workspace, waiting: c.Waiting, renew: c.Renew, renewing: make(chan struct{}, 1),
		userAgent: cmp.Or(c.UserAgent, "tunemesh-client"), retries: max(cmp.Or(c.Retries, 6), 0),
		callTimeout: cmp.Or(c.CallTimeout, 30*time.Second),
	}
	token, err := api.ParseToken(c.Token)
	if err != nil {
		out.invalid = fmt.Errorf("client: %w", err)
	}
	out.token.Store(&token.Bearer)
	out.servers.Store(&[]string{})
	out.AddServers(c.Servers)
	if out.http == nil {
		var secure *tls.Config
		if len(token.CA) == 0 {
			token.CA = c.CA
		}
		if len(token.CA) > 0 {
			secure = PinnedTLS(token.CA)
		}
		out.http = &http.Client{Transport: &http.Transport{
			TLSClientConfig:        secure,
			Proxy:                  http.ProxyFromEnvironment,
			OnProxyConnectResponse: refusedTunnel,
			DialContext:            (&net.Dialer{Timeout: 5 * time.Second, KeepAliveConfig: keepAlive}).DialContext,
			TLSHandshakeTimeout:    10 * time.Second,
			MaxIdleConnsPerHost:    16,
			IdleConnTimeout:        90 * time.Second,
			ExpectContinueTimeout:  time.Second,
		}}
	}
	return out
}

// keepAlive closes a dead connection 25 s after its last packet, for example if a router has
// forgotten it. Otherwise a poll for assignments would wait on the dead connection for a
// minute. The probe after 10 s also keeps the connection alive in such routers.
var keepAlive = net.KeepAliveConfig{Enable: true, Idle: 10 * time.Second, Interval: 5 * time.Second, Count: 3}

// Close closes idle connections. The client remains usable.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// AddServers adds base URLs to use when other servers do not respond.
func (c *Client) AddServers(urls []string) {
	for {
		old := c.servers.Load()
		all := slices.Clone(*old)
		for _, s := range urls {
			if s = strings.TrimRight(s, "/"); !slices.Contains(all, s) {
				all = append(all, s)
			}
		}
		if c.servers.CompareAndSwap(old, &all) {
			return
		}
	}
}

// server returns the base URL of the current server.
func (c *Client) server() (string, error) {
	if c.invalid != nil {
		return "", c.invalid
	}
	servers := *c.servers.Load()
	if len(servers) == 0 {
		return "", errors.New("client: no server configured: set one with --server or TUNEMESH_SERVER")
	}
	return servers[int(c.current.Load())%len(servers)], nil
}

// rotate switches to the next server if the current one is at failed, which is a URL without a path.
func (c *Client) rotate(failed string) {
	i := c.current.Load()
	if servers := *c.servers.Load(); strings.HasPrefix(servers[int(i)%len(servers)]+"/", failed+"/") {
		c.current.CompareAndSwap(i, (i+1)%uint32(len(servers)))
	}
}

// renewed replaces a token that a server has rejected. It reports whether the client now has
// another token.
func (c *Client) renewed(ctx context.Context, refused string) bool {
	if c.renew == nil {
		return false
	}
	select {
	case c.renewing <- struct{}{}:
	case <-ctx.Done():
		return false
	}
	defer func() { <-c.renewing }()
	if *c.token.Load() != refused {
		return true // another call has renewed it
	}
	text, err := c.renew(ctx)
	if err != nil {
		return false
	}
	token, err := api.ParseToken(text) // the client keeps the CA that it trusts
	if err == nil {
		c.token.Store(&token.Bearer)
	}
	return err == nil
}

// renewEarly renews an access token that is about to expire. If that fails, the server refuses the
// old one, and says why.
func (c *Client) renewEarly(ctx context.Context) {
	token := *c.token.Load()
	if until, ok := api.AccessUntil(token); ok && c.renew != nil && time.Until(until) < 30*time.Second {
		c.renewed(ctx, token)
	}
}

// tryError is the error of one try, with what the retry loop needs to know.
type tryError struct {
	err error
	// refused is true if the server certainly did nothing. Otherwise the outcome is unknown.
	refused bool
	// leaderless is true if the server did nothing because the cluster has no leader.
	leaderless bool
	retry      bool
	retryAfter time.Duration
}

// backOff waits before retry n (from 1), at least as long as the server requested.
func backOff(ctx context.Context, n int, atLeast time.Duration) error {
	return wait.Sleep(ctx, min(atLeast, maxRetryAfter)+rand.N(backoff(n-1)))
}

func backoff(n int) time.Duration { return min(firstBackoff<<min(n, 10), maxBackoff) }

// IsNotFound reports whether a call failed because something does not exist.
func IsNotFound(err error) bool {
	p, ok := errors.AsType[*api.Problem](err)
	return ok && p.Status == http.StatusNotFound
}

// CallError is the error of a failed call or transfer. Err is an *api.Problem if a server
// refused the request, a network error if no server responded, or a file system error if the
// local file could not be read or written.
type CallError struct {
	What string // "GET /api/v1/jobs", "download merged/model.safetensors"
	Err  error
}

func (e *CallError) Error() string { return e.What + ": " + e.Err.Error() }

// Unwrap returns Err.
func (e *CallError) Unwrap() error { return e.Err }
