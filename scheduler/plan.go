package scheduler

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// planner holds the state of one plan.
type planner struct {
	nodes   []node
	classes map[demand]*class
	// changed lists the nodes that got placements, in order.
	changed []int32
	// looked[i] == round means that the current catchUp has already checked node i.
	looked []int
	round  int
}

// Plan decides which requests to place now, and returns a reason for each that must wait.
func Plan(v View, now time.Time) Decision {
	p := &planner{classes: map[demand]*class{}, nodes: nodesOf(v.Nodes), looked: make([]int, len(v.Nodes))}
	requests := slices.Clone(v.Requests)
	slices.SortFunc(requests, func(a, b Request) int {
		return cmp.Or(cmp.Compare(b.Priority, a.Priority), a.Since.Compare(b.Since),
			strings.Compare(a.JobID, b.JobID), strings.Compare(a.Stage, b.Stage))
	})
	var plan Decision
	limits := newLimits(v.Limits)
	var waiting []*class // same index as plan.Waits; nil if the reason is set already
	for _, r := range requests {
		if r.NotBefore.After(now) {
			plan.Waits = append(plan.Waits, Wait{r.JobID, r.Stage, "waiting to retry at " + r.NotBefore.UTC().Format(time.RFC3339)})
			waiting = append(waiting, nil)
			if plan.NextAt.IsZero() || r.NotBefore.Before(plan.NextAt) {
				plan.NextAt = r.NotBefore
			}
			continue
		}
		if why := limits.reason(r); why != "" {
			plan.Waits = append(plan.Waits, Wait{r.JobID, r.Stage, why})
			waiting = append(waiting, nil)
			continue
		}
		c := p.class(demandOf(r))
		i, ok := c.best(p)
		if !ok {
			plan.Waits = append(plan.Waits, Wait{JobID: r.JobID, Stage: r.Stage})
			waiting = append(waiting, c)
			continue
		}
		limits.start(r)
		n := &p.nodes[i]
		plan.Placements = append(plan.Placements, Placement{
			JobID: r.JobID, Stage: r.Stage, NodeID: n.ID, Devices: n.place(c.demand), Slot: c.demand.slot,
		})
		p.changed = append(p.changed, i)
	}
	for i, c := range waiting {
		if c != nil {
			plan.Waits[i].Reason = c.waitReason(p)
		}
	}
	return plan
}

// nodesOf sorts the nodes by ID, so that their order in the view does not matter.
func nodesOf(given []Node) []node {
	order := make([]*Node, len(given))
	for i := range given {
		order[i] = &given[i]
	}
	slices.SortFunc(order, func(a, b *Node) int { return strings.Compare(a.ID, b.ID) })
	nodes := make([]node, len(order))
	for i := range order {
		nodes[i] = newNode(order[i])
	}
	return nodes
}

func (p *planner) class(d demand) *class {
	c := p.classes[d]
	if c == nil {
		c = newClass(p, d)
		p.classes[d] = c
	}
	return c
}
