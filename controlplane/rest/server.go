package rest

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/accounts"
	"github.com/tunemesh/tunemesh/controlplane/attempts"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/events"
	"github.com/tunemesh/tunemesh/controlplane/inspect"
	"github.com/tunemesh/tunemesh/controlplane/live"
	"github.com/tunemesh/tunemesh/controlplane/metrics"
	"github.com/tunemesh/tunemesh/controlplane/quota"
	"github.com/tunemesh/tunemesh/controlplane/reader"
	"github.com/tunemesh/tunemesh/controlplane/serve"
	"github.com/tunemesh/tunemesh/controlplane/state"
	"github.com/tunemesh/tunemesh/controlplane/uploads"
	"github.com/tunemesh/tunemesh/controlplane/wording"
	"github.com/tunemesh/tunemesh/internal/connlimit"
	"github.com/tunemesh/tunemesh/ui"
)

// Raft applies commands and knows the leader. *consensus.Node implements it.
type Raft interface {
	Apply(ctx context.Context, c state.Command) (state.Result, error)
	// ConsistentRead returns once the local state includes every acknowledged write.
	// It fails on a server that does not lead.
	ConsistentRead(ctx context.Context) error
	// WaitIndex returns once the local state includes the log entry at index.
	WaitIndex(ctx context.Context, index uint64) error
	IsLeader() bool
	// Leading returns once this server leads and has applied everything that earlier
	// leaders committed. Until then it may not know valid tokens, datasets and jobs.
	Leading(ctx context.Context) error
	// LeaderHTTP returns the base URL of the leader's API.
	LeaderHTTP() (string, bool)
	// LastContact returns when this server last heard from the leader, or the zero time.
	LastContact() time.Time
}

// Dispatch is the leader's scheduling loop. *dispatch.Dispatcher implements it.
type Dispatch interface {
	attempts.Dispatch
	live.Leader
}

// Config configures a Server. Raft, Store, Dispatch, Events and Objects are required.
type Config struct {
	Raft     Raft
	Store    *state.Store
	Dispatch Dispatch
	Events   events.Log
	Objects  Objects

	// Cluster manages the servers. Without it, its routes do not exist.
	Cluster Cluster
	// Snapshots saves and restores the state. Without it, its routes do not exist.
	Snapshots Snapshots
	// Backups backs up the state on a schedule. Without it, its routes do not exist.
	Backups Backups
	// Garbage finds what the mesh no longer needs. Without it, its routes do not exist.
	Garbage Garbage
	// PeerTLS secures requests that are forwarded to the leader. The default is plain HTTP.
	PeerTLS *tls.Config
	// Leader provides what only the leader knows. It makes this server a read replica; see replica.go.
	Leader Leader
	// SharedEvents tells a read replica that it has the same event log as the leader.
	SharedEvents bool
	// Dial opens connections to the leader. The default is TCP with a timeout of 2 s.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Prepared reports, on the leader, whether the base models are in the object store.
	// The default is always true.
	Prepared func() bool
	// Audit records who does what. Without it, nothing is recorded.
	Audit Audit
	// Reader reads people's files. Only tests leave it out: then small files are read in this process,
	// and the routes that read datasets do not exist.
	Reader *reader.Pool
	// Wording words the advice of the assistant. Without it, the advice has the words of the rules.
	Wording *wording.Writer
	// DefaultModel is the base model of jobs that do not name one.
	DefaultModel string
	Version      api.Version
	// HeartbeatInterval and LeaseTTL are sent to agents. The defaults are 5 s and 20 s.
	HeartbeatInterval, LeaseTTL time.Duration
	// PublicMetrics serves /metrics without a token.
	PublicMetrics bool
	// Gossip returns the peers and the keys with which agents join the gossip. The first
	// key encrypts what they send.
	Gossip func() (peers []string, keys [][]byte)
	// RateLimits applies the rate limits of the cluster's settings.
	RateLimits bool
	// ForwardKey is a secret of the servers. With it, a server without TLS recognizes requests that
	// another one forwarded.
	ForwardKey string
	// MaxDatasetBytes limits the size of a dataset. The default is 100 GiB.
	MaxDatasetBytes int64
	// MaxStreams limits the number of open event streams. The default is 20,000.
	MaxStreams int
	// MaxCallerStreams limits those of one token. The default is 100.
	MaxCallerStreams int
	// StreamHeartbeat is the time between comments on an idle stream. The default is 15 s.
	StreamHeartbeat time.Duration
	// StreamWriteTime is the timeout of one write to a stream. The default is 5 s. A slower
	// client is disconnected and can resume from its Last-Event-ID.
	StreamWriteTime time.Duration
	// Registry holds the metrics that /metrics serves. The default is a new registry.
	Registry *prometheus.Registry
	Clock    func() time.Time
	Log      *slog.Logger
}

func (c Config) withDefaults() Config {
	def := func(d *time.Duration, v time.Duration) {
		if *d == 0 {
			*d = v
		}
	}
	def(&c.HeartbeatInterval, 5*time.Second)
	def(&c.LeaseTTL, 20*time.Second)
	def(&c.StreamHeartbeat, 15*time.Second)
	def(&c.StreamWriteTime, 5*time.Second)
	if c.MaxDatasetBytes == 0 {
		c.MaxDatasetBytes = 100 << 30
	}
	if c.MaxStreams == 0 {
		c.MaxStreams = 20_000
	}
	if c.MaxCallerStreams == 0 {
		c.MaxCallerStreams = 100
	}
	if c.Reader == nil {
		c.Reader = reader.Unprotected(nil)
	}
	if c.Registry == nil {
		c.Registry = prometheus.NewRegistry()
	}
	if c.Dial == nil {
		c.Dial = (&net.Dialer{Timeout: 2 * time.Second}).DialContext
	}
	if c.Clock == nil {
		c.Clock = time.Now
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	return c
}

// Server handles the requests of the API. It does not listen by itself.
type Server struct {
	Config
	Store notHere
	Raft  scopedRaft
	whole *state.Store // of all workspaces

	mux      *http.ServeMux
	api      huma.API            // of people
	internal huma.API            // of agents and servers
	queries  map[string][]string // query parameters of each route, by pattern
	rules    auth.Rules
	metrics  *requestMetrics
	proxy    *leaderProxy
	handler  http.Handler
	unsent   connlimit.Unsent
	files    *inspect.Files
	accounts *accounts.Service
	ui       *ui.UI
	live     *live.Hub
	relay    *serve.Relay

	closing      context.Context // done when streams and long polls must end
	close        context.CancelFunc
	decompressor decompressor
	leadership   leadershipWatch
	agents       *attempts.Agents
	models       uploads.Models
	quotas       *quota.Keeper
	closeOnce    sync.Once
}

// New returns a server whose Handler can be served.
func New(c Config) (*Server, error) {
	if c.Raft == nil || c.Store == nil || c.Dispatch == nil || c.Events == nil || c.Objects == nil {
		return nil, errors.New("rest: Raft, Store, Dispatch, Events and Objects are required")
	}
	s := &Server{Config: c.withDefaults(), whole: c.Store, mux: http.NewServeMux(), rules: auth.Rules{}}
	s.Raft = scopedRaft{c.Raft, s.view, s.stillAllowed}
	s.accounts = accounts.New(accounts.Config{
		Store: c.Store, Raft: s.Raft, Cluster: c.Cluster, Passwords: auth.NewPasswords(), Clock: s.Clock, Log: s.Log,
	})
	s.quotas = quota.New(c.Store, s.Objects.Present, s.Clock)
	var err error
	if s.decompressor, err = newDecompressor(maxFilesBody); err != nil {
		return nil, err
	}
	if s.ui, err = ui.New(); err != nil {
		return nil, err
	}
	s.closing, s.close = context.WithCancel(context.Background())
	s.files = &inspect.Files{Objects: s.Objects, Reader: s.Reader, Closing: s.closing}
	s.startLive()
	if s.metrics, err = newMetrics(s.Registry, s.Version, metrics.NewEvents(s.whole, s.Clock), s.live.Streams); err != nil {
		return nil, err
	}
	files := uploads.Files{Objects: s.Objects, Log: s.Log}
	s.models = uploads.Models{
		Files: files, State: s.whole, Apply: s.Raft.Apply, Quotas: s.quotas, Challenges: auth.NewChallenges(), Clock: s.Clock,
	}
	s.agents = attempts.New(attempts.Config{
		State: s.whole, Raft: s.Raft, Dispatch: leadingDispatch{s.Dispatch, s.Log}, Events: s.Events, Files: files,
		Observe: func(list []api.Event) { s.metrics.Observe(list); s.live.Progress.Observe(list) },
		Gossip:  s.Gossip, HeartbeatInterval: s.HeartbeatInterval, LeaseTTL: s.LeaseTTL, Clock: s.Clock, Log: s.Log,
	})
	s.proxy = newLeaderProxy(s.Raft, s.Dial, s.PeerTLS, s.ForwardKey, s.Log)
	s.api = humago.New(s.mux, s.apiConfig("Tunemesh"))
	s.internal = humago.New(s.mux, s.apiConfig("Tunemesh, for agents and servers"))
	for _, r := range s.routes() {
		r.register(s, r.operation)
	}
	s.describe()
	if err := s.plainRoutes(); err != nil {
		return nil, err
	}
	// From the outside in: measure, recover from panics, check the browser, count the request, forward it to
	// the leader, check the token, read the body, route.
	h := s.holdConnection(s.limitLinks(s.readBody(s.knownQuery(s.notFound(s.mux)))))
	guard := s.guard()
	if s.Audit != nil {
		h = s.audited(guard.Wrap(s.identified(s.scoped(h))))
	} else {
		h = guard.Wrap(s.scoped(h))
	}
	h = s.trace(s.limitRates(s.toLeader(h)))
	h = s.recoverPanics(s.fromBrowser(h))
	s.handler = s.metrics.wrap(s.route, h)
	return s, nil
}

// startLive creates what exists only in the memory of this server.
func (s *Server) startLive() {
	mirror := &live.Mirror{State: s.whole, Log: s.Log}
	if s.Leader != nil {
		mirror.Fetch, s.Dispatch = s.Leader.Memory, replicaDispatch{mirror}
	}
	s.live = live.New(live.Config{
		State: s.whole, Events: s.Events, Leader: s.Dispatch, Closing: s.closing, Clock: s.Clock, Log: s.Log,
		MaxStreams: s.MaxStreams, MaxViewerStreams: s.MaxCallerStreams, Heartbeat: s.StreamHeartbeat, WriteTime: s.StreamWriteTime,
	})
	mirror.Progress = &s.live.Progress
	s.relay = &serve.Relay{WriteTime: s.StreamWriteTime, Ended: func(job string) bool {
		j, err := s.whole.Job(job)
		return err != nil || j.State.Terminal()
	}}
}

func (s *Server) guard() auth.Guard {
	return auth.Guard{Rules: s.rules, Tokens: s.whole, Route: s.route,
		Refuse: writeProblem, Peer: s.byPeer, Wrong: s.wrongToken, Clock: s.Clock}
}

// Handler returns the handler of all routes. Its http.Server must have no WriteTimeout:
// streams and uploads set their own deadlines.
func (s *Server) Handler() http.Handler { return s.handler }

// NewHTTPServer returns an http.Server with timeouts that suit Handler.
func NewHTTPServer(h http.Handler, log *slog.Logger) *http.Server {
	return &http.Server{
		Handler:           h,
		ConnContext:       connlimit.Context,
		ReadHeaderTimeout: 10 * time.Second,
		IdleTimeout:       2 * time.Minute,
		HTTP2:             &http.HTTP2Config{WriteByteTimeout: 30 * time.Second}, // a deadline cannot end a stream of a stalled connection
		MaxHeaderBytes:    64 << 10,
		ErrorLog:          slog.NewLogLogger(log.Handler(), slog.LevelDebug),
	}
}

// Close ends streams and long polls, so that http.Server.Shutdown does not wait for them.
func (s *Server) Close() {
	s.closeOnce.Do(s.close)
	s.live.Wait()
	s.proxy.close()
}

// route returns the pattern that matches a request, or "".
func (s *Server) route(r *http.Request) string {
	_, pattern := s.mux.Handler(r)
	return pattern
}

// Rules returns the role that each route requires, by pattern.
func (s *Server) Rules() auth.Rules { return s.rules }

// untilClose returns a context that also ends when the server closes.
func (s *Server) untilClose(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(s.closing, cancel)
	return ctx, func() { stop(); cancel() }
}
