package state

import (
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// Command is one change of the state. The set is closed: the types in this file,
// commands_cluster.go, archive.go, audit.go, deletions.go, gossip_keys.go, sessions.go, sign_in.go,
// users.go and workspaces.go. Names are verb and noun, as
// in the routes and the CLI.
type Command interface {
	// Kind is the command's name in the log.
	Kind() string
	// apply changes the state in m's transaction. After a domain error (*Error)
	// the transaction is dropped; any other error is a bug or a damaged database.
	apply(m *mutation) (Result, error)
}

// Result is what a command did.
type Result struct {
	// Index is the Raft index of the entry.
	Index uint64
	// Created is false when a repeated command found its work already done.
	Created bool
	// Errs has one entry per report of ReportAttempts or per placement of
	// PlaceAttempts; nil means success.
	Errs []error
	// Placed are the attempts that PlaceAttempts created, one per placement. A
	// refused placement has fence 0.
	Placed []Placed
	// Err is the domain error of the command as a whole.
	Err error
}

// CreateJob creates a job and its stages. The same id with the same spec and
// creator is the same job (Created false); with another spec it is a conflict.
type CreateJob struct {
	// Spec is the submitted spec, with its ID set.
	Spec api.JobSpec `json:"spec"`
	// Pipeline is the normalized and validated pipeline. It is in the command
	// because defaults may differ between versions of the program.
	Pipeline api.Pipeline `json:"pipeline"`
	Model    string       `json:"model,omitempty"`
	Owner    api.Owner    `json:"owner,omitzero"`
	// Continues lists the jobs whose tuned models the job continues to train, or serves.
	Continues []string `json:"continues,omitempty"`
	// TraceParent is the trace span of the submit request.
	TraceParent string    `json:"trace_parent,omitempty"`
	At          time.Time `json:"at"`
}

// CancelJob cancels all unfinished stages and attempts of a job at once: agents
// see the attempts vanish from their desired set. Cancelling a cancelled job
// succeeds; cancelling a succeeded or failed job is a conflict.
type CancelJob struct {
	JobID  string    `json:"job_id"`
	By     string    `json:"by,omitempty"`
	Reason string    `json:"reason,omitempty"`
	At     time.Time `json:"at"`
}

// ResumeJob makes the failed and cancelled stages of a job pending or ready
// again, resets their tries, and removes the job's dead letters. Succeeded stages
// are never repeated. A job without failed or cancelled stages stays as it is.
type ResumeJob struct {
	JobID string    `json:"job_id"`
	By    string    `json:"by,omitempty"`
	At    time.Time `json:"at"`
}

// PlaceAttempts places ready stages on nodes, each as a new attempt. Placements
// are applied in order, and a refused one, reported in Result.Errs, does not
// affect the others.
//
// The fence of an attempt is the Raft index of the entry times MaxPlacements plus
// the position in the entry. Fences are therefore unique and increasing.
type PlaceAttempts struct {
	Placements []Placement `json:"placements"`
}

// Placement places one attempt of a ready stage on a node.
type Placement struct {
	JobID   string      `json:"job_id"`
	Stage   string      `json:"stage"`
	NodeID  string      `json:"node_id"`
	Devices api.Devices `json:"devices"`
	// Slot names a resource that each node has once, such as "training": no two
	// live attempts on a node hold the same slot. Empty means none.
	Slot string `json:"slot,omitempty"`
	// TraceParent is the trace span of the placement.
	TraceParent string    `json:"trace_parent,omitempty"`
	At          time.Time `json:"at"`
}

// Placed identifies an attempt that PlaceAttempts created.
type Placed struct {
	Fence  uint64
	Number int
}

// ReportAttempts records the starts and ends of attempts, several in one entry. A
// report is accepted only if its fence is the current one of the stage and the
// attempt has not ended. Repeating an accepted report succeeds; any other report
// gets ErrStaleFence in Result.Errs.
type ReportAttempts struct {
	Reports []Report `json:"reports"`
}

// Report is an attempt's report with the fields that the proposer adds.
type Report struct {
	Fence  uint64            `json:"fence"`
	Report api.AttemptReport `json:"report"`
	At     time.Time         `json:"at"`
	// RetryAt is the earliest start of the next attempt, if there is one.
	RetryAt time.Time `json:"retry_at,omitzero"`
	// LastEvents are copied into the dead letter, if there is one.
	LastEvents []api.Event `json:"last_events,omitempty"`
}

// RecordCheckpoint records an uploaded checkpoint of a live attempt. It replaces
// a checkpoint of the same name; the newest MaxCheckpoints are kept.
type RecordCheckpoint struct {
	Fence uint64               `json:"fence"`
	Saved api.CheckpointReport `json:"saved"`
	At    time.Time            `json:"at"`
}

// MarkUnknown marks attempts on nodes that stopped sending heartbeats. Like
// MarkLost and Reconnected, it ignores attempts that have ended.
type MarkUnknown struct {
	Fences []uint64  `json:"fences"`
	At     time.Time `json:"at"`
}

// MarkLost marks attempts as lost; their stages become ready again. A lost attempt
// uses up no try, but counts towards MaxInterruptions.
type MarkLost struct {
	Losses []Loss    `json:"losses"`
	At     time.Time `json:"at"`
}

// Loss is one lost attempt.
type Loss struct {
	Fence   uint64    `json:"fence"`
	Reason  string    `json:"reason"`
	RetryAt time.Time `json:"retry_at,omitzero"`
}

// Reconnected marks unknown attempts as running again, or as placed if they had
// not started: their nodes came back in time.
type Reconnected struct {
	Fences []uint64  `json:"fences"`
	At     time.Time `json:"at"`
}

// MarkPublished records that the artifacts of these stages have been copied to
// their well-known names.
type MarkPublished struct {
	Stages []StageRef `json:"stages"`
	At     time.Time  `json:"at"`
}

// StageRef identifies the result of a stage.
type StageRef struct {
	JobID string `json:"job_id"`
	Stage string `json:"stage"`
	Fence uint64 `json:"fence"`
}

// TrimTransitions removes transitions that are in the event log.
type TrimTransitions struct {
	JobID string `json:"job_id"`
	// Upto is the number of the last transition to remove.
	Upto uint64 `json:"upto"`
}

// UpsertNode registers a node or updates it. CreatedAt and Drain of a known node
// stay; another public key is a conflict.
type UpsertNode struct {
	Node api.Node  `json:"node"`
	At   time.Time `json:"at"`
}

// SetDrain stops or allows new placements on a node.
type SetDrain struct {
	NodeID string `json:"node_id"`
	Drain  bool   `json:"drain"`
	// Own is true if the node itself asks. It cannot end the drain of an admin.
	Own bool `json:"own,omitempty"`
}

// CreateDataset records an uploaded file. The same id with the same bytes is the
// same dataset.
type CreateDataset struct {
	Dataset api.Dataset `json:"dataset"`
	// Seen is the index of the state before the file was stored. If the dataset was deleted
	// after it, the file may be gone, and the command is a conflict.
	Seen uint64 `json:"seen,omitempty"`
}

// CreateModel records a base model. The same name with the same hash is the same
// model; with another hash it is a conflict unless Replace is set. Jobs that have
// not succeeded keep the files of a replaced model.
type CreateModel struct {
	Model   api.Model `json:"model"`
	Replace bool      `json:"replace,omitempty"`
	// Amend updates the description of a model whose files are the same:
	// architecture, parameters, license, source and whether it is bundled.
	Amend bool `json:"amend,omitempty"`
}

// CreateToken records a token by its hash. The same id with the same hash is the
// same token.
type CreateToken struct {
	Token api.Token `json:"token"`
}

// RevokeToken removes a token.
type RevokeToken struct {
	ID string `json:"id"`
	// KeepAdmin makes it a conflict to revoke the last admin token if no admin account could sign
	// in. A token that expires does not count as another one.
	KeepAdmin bool `json:"keep_admin,omitempty"`
	// Heir is the token that asks for this. If it is an admin token that does not expire, it takes the
	// place of the last one instead of ending with it.
	Heir string `json:"heir,omitempty"`
}

// Server is one server of the control plane.
type Server struct {
	ID          string `json:"id"`
	RaftAddress string `json:"raft_address"`
	// HTTPAddress is the base URL of its API.
	HTTPAddress string `json:"http_address"`
	// Name is its name for people; GossipAddress is the host:port of its gossip.
	Name          string `json:"name,omitempty"`
	GossipAddress string `json:"gossip_address,omitempty"`
	// Version is its program version, Protocol its protocol version.
	Version  string `json:"version,omitempty"`
	Protocol int    `json:"protocol,omitempty"`
	// Replica is true for a read replica, which never votes.
	Replica bool   `json:"replica,omitempty"`
	Index   uint64 `json:"index"`
}

// UpsertServer records the addresses and version of a server.
type UpsertServer struct {
	Server Server `json:"server"`
}

// RemoveServer removes a server.
type RemoveServer struct {
	ID string `json:"id"`
}

// SetMinVersion raises the protocol version that all servers speak. Commands that
// need this version may be proposed from then on. It never decreases.
type SetMinVersion struct {
	Version int `json:"version"`
}

// Kinds of commands, as recorded in the log.

func (CreateJob) Kind() string { return "create_job" }

func (CancelJob) Kind() string { return "cancel_job" }

func (ResumeJob) Kind() string { return "resume_job" }

func (PlaceAttempts) Kind() string { return "place_attempts" }

func (ReportAttempts) Kind() string { return "report_attempts" }

func (RecordCheckpoint) Kind() string { return "record_checkpoint" }

func (MarkUnknown) Kind() string { return "mark_unknown" }

func (MarkLost) Kind() string { return "mark_lost" }

func (Reconnected) Kind() string { return "reconnected" }

func (MarkPublished) Kind() string { return "mark_published" }

func (TrimTransitions) Kind() string { return "trim_transitions" }

func (UpsertNode) Kind() string { return "upsert_node" }

func (SetDrain) Kind() string { return "set_drain" }

func (CreateDataset) Kind() string { return "create_dataset" }

func (CreateModel) Kind() string { return "create_model" }

func (CreateToken) Kind() string { return "create_token" }

func (RevokeToken) Kind() string { return "revoke_token" }

func (UpsertServer) Kind() string { return "upsert_server" }

func (RemoveServer) Kind() string { return "remove_server" }

func (SetMinVersion) Kind() string { return "set_min_version" }
