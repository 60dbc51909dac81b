package state

import (
	"errors"
	"fmt"
)

// Sentinels of domain errors, for errors.Is. A domain error is a regular result of a
// command: every server returns the same one for the same entry.
var (
	ErrNotFound   = errors.New("not found")
	ErrConflict   = errors.New("conflict")
	ErrStaleFence = errors.New("stale fence")
	ErrInvalid    = errors.New("invalid")
	// ErrChanged is returned for a command of IfUnchanged.
	ErrChanged = errors.New("changed")
	// ErrInUse is an ErrConflict that Dependents or Force can resolve.
	ErrInUse = fmt.Errorf("in use: %w", ErrConflict)
)

// ErrUnknownCommand is returned for an entry of an unknown kind or version: this program
// is older than the cluster. The server must stop, because if it skipped the entry its
// state would diverge.
var ErrUnknownCommand = errors.New("unknown command")

// Error is a domain error with a message for users.
type Error struct {
	// Sentinel is one of the errors above.
	Sentinel error
	// Field is the invalid field of the request, if Sentinel is ErrInvalid.
	Field   string
	Message string
}

func (e *Error) Error() string {
	if e.Field != "" {
		return e.Field + ": " + e.Message
	}
	return e.Message
}

// Unwrap returns the sentinel.
func (e *Error) Unwrap() error { return e.Sentinel }

func notFound(format string, args ...any) error {
	return &Error{Sentinel: ErrNotFound, Message: fmt.Sprintf(format, args...)}
}

func conflict(format string, args ...any) error {
	return &Error{Sentinel: ErrConflict, Message: fmt.Sprintf(format, args...)}
}

func inUse(format string, args ...any) error {
	return &Error{Sentinel: ErrInUse, Message: fmt.Sprintf(format, args...)}
}

func staleFence(format string, args ...any) error {
	return &Error{Sentinel: ErrStaleFence, Message: fmt.Sprintf(format, args...)}
}

func invalid(field, format string, args ...any) error {
	return &Error{Sentinel: ErrInvalid, Field: field, Message: fmt.Sprintf(format, args...)}
}

// isDomain reports whether an error is a domain error.
func isDomain(err error) bool {
	_, ok := errors.AsType[*Error](err)
	return ok
}
