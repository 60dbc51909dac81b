package state

import (
	"slices"

	"github.com/tunemesh/tunemesh/api"
)

// SetDrain stops or allows new placements on a node.
type SetDrain struct {
	NodeID string `json:"node_id"`
	Drain  bool   `json:"drain"`
	// Own is true if the node itself asks. It cannot end the drain of an admin.
	Own bool `json:"own,omitempty"`
}

func init() { register[SetDrain](protocol{version: 1, since: 1}) }

func (SetDrain) Kind() string { return "set_drain" }

func (c SetDrain) object() string { return "node/" + c.NodeID }

func (SetDrain) within(View) error { return nil }

func (c SetDrain) apply(m *mutation) (Result, error) {
	n, err := tableNodes.find(m, c.NodeID)
	if err != nil {
		return Result{}, err
	}
	byAdmin := n.Drain && !n.OwnDrain
	if c.Own && !c.Drain && byAdmin {
		return Result{}, conflict("an admin has drained node %q, so only an admin can put it back to work", c.NodeID)
	}
	own := c.Own && c.Drain && !byAdmin
	if n.Drain != c.Drain || n.OwnDrain != own {
		n.Drain, n.OwnDrain, n.Index = c.Drain, own, m.index
		tableNodes.put(m, &n)
	}
	return Result{}, nil
}

// ApproveNode allows a pending or rejected node to run attempts. With Reject it
// forbids it.
type ApproveNode struct {
	NodeID string `json:"node_id"`
	Reject bool   `json:"reject,omitempty"`
}

func init() { register[ApproveNode](protocol{version: 1, since: 1}) }

func (ApproveNode) Kind() string { return "approve_node" }

func (c ApproveNode) object() string { return "node/" + c.NodeID }

func (ApproveNode) within(View) error { return nil }

func (c ApproveNode) apply(m *mutation) (Result, error) {
	n, err := tableNodes.find(m, c.NodeID)
	if err != nil {
		return Result{}, err
	}
	want := ""
	if c.Reject {
		want = api.ApprovalRejected
	}
	if n.Approval != want {
		n.Approval, n.Index = want, m.index
		tableNodes.put(m, &n)
	}
	return Result{}, nil
}

// SetNodeWorkspaces limits a node to the jobs of some workspaces. Without any, it runs all jobs.
type SetNodeWorkspaces struct {
	NodeID     string   `json:"node_id"`
	Workspaces []string `json:"workspaces,omitempty"`
}

func init() { register[SetNodeWorkspaces](protocol{version: 1, since: 1}) }

func (SetNodeWorkspaces) Kind() string { return "set_node_workspaces" }

func (c SetNodeWorkspaces) object() string { return "node/" + c.NodeID }

func (SetNodeWorkspaces) within(View) error { return nil }

func (c SetNodeWorkspaces) apply(m *mutation) (Result, error) {
	n, err := tableNodes.find(m, c.NodeID)
	if err != nil {
		return Result{}, err
	}
	for _, w := range c.Workspaces {
		if _, err := m.view().Workspace(w); err != nil {
			return Result{}, invalid("workspaces", "names %q, which does not exist", w)
		}
	}
	if !slices.Equal(n.Workspaces, c.Workspaces) {
		n.Workspaces, n.Index = c.Workspaces, m.index
		tableNodes.put(m, &n)
	}
	return Result{}, nil
}
