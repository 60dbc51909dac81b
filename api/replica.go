package api

import "time"

// Read replicas ask the leader for what they cannot know themselves. Only servers may call these
// routes.

// ReadIndex is an index that contains every change that was acknowledged before the request. Once a
// replica has applied it, its responses are as new as the leader's.
//
//	GET /peer/v1/read-index
type ReadIndex struct {
	Index uint64 `json:"index"`
}

// Proposal is a command for the Raft log, encoded as there.
//
//	POST /peer/v1/commands
type Proposal struct {
	Entry []byte `json:"entry"`
}

// Proposed is the result of a Proposal.
type Proposed struct {
	Index   uint64 `json:"index"`
	Created bool   `json:"created"`
}

// LeaderMemory is what only the leader knows about nodes and unfinished stages.
//
//	GET /peer/v1/memory
type LeaderMemory struct {
	Nodes  []NodeMemory  `json:"nodes"`
	Stages []StageMemory `json:"stages"`
}

// NodeMemory describes the last heartbeat of a node.
type NodeMemory struct {
	ID       string     `json:"id"`
	Status   NodeStatus `json:"status"`
	LastSeen *time.Time `json:"last_seen,omitempty"`
	Load     *NodeLoad  `json:"load,omitempty"`
}

// StageMemory describes a stage that waits or runs.
type StageMemory struct {
	JobID       string       `json:"job_id"`
	Stage       string       `json:"stage"`
	Fence       uint64       `json:"fence,omitempty"`
	WaitReason  string       `json:"wait_reason,omitempty"`
	SilentSince *time.Time   `json:"silent_since,omitempty"`
	MovesAt     *time.Time   `json:"moves_at,omitempty"`
	Progress    *JobProgress `json:"progress,omitempty"`
}
