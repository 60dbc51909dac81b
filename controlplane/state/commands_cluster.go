package state

import (
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// Keyring holds the secrets that servers use to trust each other, and clients to trust
// servers. Snapshots contain it, so they must be kept secret too.
type Keyring struct {
	// CACert is PEM, CAKey PKCS #8 in PEM.
	CACert []byte `json:"ca_cert"`
	CAKey  []byte `json:"ca_key"`
	// GossipKey is the first gossip key, 32 bytes. View.GossipKeys returns the
	// current ones.
	GossipKey []byte `json:"gossip_key"`
	// PeerSecret authenticates calls between servers.
	PeerSecret string `json:"peer_secret"`
}

// SetKeyring records the keyring once. A different one later is a conflict.
type SetKeyring struct {
	Keyring Keyring `json:"keyring"`
}

// SetClusterSettings replaces the settings.
type SetClusterSettings struct {
	Settings api.ClusterSettings `json:"settings"`
}

// SetStores records where files and events are kept. Without Replace, it is a conflict if others
// are recorded already.
type SetStores struct {
	Stores  api.Stores `json:"stores"`
	Replace bool       `json:"replace,omitempty"`
}

// Backups holds the schedule of the backups and the last successful one.
type Backups struct {
	Schedule api.BackupSchedule `json:"schedule"`
	Last     *api.Backup        `json:"last,omitempty"`
	// ScheduleIndex is the index of the schedule's last change.
	ScheduleIndex uint64 `json:"schedule_index,omitempty"`
}

// SetBackupSchedule replaces the schedule of the backups.
type SetBackupSchedule struct {
	Schedule api.BackupSchedule `json:"schedule"`
}

// RecordBackup records a successful backup, so that the next leader continues the schedule.
type RecordBackup struct {
	Backup api.Backup `json:"backup"`
}

// UseToken counts one use of a join token by a server. Repeated uses by the same server
// count once. The token must not have expired at At.
type UseToken struct {
	ID string    `json:"id"`
	By string    `json:"by"`
	At time.Time `json:"at"`
}

// EnrolNode adds a node, or replaces the credential of a known one. The proposer has
// checked that the caller owns the node's key.
type EnrolNode struct {
	NodeID    string `json:"node_id"`
	Name      string `json:"name"`
	PublicKey []byte `json:"public_key"`
	// Credential is the node's new token, with its NodeID set.
	Credential api.Token `json:"credential"`
	// TokenID is the join token. A known node needs none, and no use is counted.
	TokenID string    `json:"token_id,omitempty"`
	At      time.Time `json:"at"`
}

// ApproveNode allows a pending or rejected node to run attempts. With Reject it
// forbids it.
type ApproveNode struct {
	NodeID string `json:"node_id"`
	Reject bool   `json:"reject,omitempty"`
}

// RemoveNode removes a node and its credential. The node can enroll again with a join token. If it
// has live attempts, this needs Force: they are lost, and their stages run on other nodes.
type RemoveNode struct {
	NodeID string    `json:"node_id"`
	Force  bool      `json:"force,omitempty"`
	At     time.Time `json:"at,omitzero"`
}

func (SetKeyring) Kind() string { return "set_keyring" }

func (SetClusterSettings) Kind() string { return "set_cluster_settings" }

func (SetStores) Kind() string { return "set_stores" }

func (SetBackupSchedule) Kind() string { return "set_backup_schedule" }

func (RecordBackup) Kind() string { return "record_backup" }

func (UseToken) Kind() string { return "use_token" }

func (EnrolNode) Kind() string { return "enrol_node" }

func (ApproveNode) Kind() string { return "approve_node" }

func (RemoveNode) Kind() string { return "remove_node" }
