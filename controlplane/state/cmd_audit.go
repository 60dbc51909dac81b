package state

import (
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// RecordAudit appends events to the audit log that no command stands for, such as refused requests.
type RecordAudit struct {
	Events []api.AuditEvent `json:"events"`
}

func init() { register[RecordAudit](protocol{version: 1, since: 1}) }

func (RecordAudit) Kind() string { return "record_audit" }

func (RecordAudit) object() string { return "" }

func (RecordAudit) within(View) error { return nil }

func (RecordAudit) audit(*api.AuditEvent) bool { return false }

func (c RecordAudit) apply(m *mutation) (Result, error) {
	for _, e := range c.Events {
		m.audit(e)
	}
	return Result{Created: true}, nil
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

func init() { register[ArchiveAudit](protocol{version: 1, since: 1}) }

func (ArchiveAudit) Kind() string { return "archive_audit" }

func (ArchiveAudit) object() string { return "" }

func (ArchiveAudit) within(View) error { return nil }

func (ArchiveAudit) audit(*api.AuditEvent) bool { return false }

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
