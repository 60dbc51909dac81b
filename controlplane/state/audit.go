package state

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// RecordAudit appends events to the audit log that no command stands for, such as refused requests.
type RecordAudit struct {
	Events []api.AuditEvent `json:"events"`
}

// ArchiveAudit records that the oldest entries of the audit log are in the object store, and removes
// them here. If the part does not follow the last recorded one, another leader was faster: the
// command then changes nothing and returns no error (Created is false).
type ArchiveAudit struct {
	Part AuditPart `json:"part"`
}

// AuditPart is a part of the audit log in the object store.
type AuditPart struct {
	First uint64 `json:"first"` // number of its first entry
	Last  uint64 `json:"last"`
	// From and Until are the times of its oldest and its newest entry.
	From  time.Time    `json:"from"`
	Until time.Time    `json:"until"`
	File  api.Artifact `json:"file"`
}

// Kind implements Command.
func (RecordAudit) Kind() string { return "record_audit" }

// Kind implements Command.
func (ArchiveAudit) Kind() string { return "archive_audit" }

// attributed is a command together with who sent it. The state appends an entry to the audit log in
// the same transaction, also if it refuses the command. In the log it is the command itself, with the
// event beside it.
type attributed struct {
	Command
	by api.AuditEvent
}

type actorKey struct{}

// WithActor returns a context whose commands go into the audit log. The event says who sends them, and
// may be completed until then.
func WithActor(ctx context.Context, by *api.AuditEvent) context.Context {
	return context.WithValue(ctx, actorKey{}, by)
}

// Actor returns the event of WithActor, or nil.
func Actor(ctx context.Context) *api.AuditEvent {
	by, _ := ctx.Value(actorKey{}).(*api.AuditEvent)
	return by
}

// Attribute adds to a command who sends it, if the context says so. The object is determined here and
// not when the command is applied, because servers of different releases could disagree.
func Attribute(ctx context.Context, c Command) Command {
	by := Actor(ctx)
	if by == nil {
		return c
	}
	e := *by
	e.Object = objectOf(c)
	switch c := c.(type) {
	case RecordAudit, ArchiveAudit:
		return c
	case EnrolNode: // the caller has no token that would let it do anything else
		if c.TokenID == "" {
			return c // a known node renews its credential
		}
		e.TokenID, e.Name = c.TokenID, c.Name
	case OpenSession:
		e.UserID, e.TokenID = c.Session.UserID, c.Session.Parent // its name is what the program calls itself
	}
	if e.Action == "" {
		e.Action = strings.ReplaceAll(c.Kind(), "_", "-")
	}
	return attributed{c, e}
}

// objectOf returns what a command changes, as KIND/ID.
func objectOf(c Command) string {
	switch c := c.(type) {
	case conditional:
		return objectOf(c.Command)
	case CreateJob:
		return "job/" + c.Spec.ID
	case CancelJob:
		return "job/" + c.JobID
	case ResumeJob:
		return "job/" + c.JobID
	case DeleteJob:
		return "job/" + c.JobID
	case DeleteCheckpoints:
		return "job/" + c.JobID
	case Describe:
		return string(c.Of) + "/" + c.ID
	case CreateDataset:
		return "dataset/" + c.Dataset.ID
	case DeleteDataset:
		return "dataset/" + c.ID
	case CreateModel:
		return "model/" + c.Model.Name
	case DeleteModel:
		return "model/" + c.Name
	case CreateToken:
		return "token/" + c.Token.ID
	case RevokeToken:
		return "token/" + c.ID
	case UseToken:
		return "server/" + c.By
	case OpenSession:
		return "session/" + c.Session.ID
	case EnrolNode:
		return "node/" + c.NodeID
	case ApproveNode:
		return "node/" + c.NodeID
	case RemoveNode:
		return "node/" + c.NodeID
	case SetDrain:
		return "node/" + c.NodeID
	case SetNodeWorkspaces:
		return "node/" + c.NodeID
	case CreateUser:
		return "user/" + c.User.ID
	case ChangeUser:
		return "user/" + c.ID
	case DeleteUser:
		return "user/" + c.ID
	case PutWorkspace:
		return "workspace/" + c.Name
	case SetMember:
		return "workspace/" + c.Workspace
	case DeleteWorkspace:
		return "workspace/" + c.Name
	case SetProvider:
		return "cluster/provider"
	case AddSigningKey:
		return "cluster/signing-key"
	case SetClusterSettings:
		return "cluster/settings"
	case SetStores:
		return "cluster/stores"
	case ChangeGossipKey:
		return "cluster/gossip-key"
	case SetBackupSchedule:
		return "cluster/backups"
	case RecordBackup:
		return "backup/" + c.Backup.Name
	}
	return ""
}

// refusal says why the state refused a command. It is not the error's message, which may differ
// between releases.
func refusal(err error) string {
	for _, known := range []error{ErrNotFound, ErrInUse, ErrConflict, ErrStaleFence, ErrInvalid, ErrChanged} {
		if errors.Is(err, known) {
			return known.Error()
		}
	}
	return api.AuditDone
}

// audit appends an event to the audit log.
func (m *mutation) audit(e api.AuditEvent) {
	last := m.lastAudit()
	row := api.AuditEntry{Seq: last.Seq + 1, Index: m.index, AuditEvent: e, Previous: last.Hash}
	row.Hash = row.Sum()
	tableAudit.put(m, &row)
}

// lastAudit returns the newest entry, which is never archived.
func (m *mutation) lastAudit() api.AuditEntry {
	if e := first(tableAudit.backward(m)); e != nil {
		return *e
	}
	return api.AuditEntry{}
}

func (c RecordAudit) apply(m *mutation) (Result, error) {
	for _, e := range c.Events {
		m.audit(e)
	}
	return Result{Created: true}, nil
}

func (c ArchiveAudit) apply(m *mutation) (Result, error) {
	next := uint64(1)
	if newest := first(tableAuditParts.backward(m)); newest != nil {
		next = newest.Last + 1
	}
	if c.Part.First != next {
		return Result{}, nil
	}
	if newest := m.lastAudit().Seq; c.Part.Last < c.Part.First || c.Part.Last >= newest {
		return Result{}, invalid("part", "has the entries %d to %d, but the newest is %d", c.Part.First, c.Part.Last, newest)
	}
	for _, e := range tableAudit.all(m) {
		if e.Seq > c.Part.Last {
			break
		}
		tableAudit.remove(m, e)
	}
	tableAuditParts.put(m, &c.Part)
	return Result{Created: true}, nil
}

// AuditEntries returns how many entries are not archived.
func (v View) AuditEntries() int {
	txn := v.begin()
	oldest, newest := first(tableAudit.each(txn)), first(tableAudit.backward(txn))
	if oldest == nil {
		return 0
	}
	return int(newest.Seq-oldest.Seq) + 1
}

// AuditLog returns the entries that are not archived, oldest first, and the archived parts.
func (v View) AuditLog() (entries []api.AuditEntry, parts []AuditPart) {
	txn := v.begin()
	return tableAudit.list(txn), tableAuditParts.list(txn)
}

// keepAudit continues the audit log of a cluster whose state a backup replaces. If the cluster is new,
// the log of the backup continues instead, with the entries of the cluster after it.
func (m *mutation) keepAudit(cluster View) {
	own, parts := cluster.AuditLog()
	if len(own) == 0 {
		return
	}
	last, known := m.lastAudit(), len(parts) > 0
	for _, e := range own {
		known = known || e.Seq == last.Seq && e.Hash == last.Hash // the backup is of this cluster
	}
	if !known && last.Seq > 0 {
		for _, e := range own {
			if have := tableAudit.get(m, e.Seq); have == nil || have.Hash != e.Hash {
				m.audit(e.AuditEvent)
			}
		}
		return
	}
	tableAudit.removeAll(m)
	tableAudit.copyFrom(m, cluster)
	tableAuditParts.removeAll(m)
	tableAuditParts.copyFrom(m, cluster)
}
