package scheduler

import (
	"slices"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// SlotTraining is the slot for training runs and evaluations on CPU. Each node has one.
const SlotTraining = "training"

// View contains everything that a plan depends on, except the time.
type View struct {
	Nodes    []Node
	Requests []Request
	// Limits has the workspaces whose number of running jobs is limited.
	Limits map[string]Limit
}

// Limit is how many jobs of a workspace run, and how many may run.
type Limit struct{ Running, Allowed int }

// Node is a node with its reservations. IDs must be unique.
type Node struct {
	ID, Name string
	Labels   map[string]string
	// Alive is true while the node's lease is valid. A node with Drain set gets no new
	// attempts.
	Alive, Drain bool
	// Workspaces are the only ones whose jobs the node runs; empty for all.
	Workspaces []string
	Capability api.Capability
	Used       Used
	// DiskFreeBytes is the free disk space in the last heartbeat; 0 if unknown.
	DiskFreeBytes int64
}

// NodeOf returns what the replicated state knows of a node. The leader adds Alive and DiskFreeBytes.
func NodeOf(n *api.Node, used Used) Node {
	return Node{ID: n.ID, Name: n.Name, Labels: n.Labels, Drain: n.Drain, Workspaces: n.Workspaces, Capability: n.Capability, Used: used}
}

// Used is what live attempts have reserved.
type Used struct {
	CPUCores    int
	MemoryBytes int64
	GPUs        []int
	Shared      []GPUPart
	Slots       []string
}

// Add counts what an attempt has reserved.
func (u *Used) Add(d api.Devices, slot string) {
	u.CPUCores += d.CPUCores
	u.MemoryBytes += d.MemoryBytes
	if slot != "" {
		u.Slots = append(u.Slots, slot)
	}
	for _, gpu := range d.GPUs {
		switch i := u.partOf(gpu); {
		case !d.SharedGPU:
			u.GPUs = append(u.GPUs, gpu)
		case i < 0:
			u.Shared = append(u.Shared, GPUPart{gpu, d.GPUMemoryBytes})
		default:
			u.Shared[i].MemoryBytes += d.GPUMemoryBytes
		}
	}
}

// partOf returns the position of a GPU in Shared, or -1.
func (u *Used) partOf(gpu int) int {
	return slices.IndexFunc(u.Shared, func(p GPUPart) bool { return p.Index == gpu })
}

// GPUPart is what stages that share a GPU reserve of it.
type GPUPart struct {
	Index       int
	MemoryBytes int64
}

// Request is a ready stage. JobID and Stage together must be unique.
type Request struct {
	JobID, Stage, Kind string
	Workspace          string
	// Starts is true until the first stage of the job has been placed.
	Starts   bool
	Requires api.Requirements
	Priority int
	// Since is when the job was created. Among equal priorities, the oldest comes first.
	Since time.Time
	// NotBefore is the end of a backoff, or zero.
	NotBefore time.Time
	// NeedsDiskBytes is more than an earlier attempt had when the disk was full; 0 if none was.
	NeedsDiskBytes int64
}

// Decision is the result of Plan.
type Decision struct {
	// Placements are in the order of the decisions.
	Placements []Placement
	// Waits contains every request that was not placed, in the same order.
	Waits []Wait
	// NextAt is the earliest NotBefore of the waiting requests, or zero.
	NextAt time.Time
}

// Placement assigns a stage to a node and reserves devices there.
type Placement struct {
	JobID, Stage, NodeID string
	Devices              api.Devices
	Slot                 string
}

// Wait says in words why a stage is not placed.
type Wait struct {
	JobID, Stage, Reason string
}
