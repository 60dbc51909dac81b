package state

import (
	"encoding/binary"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/go-memdb"

	"github.com/tunemesh/tunemesh/api"
)

// Names of the tables, in the database and in snapshots.
const (
	tableJobs        = "jobs"
	tableStages      = "stages"
	tableAttempts    = "attempts"
	tableTransitions = "transitions"
	tableDesired     = "desired"
	tableDatasets    = "datasets"
	tableModels      = "models"
	tableNodes       = "nodes"
	tableTokens      = "tokens"
	tableRevoked     = "revoked"
	tableUsers       = "users"
	tableWorkspaces  = "workspaces"
	tableGPUTime     = "gpu_time"
	tableDead        = "dead_letters"
	tableServers     = "servers"
	tableMeta        = "meta"
	tableCluster     = "cluster"
	tableDeletions   = "deletions"
	tableAudit       = "audit"
	tableAuditParts  = "audit_parts"
	tableRestores    = "restores" // not in snapshots
)

// Rows. They are stored as pointers and never changed afterwards.
type (
	jobRow struct {
		api.Job
		// LastTransition is the number of the job's newest transition.
		LastTransition uint64 `json:"last_transition,omitempty"`
		// Archives lists the parts of the job's events in the object store.
		Archives []api.EventArchive `json:"archives,omitempty"`
		// Base lists the base model files that the job was submitted with, if the model
		// has been replaced since. Otherwise it is nil.
		Base []api.Artifact `json:"base,omitempty"`
		// Continues lists the jobs whose adapters the job continues to train.
		Continues []string `json:"continues,omitempty"`
		// Submitted is nil unless the job's name or labels were changed since.
		Submitted *submitted `json:"submitted,omitempty"`
	}
	stageRow struct {
		api.Stage
		// Pos is the stage's position in topological order.
		Pos int `json:"pos"`
		// Interruptions counts attempts that ended without using up a try.
		Interruptions int `json:"interruptions,omitempty"`
	}
	attemptRow struct {
		api.Attempt
		Slot string `json:"slot,omitempty"`
		// ReportSum is the SHA-256 of the report that ended the attempt. It identifies a
		// repeated report.
		ReportSum string `json:"report_sum,omitempty"`
	}
	// desiredRow holds the index at which a node's desired set last changed.
	desiredRow struct {
		NodeID string `json:"node_id"`
		Index  uint64 `json:"index"`
	}
	// clusterRow is the only row of tableCluster.
	clusterRow struct {
		Key      string              `json:"key"`
		Keyring  Keyring             `json:"keyring"`
		Settings api.ClusterSettings `json:"settings"`
		Stores   *api.Stores         `json:"stores,omitempty"`
		Gossip   *GossipKeys         `json:"gossip,omitempty"`  // nil until the key is first rotated
		Backups  *Backups            `json:"backups,omitempty"` // nil until they are first scheduled
		SignIn   *signIn             `json:"sign_in,omitempty"` // nil until somebody has signed in
		Index    uint64              `json:"index"`
		// SettingsIndex and StoresIndex are the indexes of their last changes.
		SettingsIndex uint64 `json:"settings_index,omitempty"`
		StoresIndex   uint64 `json:"stores_index,omitempty"`
	}
	// userRow is an account with what only the servers may know.
	userRow struct {
		api.User
		// Password is an Argon2id hash in PHC format, or empty if the user signs in elsewhere.
		Password string `json:"password,omitempty"`
		// Identity is nil unless the user signs in with an OpenID provider.
		Identity *Identity `json:"identity,omitempty"`
		// Readdressed is set from a change of the e-mail address until the next invitation is accepted.
		Readdressed bool `json:"readdressed,omitempty"`
	}
	// revokedRow remembers a token that was revoked or replaced, or a node that was removed, so
	// that restoring an older snapshot does not bring it back.
	revokedRow struct {
		ID    string `json:"id"`
		Index uint64 `json:"index"`
	}
	metaRow struct {
		Key   string `json:"key"`
		Value uint64 `json:"value"`
	}
)

// Keys of the meta table.
const (
	metaIndex      = "index"
	metaMinVersion = "min_version"
)

// Transition is a state change of a stage, or of the job if Stage is empty. Numbers
// are consecutive per job, from 1.
type Transition struct {
	JobID   string    `json:"job_id"`
	Number  uint64    `json:"number"`
	Stage   string    `json:"stage,omitempty"`
	From    string    `json:"from,omitempty"`
	To      string    `json:"to"`
	Attempt int       `json:"attempt,omitempty"`
	Fence   uint64    `json:"fence,omitempty"`
	NodeID  string    `json:"node,omitempty"`
	Reason  string    `json:"reason,omitempty"`
	Code    string    `json:"code,omitempty"`
	At      time.Time `json:"at"`
	Index   uint64    `json:"index"`
}

// key is an index over rows of type R. parts returns the values of the key: strings,
// uint64s or times; with ok false the row is not indexed. Strings are terminated by a
// zero byte and numbers are big-endian, so keys sort like their parts, and a prefix of
// the parts is a prefix of the key.
type key[R any] struct {
	parts func(r *R) (parts []any, ok bool)
}

func (k key[R]) FromObject(raw any) (bool, []byte, error) {
	r, ok := raw.(*R)
	if !ok {
		return false, nil, fmt.Errorf("state: row is a %T", raw)
	}
	parts, ok := k.parts(r)
	if !ok {
		return false, nil, nil
	}
	b, err := encodeKey(parts)
	return err == nil, b, err
}

func (k key[R]) FromArgs(args ...any) ([]byte, error)       { return encodeKey(args) }
func (k key[R]) PrefixFromArgs(args ...any) ([]byte, error) { return encodeKey(args) }

func encodeKey(parts []any) ([]byte, error) {
	var b []byte
	for _, p := range parts {
		switch v := p.(type) {
		case string:
			b = append(append(b, v...), 0)
		case uint64:
			b = binary.BigEndian.AppendUint64(b, v)
		case time.Time:
			// The sign bit is flipped so that times before 1970 sort first.
			b = binary.BigEndian.AppendUint64(b, uint64(v.UnixNano())^(1<<63))
		default:
			return nil, fmt.Errorf("state: %T cannot be part of a key", p)
		}
	}
	return b, nil
}

func unique[R any](parts func(r *R) []any) *memdb.IndexSchema {
	return &memdb.IndexSchema{Name: "id", Unique: true, Indexer: key[R]{func(r *R) ([]any, bool) { return parts(r), true }}}
}

func partial[R any](name string, parts func(r *R) ([]any, bool)) *memdb.IndexSchema {
	return &memdb.IndexSchema{Name: name, AllowMissing: true, Indexer: key[R]{parts}}
}

func table(name string, indexes ...*memdb.IndexSchema) *memdb.TableSchema {
	t := &memdb.TableSchema{Name: name, Indexes: map[string]*memdb.IndexSchema{}}
	for _, i := range indexes {
		t.Indexes[i.Name] = i
	}
	return t
}

func schema() *memdb.DBSchema {
	s := &memdb.DBSchema{Tables: map[string]*memdb.TableSchema{}}
	for _, t := range []*memdb.TableSchema{
		table(tableJobs,
			unique(func(r *jobRow) []any { return []any{r.ID} }),
			partial("created", func(r *jobRow) ([]any, bool) { return []any{r.CreatedAt, r.ID}, true }),
			partial("changed", func(r *jobRow) ([]any, bool) { return []any{r.Index}, true }),
			partial("serving", func(r *jobRow) ([]any, bool) { return []any{r.CreatedAt, r.ID}, r.Serves() })),
		table(tableStages,
			unique(func(r *stageRow) []any { return []any{r.JobID, uint64(r.Pos)} }),
			partial("name", func(r *stageRow) ([]any, bool) { return []any{r.JobID, r.Name}, true }),
			partial("ready", func(r *stageRow) ([]any, bool) { return []any{"ready"}, r.State == api.StageReady }),
			partial("unpublished", func(r *stageRow) ([]any, bool) {
				return []any{"unpublished"}, r.State == api.StageSucceeded && !r.Published
			})),
		table(tableAttempts,
			unique(func(r *attemptRow) []any { return []any{r.Fence} }),
			partial("job", func(r *attemptRow) ([]any, bool) { return []any{r.JobID}, true }),
			partial("live", func(r *attemptRow) ([]any, bool) { return []any{r.NodeID}, !r.State.Terminal() })),
		table(tableTransitions,
			unique(func(r *Transition) []any { return []any{r.JobID, r.Number} })),
		table(tableDesired, unique(func(r *desiredRow) []any { return []any{r.NodeID} })),
		table(tableDatasets, unique(func(r *api.Dataset) []any { return []any{r.ID} })),
		table(tableModels, unique(func(r *api.Model) []any { return []any{r.Name} })),
		table(tableNodes, unique(func(r *api.Node) []any { return []any{r.ID} })),
		table(tableTokens,
			unique(func(r *api.Token) []any { return []any{r.ID} }),
			partial("node", func(r *api.Token) ([]any, bool) { return []any{r.NodeID}, r.NodeID != "" }),
			partial("parent", func(r *api.Token) ([]any, bool) { return []any{r.Parent}, r.Parent != "" }),
			partial("user", func(r *api.Token) ([]any, bool) { return []any{r.UserID}, r.UserID != "" }),
			partial("hash", func(r *api.Token) ([]any, bool) { return []any{string(r.Hash)}, len(r.Hash) > 0 })),
		table(tableUsers,
			unique(func(r *userRow) []any { return []any{r.ID} }),
			partial("email", func(r *userRow) ([]any, bool) { return []any{strings.ToLower(r.Email)}, r.Email != "" }),
			partial("identity", func(r *userRow) ([]any, bool) {
				if r.Identity == nil {
					return nil, false
				}
				return []any{r.Identity.Issuer, r.Identity.Subject}, true
			})),
		table(tableWorkspaces, unique(func(r *api.Workspace) []any { return []any{r.Name} })),
		table(tableGPUTime, unique(func(r *gpuRow) []any { return []any{r.Workspace, r.Month} })),
		table(tableRevoked, unique(func(r *revokedRow) []any { return []any{r.ID} })),
		table(tableDead, unique(func(r *api.DeadLetter) []any { return []any{r.JobID, r.Stage} })),
		table(tableServers, unique(func(r *Server) []any { return []any{r.ID} })),
		table(tableDeletions, unique(func(r *Deletion) []any { return []any{string(r.Kind), r.ID} })),
		table(tableCluster, unique(func(r *clusterRow) []any { return []any{r.Key} })),
		table(tableAudit, unique(func(r *api.AuditEntry) []any { return []any{r.Seq} })),
		table(tableAuditParts, unique(func(r *AuditPart) []any { return []any{r.First} })),
		table(tableRestores, unique(func(r *metaRow) []any { return []any{r.Key} })),
		table(tableMeta, unique(func(r *metaRow) []any { return []any{r.Key} })),
	} {
		s.Tables[t.Name] = t
	}
	return s
}
