package simulation

import (
	"bytes"
	"context"
	"net"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	gossip "github.com/tunemesh/tunemesh/internal/mesh"
)

const gossipPort = 7702

func (h *host) gossipAddress() string { return net.JoinHostPort(h.ip, strconv.Itoa(gossipPort)) }

// joinGossip makes a process a member of the real gossip, on the simulated network.
func (m *mesh) joinGossip(p *process, name string, role gossip.Role) (*gossip.Mesh, error) {
	s := &gossipSocket{process: p, listener: p.listen(strconv.Itoa(gossipPort)),
		packets: make(chan *memberlist.Packet, 256), streams: make(chan net.Conn), closed: make(chan struct{})}
	s.accepting.Go(s.accept)
	m.net.mu.Lock()
	if !p.dead {
		p.host.gossip = s
	}
	m.net.mu.Unlock()
	var servers []string
	for _, server := range m.servers {
		servers = append(servers, server.host.gossipAddress())
	}
	return gossip.Open(gossip.Config{Name: name, Role: role, BindAddr: p.host.ip, BindPort: gossipPort, Join: servers, Transport: s})
}

// blockGossip drops all gossip from and to a host, as a firewall would. Its other traffic passes.
func (h *host) blockGossip() (undo func()) {
	set := func(blocked bool) {
		h.net.mu.Lock()
		defer h.net.mu.Unlock()
		h.noGossip = blocked
	}
	set(true)
	return func() { set(false) }
}

// gossipSocket is the gossip port of a process, a memberlist.Transport. Unlike a segment, a packet
// that is lost or meets a cut link never arrives.
type gossipSocket struct {
	process   *process
	listener  *listener
	packets   chan *memberlist.Packet
	streams   chan net.Conn
	closed    chan struct{}
	accepting sync.WaitGroup
}

func (s *gossipSocket) accept() {
	for {
		c, err := s.listener.Accept()
		if err != nil {
			return
		}
		select {
		case s.streams <- c:
		case <-s.closed:
			_ = c.Close()
		}
	}
}

// targetLocked returns the host with an address, or nil if gossip cannot get there.
func (s *gossipSocket) targetLocked(address string) *host {
	ip, _, _ := net.SplitHostPort(address)
	from := s.process.host
	if to := from.net.hosts[ip]; to != nil && !s.process.dead && !from.noGossip && !to.noGossip {
		return to
	}
	return nil
}

func (s *gossipSocket) WriteTo(b []byte, address string) (time.Time, error) {
	from, n := s.process.host, s.process.host.net
	n.mu.Lock()
	defer n.mu.Unlock()
	to := s.targetLocked(address)
	if to == nil || to.gossip == nil || to.gossip.process.dead {
		return time.Now(), nil
	}
	if l := n.linkLocked(from.name, to.name); l.cuts == 0 && l.rand.Float64() >= l.loss {
		packets, data := to.gossip.packets, bytes.Clone(b)
		time.AfterFunc(l.latency+time.Duration(l.rand.Int64N(int64(l.jitter)+1)), func() {
			select {
			case packets <- &memberlist.Packet{Buf: data, From: addr(from.gossipAddress()), Timestamp: time.Now()}:
			default: // its buffer is full
			}
		})
	}
	return time.Now(), nil
}

func (s *gossipSocket) DialTimeout(address string, timeout time.Duration) (net.Conn, error) {
	n := s.process.host.net
	n.mu.Lock()
	to := s.targetLocked(address)
	n.mu.Unlock()
	if to == nil {
		time.Sleep(timeout)
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: os.ErrDeadlineExceeded}
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return s.process.dial(ctx, "tcp", address)
}

func (s *gossipSocket) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return net.ParseIP(s.process.host.ip).To4(), gossipPort, nil
}

func (s *gossipSocket) PacketCh() <-chan *memberlist.Packet { return s.packets }

func (s *gossipSocket) StreamCh() <-chan net.Conn { return s.streams }

func (s *gossipSocket) Shutdown() error {
	close(s.closed)
	defer s.accepting.Wait()
	return s.listener.Close()
}
