// Package memnet connects the servers and clients of a test in memory.
//
// In a bubble of testing/synctest, time stands still while a goroutine waits for a real socket. With
// these connections, it passes whenever all goroutines wait. A timeout then expires because something
// does not respond, and never because the machine is slow.
package memnet

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/test/bufconn"
)

// Buffer is how many bytes a connection holds in each direction before a write blocks.
const Buffer = 64 << 10

var (
	listeners sync.Map // by address
	hosts     atomic.Uint32
)

// Listener is a net.Listener, and a consensus.Layer.
type Listener struct {
	*bufconn.Listener
	addr net.Addr
}

// Listen returns a listener with an address that no other one has had.
func Listen() *Listener {
	n := hosts.Add(1)
	host := netip.AddrFrom4([4]byte{127, byte(n >> 16), byte(n >> 8), byte(n)})
	l := &Listener{bufconn.Listen(Buffer), net.TCPAddrFromAddrPort(netip.AddrPortFrom(host, 1))}
	listeners.Store(l.addr.String(), l)
	return l
}

// Addr returns the address at which DialContext reaches the listener.
func (l *Listener) Addr() net.Addr { return l.addr }

// Close makes the listener refuse new connections.
func (l *Listener) Close() error {
	listeners.Delete(l.addr.String())
	return l.Listener.Close()
}

// Dial connects to another listener.
func (*Listener) Dial(address string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return DialContext(ctx, "tcp", address)
}

// DialContext connects to a listener, and fails if none is open at the address. It fits http.Transport.
func DialContext(ctx context.Context, _, address string) (net.Conn, error) {
	l, ok := listeners.Load(address)
	if !ok {
		return nil, fmt.Errorf("dial %s: connection refused", address)
	}
	return l.(*Listener).DialContext(ctx)
}
