package api

import "time"

// Node is a machine that runs an agent.
type Node struct {
	ID         string            `json:"id" doc:"derived from the node's public key" example:"node_5f0c2b9a7e31"`
	Name       string            `json:"name" example:"ws-anna"`
	PublicKey  []byte            `json:"public_key,omitempty"`
	Labels     map[string]string `json:"labels,omitempty"`
	Drain      bool              `json:"drain,omitempty" doc:"the node gets no new attempts"`
	OwnDrain   bool              `json:"own_drain,omitempty" doc:"the node itself asked for the drain, to upgrade its program, and may end it"`
	Approval   string            `json:"approval,omitempty" doc:"pending or rejected; absent if the node may run attempts"`
	Workspaces []string          `json:"workspaces,omitempty" doc:"the only workspaces whose jobs the node runs; absent for all"`
	Capability Capability        `json:"capability"`
	Digest     string            `json:"digest" doc:"digest of the capability"`
	Version    string            `json:"version" doc:"version of the agent"`
	Protocol   int               `json:"protocol"`
	CreatedAt  time.Time         `json:"created_at" doc:"when the node joined"`
	// Status, LastSeen and Load are known only to the leader and are not replicated.
	Status   NodeStatus `json:"status"`
	LastSeen *time.Time `json:"last_seen,omitempty"`
	Load     *NodeLoad  `json:"load,omitempty" doc:"load in the last heartbeat"`
	Running  int        `json:"running" doc:"number of attempts on this node"`
	Index    uint64     `json:"index"`
}

// NodeChange changes a node. What is absent stays.
//
//	PATCH /api/v1/nodes/{id}
type NodeChange struct {
	Drain    *bool  `json:"drain,omitempty" doc:"true: the node gets no new attempts"`
	Approval string `json:"approval,omitempty" enum:"approved,rejected" doc:"whether the node may run attempts"`
	// Workspaces is nil to leave them as they are.
	Workspaces *[]string `json:"workspaces,omitempty" doc:"run only jobs of these workspaces; an empty list for all"`
}

// OwnDrain takes a node out of service, or back into it, at the request of the node itself. Without
// Drain nothing changes. A node cannot end the drain of an admin.
//
//	PUT /agent/v1/nodes/{id}/drain
type OwnDrain struct {
	Drain *bool `json:"drain,omitempty" doc:"true: the node gets no new attempts"`
}

// NodeStatus tells whether a node is alive, according to the leader.
type NodeStatus string

// Statuses of a node.
const (
	NodeUnseen       NodeStatus = "unseen" // no heartbeat since this server became the leader
	NodeAlive        NodeStatus = "alive"
	NodeDisconnected NodeStatus = "disconnected"
)

// Capability describes the hardware and software of a node.
type Capability struct {
	OS          string   `json:"os"`
	Arch        string   `json:"arch"`
	Hostname    string   `json:"hostname,omitempty"`
	CPU         CPU      `json:"cpu"`
	MemoryBytes int64    `json:"memory_bytes"`
	DiskBytes   int64    `json:"disk_bytes" doc:"free disk space in the agent's data folder"`
	GPUs        []GPU    `json:"gpus,omitempty"`
	Engines     []Engine `json:"engines"`
	Launchers   []string `json:"launchers,omitempty" example:"local"`
	MetricsAddr string   `json:"metrics_addr,omitempty" doc:"HOST:PORT where the agent serves /metrics" example:"10.0.0.7:7704"`
	// Isolation is nil for agents that are too old to report it.
	Isolation *Isolation `json:"isolation,omitempty" doc:"what keeps stages away from the rest of the machine"`
}

// Isolation says what keeps the stages of a node away from files and processes that are not theirs.
type Isolation struct {
	Level  IsolationLevel `json:"level" enum:"full,partial,none,off"`
	Detail string         `json:"detail" example:"each stage runs as its own user and can open only its own files"`
}

// IsolationLevel is how well the stages of a node are isolated.
type IsolationLevel string

// Levels of isolation.
const (
	IsolationFull    IsolationLevel = "full"
	IsolationPartial IsolationLevel = "partial" // the secrets are safe, but a stage can disturb others
	IsolationNone    IsolationLevel = "none"    // this platform offers nothing
	IsolationOff     IsolationLevel = "off"     // the node's administrator turned it off
)

// CPU describes the processor.
type CPU struct {
	Model    string   `json:"model"`
	Cores    int      `json:"cores" doc:"cores that the agent may use"`
	Features []string `json:"features,omitempty" example:"avx512f"`
}

// GPU describes one accelerator.
type GPU struct {
	Index             int    `json:"index"`
	Kind              string `json:"kind" doc:"cuda, rocm or metal" example:"cuda"`
	Name              string `json:"name" example:"NVIDIA RTX 4090"`
	UUID              string `json:"uuid,omitempty"`
	MemoryBytes       int64  `json:"memory_bytes"`
	MemoryFreeBytes   int64  `json:"memory_free_bytes,omitempty"`
	Driver            string `json:"driver,omitempty"`
	ComputeCapability string `json:"compute_capability,omitempty" example:"8.9"`
}

// Engine is a training engine on a node. If it is not available, Reason says why.
type Engine struct {
	Name      string   `json:"name" example:"native"`
	Available bool     `json:"available"`
	Reason    string   `json:"reason,omitempty"`
	Devices   []string `json:"devices,omitempty" example:"cpu"`
	Version   string   `json:"version,omitempty"`
}

// HasEngine reports whether an engine is available on the node.
func (c Capability) HasEngine(name string) bool { return c.RunsEngine(name, false) }
