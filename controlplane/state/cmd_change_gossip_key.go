package state

import "bytes"

// ChangeGossipKey does one step of a rotation: it adds a key that all members accept,
// makes it the primary one, or removes the previous key. Repeating a step changes
// nothing; a step out of order is a conflict.
type ChangeGossipKey struct {
	Step KeyStep `json:"step"`
	Key  []byte  `json:"key"`
}

// KeyStep is a step of the rotation of the gossip key.
type KeyStep string

// The steps, in order. Every member must have received the result of a step before the
// next one starts, or it cannot decrypt gossip until it has.
const (
	AddKey    KeyStep = "add"
	UseKey    KeyStep = "use"
	RemoveKey KeyStep = "remove"
)

// gossipKeySize is the key size of AES-256 in bytes.
const gossipKeySize = 32

func init() { register[ChangeGossipKey](protocol{version: 1, since: 1}) }

func (ChangeGossipKey) Kind() string { return "change_gossip_key" }

func (ChangeGossipKey) object() string { return "cluster/gossip-key" }

func (ChangeGossipKey) within(View) error { return nil }

func (c ChangeGossipKey) apply(m *mutation) (Result, error) {
	if len(c.Key) != gossipKeySize {
		return Result{}, invalid("key", "is %d bytes long, want %d", len(c.Key), gossipKeySize)
	}
	row, now := m.cluster(), m.view().GossipKeys()
	if len(now.Primary) == 0 {
		return Result{}, conflict("the cluster has no keyring yet")
	}
	next := now
	switch c.Step {
	case AddKey:
		if bytes.Equal(now.Coming, c.Key) || bytes.Equal(now.Primary, c.Key) {
			return Result{}, nil
		}
		if len(now.Coming) > 0 || len(now.Going) > 0 {
			return Result{}, conflict("a rotation of the gossip key is already in progress")
		}
		next.Coming = c.Key
	case UseKey:
		if bytes.Equal(now.Primary, c.Key) {
			return Result{}, nil
		}
		if !bytes.Equal(now.Coming, c.Key) {
			return Result{}, conflict("the key must be added before it is used")
		}
		next = GossipKeys{Primary: c.Key, Going: now.Primary}
	case RemoveKey:
		if bytes.Equal(now.Primary, c.Key) || bytes.Equal(now.Coming, c.Key) {
			return Result{}, conflict("the key to remove is in use")
		}
		if !bytes.Equal(now.Going, c.Key) {
			return Result{}, nil
		}
		next.Going = nil
	default:
		return Result{}, invalid("step", "is %q, want add, use or remove", c.Step)
	}
	row.Gossip = &next
	tableCluster.put(m, &row)
	return Result{}, nil
}
