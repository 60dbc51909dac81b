package mesh

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

// inventory implements memberlist's callbacks. It spreads the documents of all members with every
// push/pull. Its methods must not block.
type inventory struct {
	self string
	role Role

	mu        sync.Mutex
	onLost    func(name string) // may be nil
	documents map[string][]byte // by member
	// alive contains the visible members, including this one. It has copies, because memberlist
	// changes the nodes that its Members method returns.
	alive map[string]node
	// lost contains the addresses of members that disappeared, by name; at most maxLost.
	lost     map[string]string
	lastJoin time.Time
}

// node is the latest information about a member.
type node struct {
	address string // HOST:PORT
	reached bool   // it has responded to a ping at this address
	meta
}

// maxLost limits how many lost members are remembered.
const maxLost = 64

var (
	_ memberlist.Delegate      = (*inventory)(nil)
	_ memberlist.EventDelegate = (*inventory)(nil)
)

func newInventory(self string, role Role, document []byte) *inventory {
	i := &inventory{self: self, role: role, documents: map[string][]byte{}, alive: map[string]node{}, lost: map[string]string{}}
	i.setDocument(document)
	return i
}

// setDocument replaces this member's own document.
func (i *inventory) setDocument(document []byte) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.documents[i.self] = document
}

// document returns a member's document, or nil if it has not arrived.
func (i *inventory) document(name string) []byte {
	i.mu.Lock()
	defer i.mu.Unlock()
	return bytes.Clone(i.documents[name])
}

// NodeMeta implements memberlist.Delegate.
func (i *inventory) NodeMeta(int) []byte { return meta{i.role, digestOf(i.document(i.self))}.encode() }

// NotifyMsg implements memberlist.Delegate. We send no messages of our own.
func (i *inventory) NotifyMsg([]byte) {}

// GetBroadcasts implements memberlist.Delegate. We send no messages of our own.
func (i *inventory) GetBroadcasts(int, int) [][]byte { return nil }

// LocalState implements memberlist.Delegate. It returns all known documents, so that they also
// reach members that never talk to their owner.
func (i *inventory) LocalState(bool) []byte {
	i.mu.Lock()
	defer i.mu.Unlock()
	data, _ := json.Marshal(i.documents) // strings and bytes cannot fail
	return data
}

// MergeRemoteState implements memberlist.Delegate. It keeps only documents that match the digest in
// their owner's meta, or old ones would circulate forever. memberlist reports members before it
// delivers their documents.
func (i *inventory) MergeRemoteState(data []byte, _ bool) {
	var theirs map[string][]byte
	if json.Unmarshal(data, &theirs) != nil {
		return
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	for name, doc := range theirs {
		owner, alive := i.alive[name]
		if alive && name != i.self && i.documents[name] == nil && len(doc) <= MaxDocument && digestOf(doc) == owner.digest {
			i.documents[name] = doc
		}
	}
}

// NotifyJoin implements memberlist.EventDelegate.
func (i *inventory) NotifyJoin(n *memberlist.Node) {
	i.NotifyUpdate(n)
	i.mu.Lock()
	defer i.mu.Unlock()
	i.lastJoin = time.Now()
	delete(i.lost, n.Name)
}

// NotifyUpdate implements memberlist.EventDelegate.
func (i *inventory) NotifyUpdate(n *memberlist.Node) {
	i.mu.Lock()
	defer i.mu.Unlock()
	was := i.alive[n.Name]
	now := node{address: n.Address(), reached: was.reached && was.address == n.Address(), meta: decodeMeta(n.Meta)}
	if n.Name != i.self && now.digest != was.digest {
		delete(i.documents, n.Name)
	}
	i.alive[n.Name] = now
}

// NotifyLeave implements memberlist.EventDelegate. memberlist does not tell whether the member left
// or failed: it never sets n.State.
func (i *inventory) NotifyLeave(n *memberlist.Node) {
	i.mu.Lock()
	defer i.mu.Unlock()
	reached := i.alive[n.Name].reached
	delete(i.alive, n.Name)
	if n.Name == i.self {
		return
	}
	delete(i.documents, n.Name)
	if len(i.lost) < maxLost {
		i.lost[n.Name] = n.Address()
	}
	if reached && i.onLost != nil {
		i.onLost(n.Name)
	}
}

// lostAddresses returns the addresses of lost members.
func (i *inventory) lostAddresses() []string {
	i.mu.Lock()
	defer i.mu.Unlock()
	return slices.Collect(maps.Values(i.lost))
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
