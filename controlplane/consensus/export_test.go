package consensus

// LeadershipChanges returns what WhileLeading reads.
func (n *Node) LeadershipChanges() <-chan bool { return n.changes }
