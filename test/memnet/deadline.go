package memnet

import (
	"errors"
	"net"
	"sync"
	"time"
)

// Accept returns the next connection.
func (l *Listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &conn{Conn: c}, nil
}

// conn corrects a race in bufconn, where the timer of a read deadline may still fire after the deadline
// was replaced. net/http sets and clears a deadline after each request, and took the late timeout for a
// client that had left during the next one.
type conn struct {
	net.Conn
	mu       sync.Mutex
	deadline time.Time // of reads
}

func (c *conn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.deadline = t
	return c.Conn.SetReadDeadline(t)
}

func (c *conn) Read(p []byte) (int, error) {
	for {
		n, err := c.Conn.Read(p)
		if failure, ok := errors.AsType[net.Error](err); !ok || !failure.Timeout() || !c.rearm() {
			return n, err
		}
	}
}

// rearm clears a timeout, and returns true, unless the deadline has really passed.
func (c *conn) rearm() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return (c.deadline.IsZero() || time.Now().Before(c.deadline)) && c.Conn.SetReadDeadline(c.deadline) == nil
}
