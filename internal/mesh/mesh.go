package mesh

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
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
	// Label separates meshes that share a network.
	Label string
	// Join lists addresses (HOST:PORT) of other members. Peers, if set, returns more of them. The
	// member finds all others through them, and joins them again whenever they are not visible.
	Join  []string
	Peers func() []string
	// Meta is part of every membership message. Open fills in its NodeHash and Digest.
	Meta Meta
	// Document is the capability document, at most MaxDocument bytes. It is spread by push/pull.
	Document []byte

	// JoinJitter is the maximum random delay before the first join.
	JoinJitter time.Duration
	// RejoinInterval is how often members join peers that are not visible, because memberlist does
	// not recover from a partition by itself (memberlist#222). The default of 3 s lets the
	// membership recover within 10 s of a partition healing, although each address that does not
	// answer takes 2 s.
	RejoinInterval time.Duration
	// SyncInterval is how often the full state is exchanged with a random member, and so how long a
	// document may take to arrive. The default is 30 s, and more in a large mesh.
	SyncInterval time.Duration
	Logger       *slog.Logger
	// Connections limits the TCP connections that the member accepts. By default it has a pool of its own.
	Connections *connlimit.Pool

	// transport replaces UDP and TCP in tests.
	transport memberlist.Transport
}

// joinTimeout limits a connection to one peer.
const joinTimeout = 2 * time.Second

// MaxDocument is the maximum size of a member's document in bytes.
const MaxDocument = 64 << 10

// Member is a visible member of the mesh.
type Member struct {
	Name string
	Addr string // gossip address, HOST:PORT
	Meta Meta
	// Document is the member's capability document, or nil until it has arrived.
	Document []byte
}

// Event reports that a member was added, changed or removed.
type Event struct {
	Name string
	Gone bool
}

// Mesh is a member of the gossip.
type Mesh struct {
	config Config
	list   *memberlist.Memberlist
	state  *inventory
	keys   *memberlist.Keyring // nil without encryption
	events chan Event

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
	if c.RejoinInterval == 0 {
		c.RejoinInterval = 3 * time.Second
	}
	if err := c.validate(); err != nil {
		return nil, err
	}
	hash, digest := sha256.Sum256([]byte(c.Name)), sha256.Sum256(c.Document)
	copy(c.Meta.NodeHash[:], hash[:])
	copy(c.Meta.Digest[:], digest[:])

	m := &Mesh{config: c, events: make(chan Event, 256)}
	m.state = newInventory(c.Name, c.Meta.Encode(), c.Document, m.events)
	mc := memberlist.DefaultLANConfig()
	mc.Name = c.Name
	mc.BindAddr, mc.BindPort = c.BindAddr, c.BindPort
	if c.AdvertiseAddr != "" {
		mc.AdvertiseAddr = c.AdvertiseAddr
	}
	mc.AdvertisePort = c.BindPort
	if len(c.Key) > 0 {
		ring, err := memberlist.NewKeyring(nil, c.Key)
		if err != nil {
			return nil, fmt.Errorf("mesh: %w", err)
		}
		m.keys = ring
	}
	mc.Keyring, mc.Label, mc.Transport = m.keys, c.Label, c.transport
	mc.Delegate, mc.Events = m.state, m.state
	// An address that does not answer must not delay the others for the default 10 s.
	mc.TCPTimeout = joinTimeout
	// Names are ids derived from keys, so a member with a dead member's name is the same member at
	// a new address. By default, others would ignore it for 30 s.
	mc.DeadNodeReclaimTime = time.Second
	// Compressing small packets costs more than it saves: with 200 members, 0.23 instead of 0.06
	// CPU cores.
	mc.EnableCompression = false
	if c.SyncInterval > 0 {
		mc.PushPullInterval = c.SyncInterval
	}
	mc.Logger = bridge(c.Logger, &m.closing)
	var err error
	m.goroutines = trackGoroutines(func() { m.list, err = create(mc, c.Connections) })
	if err != nil {
		return nil, fmt.Errorf("mesh: listen for gossip on %s: %w", net.JoinHostPort(c.BindAddr, strconv.Itoa(c.BindPort)), err)
	}
	life, cancel := context.WithCancel(context.Background())
	m.cancel = cancel
	m.loop.Go(func() { m.keepJoined(life) })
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
	if len(c.Document) > MaxDocument {
		return fmt.Errorf("mesh: document is %d bytes long, at most %d are allowed", len(c.Document), MaxDocument)
	}
	advertised := c.AdvertiseAddr
	if advertised == "" {
		advertised = c.BindAddr
	}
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

// keepJoined joins the known peers, and joins them again whenever they are not visible.
func (m *Mesh) keepJoined(ctx context.Context) {
	wait := time.Duration(0)
	if m.config.JoinJitter > 0 {
		wait = rand.N(m.config.JoinJitter)
	}
	timer := time.NewTimer(wait)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		var joining sync.WaitGroup
		for _, peer := range append(m.missing(), m.syncPartner()...) {
			joining.Go(func() { // in parallel, because an address that does not answer takes 2 s
				if _, err := m.list.Join([]string{peer}); err != nil {
					m.config.Logger.Debug("cannot join a peer", "peer", peer, "err", err)
				}
			})
		}
		joining.Wait()
		// Add some jitter, so that not all members join at once when a partition heals.
		timer.Reset(m.config.RejoinInterval + rand.N(m.config.RejoinInterval/4+1))
	}
}

// These limit how many peers are joined in one round. Each peer that answers tells about all
// members on its side.
const (
	joinKnown = 5
	joinLost  = 3
)

// missing returns addresses to join: a random few of the known peers and of the lost members that
// are not visible.
func (m *Mesh) missing() []string {
	var visible []string
	for _, n := range m.state.members() {
		visible = append(visible, n.address)
	}
	known := slices.Clone(m.config.Join)
	if m.config.Peers != nil {
		known = append(known, m.config.Peers()...)
	}
	pick := func(from []string, limit int) (out []string) {
		for _, i := range rand.Perm(len(from)) {
			if len(out) < limit && !slices.Contains(visible, from[i]) {
				out, visible = append(out, from[i]), append(visible, from[i])
			}
		}
		return out
	}
	return append(pick(known, joinKnown), pick(m.state.lostAddresses(), joinLost)...)
}

// After a join, members also exchange their full states, because gossip reaches each member only
// with some probability. In 4 of 800 runs in which seven members met at once, a member was missing
// until memberlist's own exchange up to 43 s later.
const (
	// syncAfterJoin is how long after a join this continues.
	syncAfterJoin = 15 * time.Second
	// maxSyncing is roughly how many members do this per round, however large the mesh is.
	maxSyncing = 32
)

// syncPartner returns the address of a random member to exchange the full state with, or none if no
// member was added recently.
func (m *Mesh) syncPartner() []string {
	if time.Since(m.state.lastJoinTime()) > syncAfterJoin {
		return nil
	}
	members := m.state.members()
	delete(members, m.config.Name)
	if len(members) > maxSyncing && rand.N(len(members)) >= maxSyncing {
		return nil
	}
	for _, other := range members { // the first one in random order
		return []string{other.address}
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
		meta, err := DecodeMeta(n.meta)
		if err != nil {
			m.config.Logger.Debug("cannot decode a member's meta", "node", name, "err", err)
		}
		out = append(out, Member{Name: name, Addr: n.address, Meta: meta, Document: m.state.document(name, meta.Digest)})
	}
	slices.SortFunc(out, func(a, b Member) int { return strings.Compare(a.Name, b.Name) })
	return out
}

// Events reports changes of the membership. It is a hint: if the reader is slow, new events are
// dropped.
func (m *Mesh) Events() <-chan Event { return m.events }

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
				m.config.Logger.Debug("cannot tell the others that this member leaves", "err", leave)
			}
		}
		if shut := m.list.Shutdown(); shut != nil {
			err = fmt.Errorf("mesh: shut down: %w", shut)
		}
		m.goroutines.wait()
	})
	return err
}
