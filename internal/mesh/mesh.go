package mesh

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/tunemesh/tunemesh/internal/connlimit"
)

// Config describes a member.
type Config struct {
	// Name identifies the member: its node or server id.
	Name string
	// BindAddr and BindPort are the listen address for UDP and TCP. Port 0 means any free port.
	BindAddr string
	BindPort int
	// AdvertiseAddr is the address for other members, by default BindAddr.
	AdvertiseAddr string
	// Key encrypts the gossip with AES-GCM. It has 16, 24 or 32 bytes; without it, the gossip is
	// not encrypted.
	Key []byte
	// Join lists addresses (HOST:PORT) of other members. Peers, if set, returns more of them. The
	// member finds all others through them, and joins them again whenever they are not visible.
	Join  []string
	Peers func() []string
	Role  Role
	// Document is the capability document, at most MaxDocument bytes. It is spread by push/pull.
	Document []byte

	// RejoinInterval is how often members join peers that are not visible, because memberlist does
	// not recover from a partition by itself (memberlist#222). The default of 3 s lets the
	// membership recover within 10 s of a partition healing, although each address that does not
	// respond takes 2 s.
	RejoinInterval time.Duration
	// SyncInterval is how often the full state is exchanged with a random member, and so how long a
	// document may take to arrive. The default is 30 s, and more in a large mesh.
	SyncInterval time.Duration
	Logger       *slog.Logger
	// Connections limits the TCP connections that the member accepts. By default it has a pool of its own.
	Connections *connlimit.Pool
	// Transport replaces UDP and TCP, for a simulated network.
	Transport memberlist.Transport
}

// joinTimeout limits a connection to one peer.
const joinTimeout = 2 * time.Second

// MaxDocument is the maximum size of a member's document in bytes.
const MaxDocument = 64 << 10

// Member is a visible member of the mesh.
type Member struct {
	Name string
	Addr string // gossip address, HOST:PORT
	Role Role
	// Document is the member's capability document, or nil until it has arrived.
	Document []byte
}

// Mesh is a member of the gossip.
type Mesh struct {
	config Config
	list   *memberlist.Memberlist
	state  *inventory
	keys   *memberlist.Keyring // nil without encryption
	// changed tells keepJoined that the document has changed.
	changed chan struct{}

	cancel context.CancelFunc
	loop   sync.WaitGroup
	once   sync.Once

	goroutines goroutines // those of memberlist
	closing    atomic.Bool
}

// Open starts a member and joins the others in the background.
func Open(c Config) (*Mesh, error) {
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.Connections == nil {
		c.Connections = connlimit.New(connlimit.OfProcess(), c.Logger)
	}
	c.RejoinInterval = cmp.Or(c.RejoinInterval, 3*time.Second)
	if err := c.validate(); err != nil {
		return nil, err
	}
	m := &Mesh{config: c, state: newInventory(c.Name, c.Role, c.Document), changed: make(chan struct{}, 1)}
	mc := memberlist.DefaultLANConfig()
	mc.Name = c.Name
	mc.BindAddr, mc.BindPort = c.BindAddr, c.BindPort
	mc.AdvertiseAddr, mc.AdvertisePort = c.AdvertiseAddr, c.BindPort
	if len(c.Key) > 0 {
		ring, err := memberlist.NewKeyring(nil, c.Key)
		if err != nil {
			return nil, fmt.Errorf("mesh: %w", err)
		}
		m.keys = ring
	}
	mc.Keyring, mc.Transport = m.keys, c.Transport
	mc.Delegate, mc.Events = m.state, m.state
	// An address that does not respond must not delay the others for the default 10 s.
	mc.TCPTimeout = joinTimeout
	// Names are ids derived from keys, so a member with a dead member's name is the same member at
	// a new address. By default, others would ignore it for 30 s.
	mc.DeadNodeReclaimTime = time.Second
	// Compressing small packets costs more than it saves: with 200 members, 0.23 instead of 0.06
	// CPU cores.
	mc.EnableCompression = false
	mc.PushPullInterval = cmp.Or(c.SyncInterval, mc.PushPullInterval)
	mc.Logger = bridge(c.Logger, &m.closing)
	var err error
	m.goroutines = trackGoroutines(func() { m.list, err = create(mc, c.Connections) })
	if err != nil {
		return nil, fmt.Errorf("mesh: listen for gossip on %s: %w", net.JoinHostPort(c.BindAddr, strconv.Itoa(c.BindPort)), err)
	}
	life, cancel := context.WithCancel(context.Background())
	m.cancel = cancel
	m.loop.Go(func() { m.keepJoined(life) })
	m.loop.Go(func() { m.keepReaching(life) })
	return m, nil
}

func (c Config) validate() error {
	if c.Name == "" {
		return errors.New("mesh: Name is required")
	}
	switch len(c.Key) {
	case 0, 16, 24, 32:
	default:
		return fmt.Errorf("mesh: key is %d bytes long, want 16, 24 or 32", len(c.Key))
	}
	if err := checkDocument(c.Document); err != nil {
		return err
	}
	advertised := cmp.Or(c.AdvertiseAddr, c.BindAddr)
	ip := net.ParseIP(advertised)
	if ip == nil || !ip.IsLoopback() {
		return nil
	}
	// If other machines learned a loopback address, they could not reach this member.
	for _, peer := range c.Join {
		host, _, err := net.SplitHostPort(peer)
		if err != nil {
			return fmt.Errorf("mesh: invalid peer %q: want HOST:PORT: %w", peer, err)
		}
		if p := net.ParseIP(host); p != nil && !p.IsLoopback() {
			return fmt.Errorf("mesh: %s cannot reach this member at the loopback address %s: bind or advertise another address", peer, advertised)
		}
	}
	return nil
}

func checkDocument(document []byte) error {
	if len(document) > MaxDocument {
		return fmt.Errorf("mesh: document is %d bytes long, at most %d are allowed", len(document), MaxDocument)
	}
	return nil
}

// SetDocument replaces the member's capability document. In the background, it is sent to the known
// peers at once; other members get it by push/pull.
func (m *Mesh) SetDocument(document []byte) error {
	if err := checkDocument(document); err != nil {
		return err
	}
	m.state.setDocument(document)
	select {
	case m.changed <- struct{}{}:
	default:
	}
	return nil
}

// SetKeys replaces the encryption keys. The member encrypts with the first one and accepts all of
// them. To replace the key of a mesh, give all members first the old and the new key, then the new
// and the old key, then only the new key. A member that misses a step is cut off until it has the
// keys of the others.
func (m *Mesh) SetKeys(keys [][]byte) error {
	if m.keys == nil || len(keys) == 0 {
		return errors.New("mesh: encryption cannot be turned on or off while the mesh runs")
	}
	for _, key := range keys {
		if err := m.keys.AddKey(key); err != nil {
			return fmt.Errorf("mesh: add a key: %w", err)
		}
	}
	if err := m.keys.UseKey(keys[0]); err != nil {
		return fmt.Errorf("mesh: use a key: %w", err)
	}
	for _, key := range m.keys.GetKeys() {
		if !slices.ContainsFunc(keys, func(k []byte) bool { return bytes.Equal(k, key) }) {
			if err := m.keys.RemoveKey(key); err != nil {
				return fmt.Errorf("mesh: remove a key: %w", err)
			}
		}
	}
	return nil
}

// Addr returns the gossip address of this member, HOST:PORT.
func (m *Mesh) Addr() string { return m.list.LocalNode().Address() }

// Members returns the visible members by name, including this one.
func (m *Mesh) Members() []Member {
	var out []Member
	for name, n := range m.state.members() {
		out = append(out, Member{Name: name, Addr: n.address, Role: n.role, Document: m.state.document(name)})
	}
	slices.SortFunc(out, func(a, b Member) int { return strings.Compare(a.Name, b.Name) })
	return out
}

// Close leaves the mesh and stops the member. It returns when all of its goroutines have ended.
func (m *Mesh) Close() error {
	var err error
	m.once.Do(func() {
		m.closing.Store(true)
		m.cancel()
		m.loop.Wait()
		if m.list.NumMembers() > 1 {
			// If this message is lost, the others notice the missing member themselves.
			if leave := m.list.Leave(time.Second); leave != nil {
				m.config.Logger.Debug("cannot tell the others that this member leaves", "error", leave)
			}
		}
		if shut := m.list.Shutdown(); shut != nil {
			err = fmt.Errorf("mesh: shut down: %w", shut)
		}
		m.goroutines.wait()
	})
	return err
}
