package mesh

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"maps"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

// inventory implements memberlist's callbacks. It spreads the documents of all members with every
// push/pull. Its methods must not block.
type inventory struct {
	self   string
	meta   []byte
	events chan<- Event

	mu        sync.Mutex
	documents map[string][]byte // by member
	// alive contains the visible members, including this one. It has copies, because memberlist
	// changes the nodes that its Members method returns.
	alive map[string]node
	// lost contains the addresses of members that disappeared without leaving, by name; at most
	// maxLost.
	lost     map[string]string
	lastJoin time.Time
}

// node is the latest information about a member.
type node struct {
	address string // HOST:PORT
	meta    []byte
}

func nodeOf(n *memberlist.Node) node { return node{n.Address(), bytes.Clone(n.Meta)} }

// maxLost limits how many lost members are remembered.
const maxLost = 64

var (
	_ memberlist.Delegate      = (*inventory)(nil)
	_ memberlist.EventDelegate = (*inventory)(nil)
)

func newInventory(self string, meta, document []byte, events chan<- Event) *inventory {
	i := &inventory{self: self, meta: meta, events: events, documents: map[string][]byte{}, alive: map[string]node{}, lost: map[string]string{}}
	if len(document) > 0 {
		i.documents[self] = document
	}
	return i
}

// document returns a member's document if it matches the digest in the member's meta.
func (i *inventory) document(name string, digest [12]byte) []byte {
	i.mu.Lock()
	defer i.mu.Unlock()
	doc := i.documents[name]
	sum := sha256.Sum256(doc)
	if doc == nil || !bytes.Equal(sum[:len(digest)], digest[:]) {
		return nil
	}
	return bytes.Clone(doc)
}

// NodeMeta implements memberlist.Delegate.
func (i *inventory) NodeMeta(limit int) []byte { return i.meta[:min(limit, len(i.meta))] }

// NotifyMsg implements memberlist.Delegate. We send no messages of our own.
func (i *inventory) NotifyMsg([]byte) {}

// GetBroadcasts implements memberlist.Delegate. We send no messages of our own.
func (i *inventory) GetBroadcasts(int, int) [][]byte { return nil }

// LocalState implements memberlist.Delegate. It returns all known documents, so that they also
// reach members that never talk to their owner.
func (i *inventory) LocalState(bool) []byte {
	i.mu.Lock()
	defer i.mu.Unlock()
	data, err := json.Marshal(i.documents)
	if err != nil {
		return nil
	}
	return data
}

// MergeRemoteState implements memberlist.Delegate. A received document simply replaces the old one;
// readers compare it with the digest in the owner's meta. Documents of unknown members are dropped,
// or they would circulate forever after their owner has left. memberlist reports members before it
// delivers their documents.
func (i *inventory) MergeRemoteState(data []byte, _ bool) {
	var theirs map[string][]byte
	if json.Unmarshal(data, &theirs) != nil {
		return
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	for name, doc := range theirs {
		if name != i.self && i.isAliveLocked(name) && len(doc) > 0 && len(doc) <= MaxDocument {
			i.documents[name] = doc
		}
	}
}

// NotifyJoin implements memberlist.EventDelegate.
func (i *inventory) NotifyJoin(n *memberlist.Node) {
	i.mu.Lock()
	i.alive[n.Name], i.lastJoin = nodeOf(n), time.Now()
	delete(i.lost, n.Name)
	i.mu.Unlock()
	i.emit(Event{Name: n.Name})
}

// NotifyUpdate implements memberlist.EventDelegate.
func (i *inventory) NotifyUpdate(n *memberlist.Node) {
	i.mu.Lock()
	i.alive[n.Name] = nodeOf(n)
	i.mu.Unlock()
	i.emit(Event{Name: n.Name})
}

// NotifyLeave implements memberlist.EventDelegate.
func (i *inventory) NotifyLeave(n *memberlist.Node) {
	i.mu.Lock()
	delete(i.alive, n.Name)
	if n.Name != i.self {
		delete(i.documents, n.Name)
	}
	if n.State != memberlist.StateLeft && n.Name != i.self && len(i.lost) < maxLost {
		i.lost[n.Name] = n.Address()
	}
	i.mu.Unlock()
	i.emit(Event{Name: n.Name, Gone: true})
}

// lostAddresses returns the addresses of lost members.
func (i *inventory) lostAddresses() []string {
	i.mu.Lock()
	defer i.mu.Unlock()
	out := make([]string, 0, len(i.lost))
	for _, address := range i.lost {
		out = append(out, address)
	}
	return out
}

func (i *inventory) isAliveLocked(name string) bool {
	_, ok := i.alive[name]
	return ok
}

// members returns a copy of alive.
func (i *inventory) members() map[string]node {
	i.mu.Lock()
	defer i.mu.Unlock()
	return maps.Clone(i.alive)
}

// lastJoinTime returns when a member was last added.
func (i *inventory) lastJoinTime() time.Time {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.lastJoin
}

func (i *inventory) emit(e Event) {
	select {
	case i.events <- e:
	default:
	}
}
