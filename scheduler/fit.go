package scheduler

import (
	"fmt"
	"slices"

	"github.com/tunemesh/tunemesh/api"
)

// Suits reports whether a node could run a stage if nothing else ran on it. If it could not,
// has says what the node offers where the stage requires more, or that it is draining.
func Suits(given Node, r Request) (ok bool, has string) {
	n, d := newNode(&given), demandOf(r)
	if broken := n.breaks(staticRules, d); broken != nil {
		return false, broken.offer(&n, d)
	}
	return true, ""
}

// Verify returns an error if a placement no longer fits its node. The state machine calls it, because
// the state may have changed since the plan was made.
//
// Servers of different releases apply the same log, and each replays old entries when it starts. If one
// of them judged a placement differently, their states would diverge. So Verify checks only the
// replicated rules, which read nothing but the replicated state and never change. They keep a node from
// being overbooked, and from getting work that it must not or cannot run. All other rules are policy:
// they may change with any release, and use what only the leader knows, such as leases and free disk
// space. Another replicated rule needs a new field in the placement, which old entries lack.
func Verify(given Node, r Request, p Placement) error {
	// The demand is what the plan has reserved, because demandOf is policy too.
	n, d := newNode(&given), demand{workspace: r.Workspace, engine: r.Requires.Engine,
		cores: p.Devices.CPUCores, memory: p.Devices.MemoryBytes, slot: p.Slot}
	if broken := n.breaks(replicatedRules, d); broken != nil {
		return fmt.Errorf("the stage does not fit node %s (%s: %s)", given.ID, broken.replicated, broken.offer(&n, d))
	}
	for i, gpu := range p.Devices.GPUs {
		if !given.hasRoomOn(gpu, p.Devices) || slices.Contains(p.Devices.GPUs[:i], gpu) {
			return fmt.Errorf("GPU %d of node %s is not free", gpu, given.ID)
		}
	}
	return nil
}

var replicatedRules = slices.DeleteFunc(slices.Concat(staticRules, capacityRules), func(r rule) bool { return r.replicated == "" })

// hasRoomOn reports whether a GPU that a plan has chosen is still free, or has enough memory left to share.
// It is part of Verify, and must not change either.
func (n *Node) hasRoomOn(gpu int, d api.Devices) bool {
	at := slices.IndexFunc(n.Capability.GPUs, func(g api.GPU) bool { return g.Index == gpu })
	if at < 0 || slices.Contains(n.Used.GPUs, gpu) {
		return false
	}
	shared := int64(0)
	if i := n.Used.partOf(gpu); i >= 0 {
		shared = n.Used.Shared[i].MemoryBytes
	}
	if !d.SharedGPU {
		return shared == 0
	}
	return d.GPUMemoryBytes > 0 && shared+d.GPUMemoryBytes <= n.Capability.GPUs[at].MemoryBytes
}

// breaks returns the first of the given rules that the node fails, or nil. It decides whether a stage
// fits a node: for plans, for the state machine, and for the estimate before a job is submitted.
func (n *node) breaks(rules []rule, d demand) *rule {
	for i := range rules {
		if !rules[i].pass(n, d) {
			return &rules[i]
		}
	}
	return nil
}

// offer says what a node that breaks the rule has instead.
func (c rule) offer(n *node, d demand) string {
	if c.nearest == nil {
		return c.state
	}
	return c.nearest(n, d)
}
