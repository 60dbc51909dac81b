package scheduler

import "container/heap"

// class is the set of all requests with the same demand, and the nodes that can take them.
type class struct {
	demand demand
	// eligible lists the nodes that could take the demand if nothing else ran there. suits
	// says the same for each node.
	eligible []int32
	suits    []bool
	// heap contains the nodes that fit now, best first. Some entries may be stale.
	heap candidates
	// seen is how many entries of planner.changed the heap takes into account.
	seen int
	// exhausted is true once no node fits. That is final, since capacity only shrinks during
	// a plan.
	exhausted bool
	reason    string
}

// candidate is a node's score at a certain version of the node.
type candidate struct {
	score   score
	node    int32
	version int
}

func newClass(p *planner, d demand) *class {
	c := &class{demand: d, suits: make([]bool, len(p.nodes))}
	for i := range p.nodes {
		if p.nodes[i].suits(d) {
			c.suits[i] = true
			c.eligible = append(c.eligible, int32(i))
		}
	}
	c.rebuild(p)
	return c
}

func (c *class) candidate(p *planner, i int32) candidate {
	n := &p.nodes[i]
	return candidate{score: n.score(c.demand), node: i, version: n.version}
}

func (c *class) rebuild(p *planner) {
	c.heap = c.heap[:0]
	for _, i := range c.eligible {
		if p.nodes[i].fits(c.demand) {
			c.heap = append(c.heap, c.candidate(p, i))
		}
	}
	heap.Init(&c.heap)
	c.seen = len(p.changed)
}

// candidates is a heap, with the best one first.
type candidates []candidate

func (h candidates) Len() int { return len(h) }

func (h candidates) Swap(i, j int) { h[i], h[j] = h[j], h[i] }

func (h *candidates) Push(x any) { *h = append(*h, x.(candidate)) }

func (h candidates) Less(i, j int) bool {
	if h[i].score != h[j].score {
		return h[i].score.less(h[j].score)
	}
	return h[i].node < h[j].node
}

// Pop returns nothing, because best has already read the candidate.
func (h *candidates) Pop() any {
	*h = (*h)[:len(*h)-1]
	return nil
}

// best returns the node where the demand leaves the least capacity unused.
func (c *class) best(p *planner) (int32, bool) {
	if c.exhausted {
		return 0, false
	}
	c.catchUp(p)
	for len(c.heap) > 0 {
		top := c.heap[0]
		if p.nodes[top.node].version == top.version {
			return top.node, true
		}
		heap.Pop(&c.heap)
	}
	c.exhausted = true
	return 0, false
}

// catchUp adds new entries for the nodes that have changed since the last call. The version
// shows that their older entries are stale.
func (c *class) catchUp(p *planner) {
	if len(p.changed)-c.seen > len(c.eligible) {
		c.rebuild(p)
		return
	}
	// Stages are packed onto few nodes, so the same node often changes many times in a
	// row. Only its latest state matters.
	p.round++
	for _, i := range p.changed[c.seen:] {
		if !c.suits[i] || p.looked[i] == p.round {
			continue
		}
		p.looked[i] = p.round
		if p.nodes[i].fits(c.demand) {
			c.heap = append(c.heap, c.candidate(p, i))
			heap.Fix(&c.heap, len(c.heap)-1) // like Push, without an allocation
		}
	}
	c.seen = len(p.changed)
}
