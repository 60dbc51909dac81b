package state

import (
	"bytes"
	"encoding/json"
)

// Command is one change of the state. The set is closed: each command is in a file cmd_*.go of this
// package, and registers itself there. Names are verb and noun, as in the routes and the CLI.
type Command interface {
	// Kind is the command's name in the log. It never changes.
	Kind() string
	// object tells the audit log what the command changes, as KIND/ID. It is empty if the command
	// changes many things, or only does the servers' own bookkeeping.
	object() string
	// within returns ErrNotFound if the command would change something outside the workspaces of v. It
	// returns nil if what it changes belongs to the mesh: then its route must check the caller's role.
	within(v View) error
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

// checkID refuses ids that would be ambiguous in index keys.
func checkID(field, id string) error {
	if id == "" {
		return invalid(field, "is required")
	}
	if len(id) > 256 {
		return invalid(field, "is %d bytes long, at most 256 are allowed", len(id))
	}
	for _, c := range []byte(id) {
		if c < 0x20 || c == 0x7f {
			return invalid(field, "contains the control character %#x", c)
		}
	}
	return nil
}

// valueOr returns an optional field of a command, or the current value if the field is nil.
func valueOr[T any](field *T, present T) T {
	if field == nil {
		return present
	}
	return *field
}

func sameJSON(a, b any) bool {
	x, errX := json.Marshal(a)
	y, errY := json.Marshal(b)
	return errX == nil && errY == nil && bytes.Equal(x, y)
}
