package controlplane

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tunemesh/tunemesh/controlplane/trust"
	"github.com/tunemesh/tunemesh/internal/connlimit"
)

// handshakeTimeout is long enough for a lost packet on a slow line.
const handshakeTimeout = 5 * time.Second

// switchHandler is an HTTP handler that can be replaced while it serves.
type switchHandler struct{ handler atomic.Pointer[http.Handler] }

func (s *switchHandler) set(h http.Handler) { s.handler.Store(&h) }

// ServeHTTP implements http.Handler.
func (s *switchHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	(*s.handler.Load()).ServeHTTP(w, r)
}

// sharedPort accepts TLS connections and passes each to Raft or to HTTP, depending on ALPN.
type sharedPort struct {
	net.Listener
	identity *trust.Identity
	log      *slog.Logger
	http     *protocolListener
	raft     *protocolListener
	life     context.Context // ends when the port is closed
	stop     context.CancelFunc
	once     sync.Once
	work     sync.WaitGroup
}

func newSharedPort(l net.Listener, identity *trust.Identity, log *slog.Logger) *sharedPort {
	p := &sharedPort{Listener: l, identity: identity, log: log}
	p.life, p.stop = context.WithCancel(context.Background())
	p.http, p.raft = newProtocolListener(p), newProtocolListener(p)
	p.work.Go(p.accept)
	return p
}

func (p *sharedPort) accept() {
	config := p.identity.Serving()
	for {
		c, err := p.Listener.Accept()
		if err != nil {
			if errors.Is(err, net.ErrClosed) {
				_ = p.Close()
				return
			}
			select { // for example, too many open files: retry
			case <-time.After(50 * time.Millisecond):
				continue
			case <-p.life.Done():
				return
			}
		}
		p.work.Go(func() { p.handshake(tls.Server(c, config)) })
	}
}

// handshake passes a connection on.
func (p *sharedPort) handshake(c *tls.Conn) {
	ctx, cancel := context.WithTimeout(p.life, handshakeTimeout)
	defer cancel()
	if err := c.HandshakeContext(ctx); err != nil {
		p.log.Debug("TLS handshake failed", "address", c.RemoteAddr().String(), "error", err)
		_ = c.Close()
		return
	}
	to := p.http
	if c.ConnectionState().NegotiatedProtocol == trust.ProtocolRaft {
		to = p.raft
		connlimit.Exempt(c) // only a server has the certificate for this protocol
	}
	select {
	case to.conns <- c:
	case <-to.closed:
		_ = c.Close()
	case <-p.life.Done():
		_ = c.Close()
	}
}

// Close stops accepting connections for both protocols. It does not wait; see wait.
func (p *sharedPort) Close() error {
	var err error
	p.once.Do(func() {
		p.stop()
		err = ignoreClosed(p.Listener.Close())
	})
	return err
}

func (p *sharedPort) wait() { p.work.Wait() }

// protocolListener accepts the connections of one protocol.
type protocolListener struct {
	port   *sharedPort
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func newProtocolListener(p *sharedPort) *protocolListener {
	return &protocolListener{port: p, conns: make(chan net.Conn), closed: make(chan struct{})}
}

// Accept implements net.Listener.
func (s *protocolListener) Accept() (net.Conn, error) {
	select {
	case c := <-s.conns:
		return c, nil
	case <-s.closed:
	case <-s.port.life.Done():
	}
	return nil, net.ErrClosed
}

// Close implements net.Listener; the port itself stays open.
func (s *protocolListener) Close() error {
	s.once.Do(func() { close(s.closed) })
	return nil
}

// Addr implements net.Listener.
func (s *protocolListener) Addr() net.Addr { return s.port.Listener.Addr() }

// Dial implements consensus.Layer.
func (s *protocolListener) Dial(address string, timeout time.Duration) (net.Conn, error) {
	d := tls.Dialer{NetDialer: &net.Dialer{Timeout: timeout}, Config: s.port.identity.Dialing(trust.ProtocolRaft)}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return d.DialContext(ctx, "tcp", address)
}
