package connlimit

import (
	"container/list"
	"log/slog"
	"net/netip"
	"sync"
	"time"
)

// usualFiles stands for the limit of open files where the system has none.
const usualFiles = 65536

// Limits are numbers of connections.
type Limits struct{ Idle, IdlePerAddress, Busy int }

// OfProcess returns limits that leave this process enough file descriptors for its own work. A busy
// connection may need a second one, to the leader or to the object store.
func OfProcess() Limits {
	files := openFiles()
	idle := min(files/5, 8192) // each also takes memory
	return Limits{Idle: idle, IdlePerAddress: idle / 2, Busy: files / 3}
}

// Pool limits the connections of one or more listeners together.
type Pool struct {
	limits Limits
	log    *slog.Logger

	mu         sync.Mutex
	idle, busy groups
	moves      uint64
	warned     time.Time
}

// New returns a pool that logs at most once a minute that it closes connections.
func New(limits Limits, log *slog.Logger) *Pool {
	return &Pool{limits: limits, log: log, idle: groups{by: map[string]*list.List{}}, busy: groups{by: map[string]*list.List{}}}
}

// groups are lists of connections by address or by caller, each with the oldest first.
type groups struct {
	by    map[string]*list.List
	total int
}

// place is where a connection counts. The zero value means nowhere.
type place struct {
	in    *groups
	key   string
	at    *list.Element
	since uint64 // in moves of the pool
}

func (g *groups) oldest(key string) *conn { return g.by[key].Front().Value.(*conn) }

// greediest returns the oldest connection of the longest list, or of several equally long ones.
func (g *groups) greediest() (c *conn) {
	most := 0
	for key, l := range g.by {
		if n, first := l.Len(), g.oldest(key); n > most || n == most && first.since < c.since {
			most, c = n, first
		}
	}
	return c
}

// leave stops counting a connection. The caller has the lock.
func (c *conn) leave() {
	if g := c.in; g != nil {
		g.total--
		if g.by[c.key].Remove(c.at); g.by[c.key].Len() == 0 {
			delete(g.by, c.key)
		}
	}
	c.place = place{}
}

// move counts a connection in a group, and returns the one that must be closed for it, if any. The
// caller has the lock.
func (p *Pool) move(c *conn, to *groups, key string) (excess *conn) {
	c.leave()
	if to.by[key] == nil {
		to.by[key] = list.New()
	}
	to.total++
	p.moves++
	c.place = place{to, key, to.by[key].PushBack(c), p.moves}
	switch {
	case to == &p.idle && to.by[key].Len() > p.limits.IdlePerAddress:
		excess = to.oldest(key)
	case p.idle.total > p.limits.Idle, p.busy.total > p.limits.Busy:
		excess = to.greediest()
	default:
		return nil
	}
	if now := time.Now(); now.Sub(p.warned) > time.Minute {
		p.warned = now
		p.log.Warn("too many connections; closing the oldest of whoever has the most",
			"client", excess.key, "idle", p.idle.total, "busy", p.busy.total)
	}
	excess.leave()
	return excess
}

// update makes a change under the lock, and closes the connection that it returns.
func (p *Pool) update(change func() (excess *conn)) {
	p.mu.Lock()
	excess := change()
	p.mu.Unlock()
	if excess != nil {
		_ = excess.Conn.Close()
	}
}

// Site returns the network that counts as one caller: an IPv4 address, or the /64 from which an IPv6
// host can choose its addresses.
func Site(a netip.Addr) netip.Prefix {
	a = a.Unmap()
	bits := a.BitLen()
	if a.Is6() {
		bits = 64
	}
	site, _ := a.WithZone("").Prefix(bits) // an invalid address gives the zero Prefix
	return site
}
