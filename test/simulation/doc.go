// Package simulation runs a whole mesh in one process on simulated time, in a testing/synctest
// bubble. The three servers with Raft, state, dispatcher and REST handlers are real, and so are
// the node agents and the gossip. The network, the servers' disks, the agents' machines and the object
// store are simulated. A seed decides what breaks and when. Then everything is healed, all jobs must end,
// and every guarantee of docs/reliability.md must hold.
//
//	make suite NAME=simulation SEEDS=1000
package simulation
