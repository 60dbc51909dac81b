package api

import "time"

// Paths of the status.
const (
	PathStatus       = "/api/v1/status"
	PathServerStatus = "/peer/v1/status"
)

// Status describes the whole mesh, for the people who run it. Any server can report it, also while
// others are down or there is no leader.
//
//	GET /api/v1/status
type Status struct {
	At time.Time `json:"at"`
	// Server is the name of the server that responded.
	Server    string         `json:"server"`
	Leader    string         `json:"leader,omitempty" doc:"name of the leader; absent if there is none"`
	Servers   []ServerStatus `json:"servers"`
	Nodes     []NodeSummary  `json:"nodes"`
	Queue     QueueStatus    `json:"queue"`
	Stores    Stores         `json:"stores" doc:"where files and events are kept"`
	Buckets   []BucketSize   `json:"buckets,omitempty" doc:"counted every 5 minutes by the leader"`
	Backups   BackupStatus   `json:"backups"`
	Attention []Attention    `json:"attention" doc:"problems that somebody should look at, the most urgent first"`
}

// ServerStatus is what a server says about itself.
//
//	GET /peer/v1/status   for other servers
type ServerStatus struct {
	ID      string `json:"id"`
	Name    string `json:"name"`
	URL     string `json:"url"`
	Version string `json:"version,omitempty"`
	Leader  bool   `json:"leader"`
	Voter   bool   `json:"voter"`
	Replica bool   `json:"replica,omitempty" doc:"the server is a read replica: it never votes and never leads"`
	// Error says why the server does not respond. The fields below are then empty.
	Error string `json:"error,omitempty" doc:"why the server does not respond"`
	Lag   uint64 `json:"lag,omitempty" doc:"number of log entries behind the server that responded"`
	Disk  *Disk  `json:"disk,omitempty"`
	// CertificateEnds is absent without TLS.
	CertificateEnds *time.Time `json:"certificate_ends,omitempty"`
	ObjectStore     string     `json:"object_store,omitempty" doc:"why this server cannot use the object store"`
	Redis           string     `json:"redis,omitempty" doc:"why this server cannot use Redis"`
	BackupFolder    string     `json:"backup_folder,omitempty" doc:"why this server cannot write to the folder of the backups"`
	Applied         uint64     `json:"applied_index,omitempty"`
	// Mesh is only in the reply of a leader to another server.
	Mesh *LeaderStatus `json:"mesh,omitempty"`
}

// LeaderStatus is what only the leader knows.
type LeaderStatus struct {
	Nodes   []NodeSummary `json:"nodes"`
	Buckets []BucketSize  `json:"buckets,omitempty"`
	Backups BackupStatus  `json:"backups"`
}

// Disk is the file system of a data folder.
type Disk struct {
	Path       string `json:"path"`
	FreeBytes  int64  `json:"free_bytes"`
	TotalBytes int64  `json:"total_bytes"`
}

// NodeSummary describes a node in one line.
type NodeSummary struct {
	ID            string     `json:"id"`
	Name          string     `json:"name"`
	Status        NodeStatus `json:"status"`
	Drain         bool       `json:"drain,omitempty"`
	Approval      string     `json:"approval,omitempty"`
	Version       string     `json:"version,omitempty"`
	Running       int        `json:"running"`
	LastSeen      *time.Time `json:"last_seen,omitempty"`
	DiskFreeBytes int64      `json:"disk_free_bytes,omitempty"`
	IdleGPU       string     `json:"idle_gpu,omitempty" doc:"a GPU that no engine of the node can use" example:"NVIDIA RTX 4090"`
}

// QueueStatus describes the work of the mesh.
type QueueStatus struct {
	Running     int        `json:"running" doc:"attempts that run"`
	Waiting     int        `json:"waiting" doc:"stages that are ready and wait for a node"`
	OldestSince *time.Time `json:"oldest_since,omitempty" doc:"since when the oldest of them waits"`
	OldestJob   string     `json:"oldest_job,omitempty"`
	DeadLetters int        `json:"dead_letters" doc:"stages that have used up their attempts"`
}

// BucketSize is the content of a bucket.
type BucketSize struct {
	Bucket  string `json:"bucket"`
	Objects int64  `json:"objects"`
	Bytes   int64  `json:"bytes"`
}

// Attention is a problem and what to do about it.
type Attention struct {
	Problem string `json:"problem"`
	Do      string `json:"do"`
	Page    string `json:"page,omitempty" doc:"section of the documentation" example:"docs/runbook.md#a-server-is-down"`
}
