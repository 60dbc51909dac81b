package state

import "time"

// RemoveNode removes a node and its credential. The node can enroll again with a join token. If it
// has live attempts, this needs Force: they are lost, and their stages run on other nodes.
type RemoveNode struct {
	NodeID string    `json:"node_id"`
	Force  bool      `json:"force,omitempty"`
	At     time.Time `json:"at,omitzero"`
}

func init() { register[RemoveNode](protocol{version: 1, since: 1}) }

func (RemoveNode) Kind() string { return "remove_node" }

func (c RemoveNode) object() string { return "node/" + c.NodeID }

func (RemoveNode) within(View) error { return nil }

func (c RemoveNode) apply(m *mutation) (Result, error) {
	have := tableNodes.get(m, c.NodeID)
	if have == nil {
		return Result{}, notFound("there is no node %q", c.NodeID)
	}
	live := liveAttempts.all(m, c.NodeID)
	if len(live) > 0 && !c.Force {
		return Result{}, conflict("node %q still runs something (live attempts: %d): drain it and wait, or use --force if it is gone",
			c.NodeID, len(live))
	}
	lost := MarkLost{At: c.At}
	for _, a := range live {
		lost.Losses = append(lost.Losses, Loss{Fence: a.Fence, Reason: "its node was removed"})
	}
	if _, err := lost.apply(m); err != nil {
		return Result{}, err
	}
	tableNodes.remove(m, have)
	tableRevoked.put(m, &revokedRow{ID: c.NodeID, Index: m.index})
	m.dropCredentials(c.NodeID)
	return Result{}, nil
}
