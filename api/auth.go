package api

import "time"

// Role determines what a token may do. The roles admin, user, viewer and metrics each include
// those after them. The roles node and server are only for agents and for joining servers.
type Role string

// Roles.
const (
	RoleAdmin  Role = "admin"
	RoleUser   Role = "user"
	RoleViewer Role = "viewer"
	// RoleMetrics may only read /metrics and the list of scrape targets.
	RoleMetrics Role = "metrics"
	RoleNode    Role = "node"
	RoleServer  Role = "server"
)

// Allows reports whether role r is sufficient where role need is required.
func (r Role) Allows(need Role) bool {
	if r == RoleNode || need == RoleNode || r == RoleServer || need == RoleServer {
		return r == need
	}
	rank := map[Role]int{RoleMetrics: 1, RoleViewer: 2, RoleUser: 3, RoleAdmin: 4}
	return rank[r] >= rank[need] && rank[need] > 0
}

// Token describes a bearer token. The token itself is not stored, only its hash.
type Token struct {
	ID        string    `json:"id"`
	Name      string    `json:"name"`
	Role      Role      `json:"role"`
	Hash      []byte    `json:"hash,omitempty" doc:"SHA-256 of the secret; never sent to clients"`
	CreatedAt time.Time `json:"created_at"`
	// ExpiresAt is zero if the token never expires.
	ExpiresAt time.Time `json:"expires_at,omitzero"`
	// MaxUses limits how many nodes or servers may join with the token; 0 means no limit.
	// UsedBy lists those that did.
	MaxUses int      `json:"max_uses,omitempty"`
	UsedBy  []string `json:"used_by,omitempty"`
	// Kind is empty for tokens that people and programs keep. Parent is the token that this one
	// was made with; it ends with its parent.
	Kind   TokenKind `json:"kind,omitempty"`
	Parent string    `json:"parent,omitempty"`
	// IssuedBy is the account of the admin who made an invitation, or who used one of their tokens to
	// make a token that belongs to nobody. It ends when this account is no longer an enabled admin.
	IssuedBy string `json:"issued_by,omitempty"`
	// UserID is the account that the token belongs to. It is empty for nodes, for servers, and for
	// tokens that an admin made for a program. A token never grants more than its user may do.
	UserID string `json:"user_id,omitempty"`
	// Workspace limits the token to one workspace. If it is empty, a user's token is valid in all
	// of the user's workspaces, and any other token in DefaultWorkspace.
	Workspace string `json:"workspace,omitempty"`
	// Unlimited exempts the token, and the sessions that it opens, from the rate limits.
	Unlimited bool `json:"unlimited,omitempty"`
	// NodeID is set if the token is the credential of a node.
	NodeID string `json:"node_id,omitempty"`
	Index  uint64 `json:"index"`
}

// Expired reports whether the token has expired.
func (t Token) Expired(now time.Time) bool { return !t.ExpiresAt.IsZero() && !now.Before(t.ExpiresAt) }

// Owner is who created something.
type Owner struct {
	ID   string `json:"id" doc:"id of the user, or of the token that was used if it belongs to no user"`
	Name string `json:"name" example:"anna"`
}

// Version describes the version of a server or client.
type Version struct {
	Version  string `json:"version"`
	Commit   string `json:"commit,omitempty"`
	Go       string `json:"go"`
	Protocol int    `json:"protocol"`
}
