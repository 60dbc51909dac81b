package state

import (
	"strings"

	"github.com/hashicorp/go-memdb"

	"github.com/tunemesh/tunemesh/api"
)

// The tables and their indexes. The names of the tables are also those in snapshots.
var (
	tableJobs      = newTable("jobs", func(r *jobRow) key { return key{r.ID} })
	jobsByCreation = tableJobs.by("created", func(r *jobRow) (key, bool) { return key{r.CreatedAt, r.ID}, true })
	jobsByChange   = tableJobs.by("changed", func(r *jobRow) (key, bool) { return key{r.Index}, true })
	servingJobs    = tableJobs.by("serving", func(r *jobRow) (key, bool) { return key{r.CreatedAt, r.ID}, r.Serves() })

	tableStages       = newTable("stages", func(r *stageRow) key { return key{r.JobID, uint64(r.Pos)} })
	stagesByName      = tableStages.by("name", func(r *stageRow) (key, bool) { return key{r.JobID, r.Name}, true })
	readyStages       = tableStages.by("ready", func(r *stageRow) (key, bool) { return key{""}, r.State == api.StageReady })
	unpublishedStages = tableStages.by("unpublished", func(r *stageRow) (key, bool) {
		return key{""}, r.State == api.StageSucceeded && !r.Published
	})

	tableAttempts = newTable("attempts", func(r *attemptRow) key { return key{r.Fence} })
	attemptsByJob = tableAttempts.by("job", func(r *attemptRow) (key, bool) { return key{r.JobID}, true })
	liveAttempts  = tableAttempts.by("live", func(r *attemptRow) (key, bool) { return key{r.NodeID}, !r.State.Terminal() })

	tableTokens    = newTable("tokens", func(r *api.Token) key { return key{r.ID} })
	tokensByNode   = tableTokens.by("node", func(r *api.Token) (key, bool) { return key{r.NodeID}, r.NodeID != "" })
	tokensByParent = tableTokens.by("parent", func(r *api.Token) (key, bool) { return key{r.Parent}, r.Parent != "" })
	tokensByUser   = tableTokens.by("user", func(r *api.Token) (key, bool) { return key{r.UserID}, r.UserID != "" })
	tokensByHash   = tableTokens.by("hash", func(r *api.Token) (key, bool) { return key{string(r.Hash)}, len(r.Hash) > 0 })

	tableUsers      = newTable("users", func(r *userRow) key { return key{r.ID} })
	usersByEmail    = tableUsers.by("email", func(r *userRow) (key, bool) { return key{strings.ToLower(r.Email)}, r.Email != "" })
	usersByIdentity = tableUsers.by("identity", func(r *userRow) (key, bool) {
		if r.Identity == nil {
			return nil, false
		}
		return key{r.Identity.Issuer, r.Identity.Subject}, true
	})

	tableTransitions = newTable("transitions", func(r *Transition) key { return key{r.JobID, r.Number} })
	tableDesired     = newTable("desired", func(r *desiredRow) key { return key{r.NodeID} })
	tableDatasets    = newTable("datasets", func(r *api.Dataset) key { return key{r.ID} })
	tableModels      = newTable("models", func(r *api.Model) key { return key{r.Name} })
	tableNodes       = newTable("nodes", func(r *api.Node) key { return key{r.ID} })
	tableWorkspaces  = newTable("workspaces", func(r *api.Workspace) key { return key{r.Name} })
	tableGPUTime     = newTable("gpu_time", func(r *gpuRow) key { return key{r.Workspace, r.Month} })
	tableRevoked     = newTable("revoked", func(r *revokedRow) key { return key{r.ID} })
	tableDead        = newTable("dead_letters", func(r *api.DeadLetter) key { return key{r.JobID, r.Stage} })
	tableServers     = newTable("servers", func(r *Server) key { return key{r.ID} })
	tableDeletions   = newTable("deletions", func(r *Deletion) key { return key{string(r.Kind), r.ID} })
	tableCluster     = newTable("cluster", func(r *clusterRow) key { return key{r.Key} })
	tableAudit       = newTable("audit", func(r *api.AuditEntry) key { return key{r.Seq} })
	tableAuditParts  = newTable("audit_parts", func(r *AuditPart) key { return key{r.First} })
	tableMeta        = newTable("meta", func(r *metaRow) key { return key{r.Key} })
	// tableRestores counts the restores on this server. It is not replicated.
	tableRestores = newTable("restores", func(r *metaRow) key { return key{r.Key} })
)

// replicated lists the tables in the order of a snapshot. A new table belongs here, and in rows.show
// if anybody but an admin of the mesh may see it.
var replicated = []anyTable{
	tableMeta, tableCluster, tableServers, tableTokens, tableUsers, tableWorkspaces, tableGPUTime, tableRevoked,
	tableDatasets, tableModels, tableNodes, tableDesired, tableJobs, tableStages, tableAttempts, tableTransitions,
	tableDead, tableDeletions, tableAuditParts, tableAudit,
}

func schema() *memdb.DBSchema {
	s := &memdb.DBSchema{Tables: map[string]*memdb.TableSchema{tableRestores.table: tableRestores.schema()}}
	for _, t := range replicated {
		s.Tables[t.schema().Name] = t.schema()
	}
	return s
}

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
		// Continues lists the jobs whose tuned models the job continues to train, or serves.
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

// Keys of tableMeta and tableRestores.
const (
	metaIndex      = "index"
	metaMinVersion = "min_version"
	metaRestores   = "restores"
)
