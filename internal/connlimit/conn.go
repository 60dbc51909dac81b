package connlimit

import (
	"context"
	"crypto/tls"
	"net"
	"net/netip"
)

// conn is a connection of a pool, whose lock protects place and holds.
type conn struct {
	net.Conn
	pool *Pool
	site string
	place
	holds int
}

// Admit counts a connection as idle. Use and close the one that it returns.
func (p *Pool) Admit(accepted net.Conn) net.Conn {
	from, _ := netip.ParseAddrPort(accepted.RemoteAddr().String()) // all without an address count as one
	c := &conn{Conn: accepted, pool: p, site: Site(from.Addr()).String()}
	p.update(func() *conn { return p.move(c, &p.idle, c.site) })
	return c
}

// Close implements net.Conn.
func (c *conn) Close() error {
	Exempt(c)
	return c.Conn.Close()
}

// CloseWrite lets an HTTP server deliver its response to a client that is still sending.
func (c *conn) CloseWrite() error {
	if tcp, ok := c.Conn.(*net.TCPConn); ok {
		return tcp.CloseWrite()
	}
	return nil
}

// Listen returns a listener that admits each connection to the pool.
func (p *Pool) Listen(l net.Listener) net.Listener { return listener{l, p} }

type listener struct {
	net.Listener
	pool *Pool
}

// Accept implements net.Listener.
func (l listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return l.pool.Admit(c), nil
}

// unwrap returns nil for a connection of no pool.
func unwrap(c net.Conn) *conn {
	if secure, ok := c.(*tls.Conn); ok {
		c = secure.NetConn()
	}
	own, _ := c.(*conn)
	return own
}

// Exempt takes a connection out of its pool, which then never closes it.
func Exempt(c net.Conn) {
	if own := unwrap(c); own != nil {
		own.pool.update(func() *conn { own.leave(); return nil })
	}
}

type connKey struct{}

// Context is the ConnContext of an http.Server whose handlers call Hold.
func Context(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, unwrap(c))
}

// Hold counts the connection of a request as busy until release is called. Call it only for a caller who
// has proved who they are.
func Hold(ctx context.Context, caller string) (release func()) {
	c, _ := ctx.Value(connKey{}).(*conn)
	if c == nil {
		return func() {}
	}
	// HTTP/2 has several requests on one connection. It counts for the caller of the first.
	count := func(by int, to *groups, key string) {
		c.pool.update(func() *conn {
			if c.holds += by; c.in == nil || c.in == to || by < 0 && c.holds > 0 {
				return nil
			}
			return c.pool.move(c, to, key)
		})
	}
	count(1, &c.pool.busy, caller)
	return func() { count(-1, &c.pool.idle, c.site) }
}
