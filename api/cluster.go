package api

import (
	"net/url"
	"time"
)

// Server describes a server of the control plane.
type Server struct {
	ID string `json:"id"`
	// Name is the host's name by default. A server that has lost its disk comes back with the
	// same name and a new id.
	Name          string `json:"name"`
	RaftAddress   string `json:"raft_address"`
	URL           string `json:"url" doc:"base URL of the server's API"`
	GossipAddress string `json:"gossip_address,omitempty"`
	Version       string `json:"version,omitempty"`
	Protocol      int    `json:"protocol,omitempty"`
	Replica       bool   `json:"replica,omitempty" doc:"the server is a read replica: it never votes and never leads"`
}

// Suffrage tells whether a server votes in Raft.
type Suffrage string

// Suffrages. A server joins as a nonvoter and becomes a voter once it has caught up, unless it is a
// read replica.
const (
	Voter    Suffrage = "voter"
	Nonvoter Suffrage = "nonvoter"
)

// Peer is a server with its status as the leader sees it.
//
//	GET /api/v1/cluster/servers
type Peer struct {
	Server
	Suffrage Suffrage `json:"suffrage"`
	Leader   bool     `json:"leader"`
	// Reachable, Applied and Lag are from the leader's last check.
	Reachable bool   `json:"reachable"`
	Applied   uint64 `json:"applied_index"`
	Lag       uint64 `json:"lag" doc:"number of log entries behind the leader"`
}

// Gossip lists the gossip members that one server sees. It is only a hint: a missing member may
// be healthy. A node's lease decides whether it is alive.
//
//	GET /api/v1/cluster/gossip
type Gossip struct {
	// Server and Name identify the server that responded. Others may see other members.
	Server  string         `json:"server"`
	Name    string         `json:"name"`
	Members []GossipMember `json:"members" doc:"sorted by name, including the server itself"`
}

// GossipMember is a server or an agent.
type GossipMember struct {
	ID      string `json:"id" doc:"id of the server or node"`
	Name    string `json:"name,omitempty" doc:"name of the server or node, if known"`
	Role    string `json:"role" enum:"server,agent"`
	Address string `json:"address" doc:"gossip address, host:port"`
	GPUs    *int   `json:"gpus,omitempty" doc:"number of GPUs that a node reports through gossip, once the report has arrived"`
}

// GossipKeyStatus holds digests of the gossip encryption keys. While the key is being replaced,
// members also accept the next key (Coming) or the previous key (Going), but encrypt with
// Primary.
//
//	GET /api/v1/cluster/gossip-key
//	POST /api/v1/cluster/gossip-key/rotate   starts to replace the key
type GossipKeyStatus struct {
	Primary string `json:"primary"`
	Coming  string `json:"coming,omitempty"`
	Going   string `json:"going,omitempty"`
}

// AtRest reports whether no key replacement is in progress.
func (s GossipKeyStatus) AtRest() bool { return s.Coming == "" && s.Going == "" }

// ServerHello describes a server to other servers, before and after they form a cluster.
type ServerHello struct {
	Server
	// Expect is the number of servers with which this server bootstraps a cluster, or 0 if it
	// does not bootstrap one.
	Expect int `json:"expect"`
	// HasState is true if the server has a Raft log. It then never bootstraps a cluster.
	HasState bool `json:"has_state"`
	// Bootstrap is the id of the server with which it has agreed to bootstrap a cluster.
	Bootstrap string `json:"bootstrap,omitempty"`
	Applied   uint64 `json:"applied_index"`
}

// HelloReply is the response to a ServerHello, with the server's own and those it has received recently, so
// that servers that know only one address find each other.
//
//	POST /peer/v1/hello
type HelloReply struct {
	ServerHello
	Others []ServerHello `json:"others,omitempty"`
}

// JoinRequest asks the leader to add a server to the cluster, or to update the addresses of a
// member. A server that has a Raft log (HasState) must be a member already.
//
//	POST /peer/v1/join
type JoinRequest struct {
	Server
	HasState bool `json:"has_state"`
}

// BootstrapRequest asks a server to bootstrap a cluster with exactly these servers. A server
// refuses if it has already agreed to the request of another one.
//
//	POST /peer/v1/bootstrap
type BootstrapRequest struct {
	// Coordinator is the id of the server that asks.
	Coordinator string   `json:"coordinator"`
	Servers     []Server `json:"servers"`
}

// AdmitRequest is what a new server sends together with its join token.
//
//	POST /peer/v1/admit
type AdmitRequest struct {
	ID   string `json:"id"`
	Name string `json:"name"`
	// CSR is a PKCS #10 certificate request in DER, or empty if the cluster does not use TLS.
	CSR []byte `json:"csr,omitempty"`
}

// AdmitReply contains the credentials of a server of the cluster.
type AdmitReply struct {
	// Certificate is in DER, CA in PEM. Both are empty if the cluster does not use TLS.
	Certificate []byte `json:"certificate,omitempty"`
	CA          []byte `json:"ca,omitempty"`
	// Secret authenticates calls between servers; GossipKey encrypts the gossip.
	Secret    string `json:"secret"`
	GossipKey []byte `json:"gossip_key"`
}

// PeerHeader carries AdmitReply.Secret in calls between servers.
const PeerHeader = "Tunemesh-Peer"

// TransferRequest asks the leader to transfer the leadership.
//
//	POST /api/v1/cluster/transfer
type TransferRequest struct {
	To string `json:"to,omitempty" doc:"id or name of the new leader; by default the most up-to-date server"`
}

// ClusterSettings are settings that an administrator can change.
//
//	GET /api/v1/cluster/settings
type ClusterSettings struct {
	RequireApproval bool       `json:"require_approval" doc:"new nodes must be approved by an administrator"`
	RedactPII       bool       `json:"redact_pii,omitempty" doc:"redact personal data in every job: preprocessing.pii is then redact"`
	Retention       Retention  `json:"retention,omitzero" doc:"when to delete ended jobs and unused datasets"`
	RateLimits      RateLimits `json:"rate_limits,omitzero" doc:"how many requests each user may send per minute"`
}

// SettingsChange changes the cluster's settings. What is absent stays.
//
//	PATCH /api/v1/cluster/settings
type SettingsChange struct {
	RequireApproval *bool       `json:"require_approval,omitempty" doc:"new nodes must be approved by an administrator"`
	RedactPII       *bool       `json:"redact_pii,omitempty" doc:"redact personal data in every job: preprocessing.pii is then redact"`
	Retention       *Retention  `json:"retention,omitempty" doc:"when to delete ended jobs and unused datasets; replaces both limits"`
	RateLimits      *RateLimits `json:"rate_limits,omitempty" doc:"how many requests each user may send per minute; replaces all limits"`
}

// Stores tells the servers of a cluster where files and events are kept. All servers must use the
// same ones, so a new server gets them from the cluster.
//
//	GET /api/v1/cluster/stores        without secrets
//	GET /peer/v1/stores/keys   for other servers
type Stores struct {
	// Embedded is the id of the server that runs the object store itself. Other servers cannot
	// reach it, so the cluster cannot have any. S3 is then empty.
	Embedded string      `json:"embedded,omitempty" doc:"id of the server that runs the embedded object store"`
	S3       ObjectStore `json:"s3"`
	RedisURL string      `json:"redis_url,omitempty" doc:"Redis of the event log; without it, events are on the servers' disks"`
}

// ObjectStore says how to reach an S3 server.
type ObjectStore struct {
	Endpoint  string `json:"endpoint,omitempty" doc:"HOST:PORT" example:"minio.lab:9000"`
	Public    string `json:"public_endpoint,omitempty" doc:"HOST:PORT at which agents and clients reach it, if different"`
	TLS       bool   `json:"tls,omitempty"`
	AccessKey string `json:"access_key,omitempty"`
	SecretKey string `json:"secret_key,omitempty"`
}

// StoresChange changes where the cluster keeps files and events. What is nil stays.
//
//	PATCH /api/v1/cluster/stores
type StoresChange struct {
	S3       *ObjectStore `json:"s3,omitempty"`
	RedisURL *string      `json:"redis_url,omitempty" doc:"empty to keep events on the servers' disks"`
}

// WithoutSecrets returns the stores without keys and passwords.
func (s Stores) WithoutSecrets() Stores {
	s.S3.AccessKey, s.S3.SecretKey = "", ""
	if u, err := url.Parse(s.RedisURL); err == nil {
		u.User, u.RawQuery = nil, ""
		s.RedisURL = u.String()
	} else {
		s.RedisURL = "redis:"
	}
	return s
}

// TokenRequest is a request for a new token.
//
//	POST /api/v1/tokens
type TokenRequest struct {
	Role Role   `json:"role" doc:"node and server: to join the mesh; admin, user and viewer: for people; metrics: for Prometheus"`
	Name string `json:"name,omitempty" maxLength:"128"`
	// Workspace is only for the roles user and viewer.
	Workspace string `json:"workspace,omitempty" maxLength:"64" doc:"the only workspace in which the token is valid; by default all of yours, or the one named default for a program"`
	TTL       string `json:"ttl,omitempty" doc:"lifetime as a Go duration, or never; default 24h for node and server, never for others" example:"24h"`
	MaxUses   int    `json:"max_uses,omitempty" doc:"how many nodes or servers may join with the token; 0 for no limit" minimum:"0" maximum:"100000"`
	Program   bool   `json:"program,omitempty" doc:"the token belongs to a program and not to your account, so it stays valid without you; for admins"`
	Unlimited bool   `json:"unlimited,omitempty" doc:"no rate limits apply to the token; for programs that submit many jobs; for admins"`
}

// TokenReply contains a new token. It cannot be shown again.
type TokenReply struct {
	// Token includes a hash of the cluster's CA key if the cluster uses TLS.
	Token string `json:"token"`
	Info  Token  `json:"info"`
	// Servers are the base URLs of the servers, the leader's first.
	Servers []string `json:"servers"`
}

// RestorePreview says who gets access again if a snapshot is restored. What was revoked in this
// cluster, or before the snapshot, stays revoked.
//
//	POST /api/v1/snapshot/restore?preview=true
type RestorePreview struct {
	Tokens []Token `json:"tokens" doc:"tokens of the snapshot that this cluster does not have"`
	Nodes  int     `json:"nodes" doc:"nodes that can connect again"`
}

// EnrolRequest enrolls a machine as a node. The signature proves that it has the private key.
//
//	POST /agent/v1/nodes/{id}/enrol
type EnrolRequest struct {
	Name      string `json:"name"`
	PublicKey []byte `json:"public_key" doc:"Ed25519, 32 bytes"`
	Challenge string `json:"challenge" doc:"the challenge from GET /agent/v1/nodes/{id}/challenge"`
	Signature []byte `json:"signature" doc:"signature of the node id and the challenge, as EnrolMessage combines them"`
}

// EnrolMessage returns the message that a node signs when it enrolls.
func EnrolMessage(nodeID, challenge string) []byte {
	return []byte("tunemesh enrol 1\n" + nodeID + "\n" + challenge + "\n")
}

// Challenge must be signed by a node before it expires.
type Challenge struct {
	Challenge string    `json:"challenge"`
	ExpiresAt time.Time `json:"expires_at"`
}

// EnrolReply contains the credential of a node. Enrolling again replaces it.
type EnrolReply struct {
	Credential string `json:"credential"`
	Approval   string `json:"approval,omitempty" doc:"pending: an administrator must approve the node first"`
}

// Values of a node's approval. Approved nodes have none.
const (
	ApprovalPending  = "pending"
	ApprovalRejected = "rejected"
	// ApprovalApproved is only used in a NodeChange.
	ApprovalApproved = "approved"
)
