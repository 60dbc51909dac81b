// Package scheduler decides which ready stage runs on which node. It is a pure function of
// nodes, requests and the time: it does no I/O, reads no clock, keeps nothing between plans,
// and does not depend on Raft or agents. The order of its inputs does not matter.
//
// # What a stage reserves
//
// A stage reserves what it requires, and one core if it does not specify cores.
//
// A training run or evaluation on CPU is different. It reserves the node's only training slot. If
// it does not specify cores, it reserves none and uses all that the node has. A second one
// on the same node would only slow both down, but light stages of other jobs can run next to
// it. On GPUs, training runs and evaluations need no slot, because the GPUs are the limit.
//
// A stage that requires GPU memory gets a GPU. Disk space is compared with what the node has
// free, but not reserved, since it changes all the time.
//
// # Policy
//
// Higher priorities come first, then older jobs, then job ID and stage name. Each stage gets
// the node where it leaves the least capacity unused (best fit). This keeps GPUs for stages
// that need them, and prefers small GPUs to large ones and partly used nodes to empty ones.
// Only a training run that does not specify cores gets the node with the most free cores.
//
// A stage that fits nowhere does not block those after it. So no capacity stays idle that a
// waiting stage could use, but a large stage can wait for a long time behind small ones.
//
// # Rules
//
// rules.go has everything that a node must offer a stage, and the texts that explain why a stage waits.
// The state machine checks some of the rules again: see Verify.
//
// # Cost
//
// Requests with equal demands form a class. Each class has a heap of the nodes that fit, best
// first. A placement makes the entries of one node stale in all heaps. A class updates its heap
// when its next request is planned, at most once per node.
//
// With n nodes, r requests, p placements and c classes, a plan takes O(c*n + r*log r + p*log n)
// if there are few classes. A class that no longer fits anywhere costs nothing more. A queue of
// 100,000 stages with 8 different demands takes 0.1 to 0.4 s on up to 10,000 nodes. With 1,000
// different demands on 10,000 nodes it takes 6 to 9 s.
package scheduler
