package mesh

import (
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"
)

// network connects members within one process and with simulated time. A cut connection behaves
// like a firewall that drops packets: packets are lost, and a dial waits for its timeout.
type network struct {
	mu    sync.Mutex
	hosts map[string]*host // by address
	cut   func(from, to string) bool
}

const networkPort = 7702

func newNetwork() *network {
	return &network{hosts: map[string]*host{}, cut: func(string, string) bool { return false }}
}

// split cuts all links between two members for which cut returns true.
func (n *network) split(cut func(from, to string) bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cut = cut
}

func (n *network) heal() { n.split(func(string, string) bool { return false }) }

// host is the network interface of a member.
type host struct {
	on      *network
	name    string
	ip      net.IP
	packets chan *memberlist.Packet
	streams chan net.Conn
	gone    chan struct{}
	// advertised is the address that it tells others; another one than ip behind NAT.
	advertised net.IP
}

var _ memberlist.Transport = (*host)(nil)

// addHost gives a member an address on the network.
func (n *network) addHost(name string) *host {
	n.mu.Lock()
	defer n.mu.Unlock()
	h := &host{on: n, name: name, ip: net.IPv4(10, 0, byte(len(n.hosts)>>8), byte(len(n.hosts)+1)),
		packets: make(chan *memberlist.Packet, 1024), streams: make(chan net.Conn, 64), gone: make(chan struct{})}
	n.hosts[h.address()], h.advertised = h, h.ip
	return h
}

// open starts a member at an address of the network and closes it at the end of the test.
func (n *network) open(t *testing.T, address string, c Config) *Mesh {
	t.Helper()
	n.mu.Lock()
	h := n.hosts[address]
	n.mu.Unlock()
	c.BindAddr, c.BindPort, c.Transport = h.ip.String(), networkPort, h
	m, err := Open(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := m.Close(); err != nil {
			t.Error(err)
		}
	})
	return m
}

// kill removes a member from the network for good.
func (n *network) kill(name string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for address, h := range n.hosts {
		if h.name == name {
			delete(n.hosts, address)
			n.hosts["gone "+address] = h // keeps the address from being reused
		}
	}
}

func (h *host) address() string { return fmt.Sprintf("%s:%d", h.ip, networkPort) }

// reach returns the host at an address, or nil if it cannot be reached.
func (h *host) reach(address string) *host {
	h.on.mu.Lock()
	defer h.on.mu.Unlock()
	to := h.on.hosts[address]
	if to == nil || h.on.hosts[h.address()] != h || h.on.cut(h.name, to.name) || h.on.cut(to.name, h.name) {
		return nil
	}
	select {
	case <-to.gone:
		return nil
	default:
		return to
	}
}

func (h *host) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return h.advertised, networkPort, nil
}

func (h *host) WriteTo(b []byte, address string) (time.Time, error) {
	if to := h.reach(address); to != nil {
		p := &memberlist.Packet{Buf: append([]byte(nil), b...), From: &net.UDPAddr{IP: h.ip, Port: networkPort}, Timestamp: time.Now()}
		select {
		case to.packets <- p:
		default: // its buffer is full
		}
	}
	return time.Now(), nil
}

func (h *host) PacketCh() <-chan *memberlist.Packet { return h.packets }

func (h *host) DialTimeout(address string, timeout time.Duration) (net.Conn, error) {
	to := h.reach(address)
	if to == nil {
		time.Sleep(timeout)
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: os.ErrDeadlineExceeded}
	}
	mine, theirs := net.Pipe()
	select {
	case to.streams <- theirs:
		return mine, nil
	case <-to.gone:
	}
	return nil, errors.Join(errors.New("connection reset"), mine.Close(), theirs.Close())
}

func (h *host) StreamCh() <-chan net.Conn { return h.streams }

func (h *host) Shutdown() error {
	close(h.gone)
	return nil
}
