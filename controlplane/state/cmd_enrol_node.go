package state

import (
	"bytes"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// EnrolNode adds a node, or replaces the credential of a known one. The proposer has
// checked that the caller owns the node's key.
type EnrolNode struct {
	NodeID    string `json:"node_id"`
	Name      string `json:"name"`
	PublicKey []byte `json:"public_key"`
	// Credential is the node's new token, with its NodeID set.
	Credential api.Token `json:"credential"`
	// TokenID is the join token. A known node needs none, and no use is counted.
	TokenID string    `json:"token_id,omitempty"`
	At      time.Time `json:"at"`
}

func init() { register[EnrolNode](protocol{version: 1, since: 1}) }

func (EnrolNode) Kind() string { return "enrol_node" }

func (c EnrolNode) object() string { return "node/" + c.NodeID }

func (EnrolNode) within(View) error { return nil }

// audit names the join token, because the caller has no other. A known node that only renews its
// credential gets no entry.
func (c EnrolNode) audit(e *api.AuditEvent) bool {
	e.TokenID, e.Name = c.TokenID, c.Name
	return c.TokenID != ""
}

func (c EnrolNode) apply(m *mutation) (Result, error) {
	if err := checkID("id", c.NodeID); err != nil {
		return Result{}, err
	}
	if c.Credential.NodeID != c.NodeID || c.Credential.Role != api.RoleNode || len(c.Credential.Hash) == 0 {
		return Result{}, invalid("credential", "belongs to another node")
	}
	have := tableNodes.get(m, c.NodeID)
	if have != nil && !bytes.Equal(have.PublicKey, c.PublicKey) {
		return Result{}, conflict("node %q is registered with another key: delete the agent's identity to join as a new node", c.NodeID)
	}
	if have == nil {
		if c.TokenID == "" {
			return Result{}, invalid("token", "is required, because this node is new: create one with `tunemesh token create --role node`")
		}
		t, err := usableToken(m, c.TokenID, c.NodeID, c.At)
		if err != nil {
			return Result{}, err
		}
		if t.Role != api.RoleNode {
			return Result{}, invalid("token", "has the role %s, want node", t.Role)
		}
		m.use(t, c.NodeID)
		n := api.Node{ID: c.NodeID, Name: c.Name, PublicKey: c.PublicKey, CreatedAt: c.At, Index: m.index}
		if m.cluster().Settings.RequireApproval {
			n.Approval = api.ApprovalPending
		}
		tableNodes.put(m, &n)
	}
	m.dropCredentials(c.NodeID)
	credential := c.Credential
	credential.Index = m.index
	tableTokens.put(m, &credential)
	return Result{Created: have == nil}, nil
}
