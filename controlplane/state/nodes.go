package state

import "github.com/tunemesh/tunemesh/api"

// Nodes returns the nodes by id.
func (v View) Nodes() []api.Node { return tableNodes.list(v) }

// Node returns a node.
func (v View) Node(id string) (api.Node, error) { return tableNodes.find(v, id) }

// EachNode calls f for each node, by id, with the index at which its desired set last
// changed (0 if never). f must not change the node.
func (v View) EachNode(f func(n *api.Node, desired uint64)) {
	txn := v.begin()
	desired := tableDesired.all(txn) // by node too, which saves a search for each node
	for n := range tableNodes.each(txn) {
		for len(desired) > 0 && desired[0].NodeID < n.ID {
			desired = desired[1:]
		}
		index := uint64(0)
		if len(desired) > 0 && desired[0].NodeID == n.ID {
			index = desired[0].Index
		}
		f(n, index)
	}
}
