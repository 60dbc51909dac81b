package scheduler

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/internal/human"
)

// size formats memory or disk space. Requirements are mostly round numbers, which need no decimal.
func size(bytes int64) string { return strings.Replace(human.Memory(bytes), ".0 ", " ", 1) }

// gpuMemoryAs formats the memory that each GPU needs, or returns "" if any will do.
func (d demand) gpuMemoryAs(format string) string {
	if d.gpuMemory == 0 {
		return ""
	}
	text := fmt.Sprintf(format, size(d.gpuMemory))
	if d.gpus > 1 {
		text += " each"
	}
	return text
}

// listGPUs describes a node's GPUs, such as "2 x RTX 4090 with 24 GiB".
func listGPUs(gpus []api.GPU) string {
	if len(gpus) == 0 {
		return "CPU only"
	}
	var models []string
	count := map[string]int{}
	for _, g := range gpus {
		model := g.Name + " with " + size(gpuMemory(g))
		if count[model]++; count[model] == 1 {
			models = append(models, model)
		}
	}
	for i, model := range models {
		if n := count[model]; n > 1 {
			models[i] = fmt.Sprintf("%d x %s", n, model)
		}
	}
	return human.List(models, 3)
}

// waitReason returns why the class waits.
func (c *class) waitReason(p *planner) string {
	if c.reason == "" {
		c.reason = explain(p, c.demand)
	}
	return c.reason
}

// explain finds the first rule that no node passes. Only nodes that passed the rules before
// it count.
func explain(p *planner, d demand) string {
	if len(p.nodes) == 0 {
		return api.NoNode
	}
	left := make([]*node, len(p.nodes))
	for i := range p.nodes {
		left[i] = &p.nodes[i]
	}
	for i, c := range slices.Concat(staticRules, capacityRules) {
		passed := slices.DeleteFunc(slices.Clone(left), func(n *node) bool { return !c.pass(n, d) })
		if len(passed) > 0 {
			left = passed
			continue
		}
		reason := c.missing(d) + c.describe(left, d)
		if i > 2 { // the first rules are about absent nodes themselves
			reason += absentNode(p, d)
		}
		if c.hint != "" {
			reason += ": " + c.hint
		}
		return reason
	}
	return "waiting for its turn"
}

// describe says how the nodes fail the rule.
func (c rule) describe(nodes []*node, d demand) string {
	if c.secret {
		return ""
	}
	if c.nearest == nil {
		names := make([]string, len(nodes))
		for i, n := range nodes {
			names[i] = n.displayName()
		}
		return "; " + c.state + ": " + human.List(names, 3)
	}
	near := nodes[0]
	for _, n := range nodes[1:] {
		if c.close != nil && c.close(n, d) > c.close(near, d) {
			near = n
		}
	}
	return "; closest: " + near.displayName() + " (" + c.nearest(near, d) + ")"
}

// absentNode names a disconnected or draining node that could take the stage.
func absentNode(p *planner, d demand) string {
	for i := range p.nodes {
		n := p.nodes[i]
		if n.Alive && !n.Drain {
			continue
		}
		state := "draining"
		if !n.Alive {
			state = "disconnected"
		}
		available := *n.Node
		available.Alive, available.Drain = true, false
		n.Node = &available
		if n.suits(d) && n.fits(d) {
			return fmt.Sprintf("; %s would fit but is %s", n.displayName(), state)
		}
	}
	return ""
}

func (n *node) displayName() string {
	if n.Name != "" {
		return n.Name
	}
	return n.ID
}
