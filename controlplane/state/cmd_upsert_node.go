package state

import (
	"bytes"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// UpsertNode registers a node or updates it. CreatedAt and Drain of a known node
// stay; another public key is a conflict.
type UpsertNode struct {
	Node api.Node  `json:"node"`
	At   time.Time `json:"at"`
}

func init() { register[UpsertNode](protocol{version: 1, since: 1}) }

func (UpsertNode) Kind() string { return "upsert_node" }

func (UpsertNode) object() string { return "" }

func (UpsertNode) within(View) error { return nil }

func (c UpsertNode) apply(m *mutation) (Result, error) {
	if err := checkID("id", c.Node.ID); err != nil {
		return Result{}, err
	}
	n := c.Node
	// These fields belong to the leader's memory, not to the replicated state.
	n.Status, n.LastSeen, n.Running = "", nil, 0
	n.CreatedAt, n.Index = c.At, m.index
	have := tableNodes.get(m, n.ID)
	if have != nil {
		if !bytes.Equal(have.PublicKey, n.PublicKey) {
			return Result{}, conflict("node %q is registered with another key: delete the agent's identity to join as a new node", n.ID)
		}
		n.CreatedAt, n.Approval, n.Workspaces = have.CreatedAt, have.Approval, have.Workspaces
		n.Drain, n.OwnDrain = have.Drain, have.OwnDrain
		same := n
		same.Index = have.Index
		if sameJSON(same, *have) {
			return Result{}, nil
		}
	}
	tableNodes.put(m, &n)
	return Result{Created: have == nil}, nil
}
