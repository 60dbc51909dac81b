package state

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/tunemesh/tunemesh/api"
)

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
	if own, ok := c.(auditor); ok && !own.audit(&e) {
		return c
	}
	e.Object, e.Action = c.object(), cmp.Or(e.Action, strings.ReplaceAll(c.Kind(), "_", "-"))
	return attributed{c, e}
}

// auditor is one of the few commands that need more than the usual entry in the audit log, or none.
type auditor interface {
	// audit completes the command's entry, and reports whether there should be one.
	audit(e *api.AuditEvent) bool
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
