// Package state is the replicated state machine of the mesh. It keeps jobs, stages,
// attempts, datasets, models, nodes, tokens, dead letters and servers as rows of an
// in-memory database with watches (go-memdb).
//
// It is pure: Apply depends only on the state and the command. It reads no clock, uses
// no randomness, does no I/O and never iterates over a map where the order matters;
// all times, ids and random values are in the command. Rows are immutable: writers copy
// them. The package does not depend on Raft, HTTP or agents: consensus applies the
// committed entries, and everything else only reads.
//
// Each file cmd_*.go has everything about one command, or a few small ones. The other
// files have the tables, the methods that read them, and what several commands share.
package state
