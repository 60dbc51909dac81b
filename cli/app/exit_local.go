package app

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"strings"
	"syscall"

	"github.com/tunemesh/tunemesh/api/contract"
)

// explainLocal describes an error of this machine: a full disk, a file, a listen
// address. It returns nil for other errors. Call it before explainNetwork:
// syscall.Errno has the methods of net.Error, so errors.As takes a disk error for a
// network error.
func explainLocal(err error) *Error {
	var listen *net.OpError
	var address *net.AddrError
	switch {
	case IsDiskFull(err):
		return explainDiskFull(err)
	case errors.As(err, &listen) && listen.Op == "listen":
		return explainListen(err)
	case errors.As(err, &address) && listen == nil: // from parsing an address flag
		return explainListen(err)
	case errorPath(err) != "":
		return &Error{Code: ExitInternal, Title: err.Error(), Cause: err}
	}
	return nil
}

// IsDiskFull reports whether a disk is full or the user's quota is exceeded.
func IsDiskFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// DiskFull returns an error about a full disk.
func DiskFull(hint, format string, args ...any) error {
	return &Error{Code: ExitInternal, Title: fmt.Sprintf(format, args...), Hint: hint}
}

func explainDiskFull(err error) *Error {
	f := &Error{Code: ExitInternal, Title: "the disk is full", Hint: "free some space, or choose a folder on another disk", Cause: err}
	if errors.Is(err, syscall.EDQUOT) {
		f.Title = "the disk quota of this user is exceeded"
	}
	if path := errorPath(err); path != "" {
		f.Title += ": cannot write " + path
	}
	return f
}

// explainListen keeps the error's full text, which says what tried to listen and
// often which flag has the address.
func explainListen(err error) *Error {
	f := &Error{Code: ExitUsage, Title: err.Error(), Cause: err}
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		f.Hint = "stop the program that uses the port, or choose another port; port 0 picks a free one"
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		f.Hint = "this machine does not have that address: use 127.0.0.1 for local connections only, 0.0.0.0 for connections from anywhere"
	case errors.Is(err, fs.ErrPermission):
		f.Hint = "choose port 1024 or above: lower ports need administrator rights"
	default:
		f.Hint = "write the listen address as HOST:PORT, such as 127.0.0.1:7700; port 0 picks a free port"
	}
	return f
}

// errorPath returns the path in a file system error, or "".
func errorPath(err error) string {
	var pe *fs.PathError
	var le *os.LinkError
	switch {
	case errors.As(err, &pe):
		return pe.Path
	case errors.As(err, &le):
		return le.New
	}
	return ""
}

// Listen listens on a TCP address. Errors name the
// flag that the address came from.
func Listen(flag, address string) (net.Listener, error) {
	l, err := net.Listen("tcp", address)
	if err == nil {
		return l, nil
	}
	f := explainListen(err)
	f.Title = "cannot listen on " + Clip(address) + ": " + Reason(err)
	if errors.Is(err, syscall.EADDRINUSE) {
		f.Title = "another program already listens on " + Clip(address)
	}
	f.Title += " (" + flag + ")"
	return nil, f
}

// InvalidInput converts an error of the trainer to a usage error about the user's file, model or config.
// It returns other errors, and nil, unchanged.
func InvalidInput(err error) error {
	const settings = "see docs/config.md for all settings and their values"
	if field, ok := errors.AsType[contract.FieldError](err); ok {
		return Invalid(settings, "config %s %s", field.Field, field.Message)
	}
	var e *contract.Error
	if !errors.As(err, &e) {
		return err
	}
	place := e.File
	if e.Row > 0 {
		place += fmt.Sprintf(", row %d", e.Row)
	}
	if e.Column != "" {
		place += fmt.Sprintf(", column %q", e.Column)
	}
	switch {
	case place != "":
		return Invalid(e.Hint, "%s: %s", strings.TrimPrefix(place, ", "), e.Message)
	case e.Code == "INVALID_CONFIG" && e.Field != "": // the message continues after the field's name
		return Invalid(cmp.Or(e.Hint, settings), "config %s %s", e.Field, e.Message)
	case e.Class == contract.ClassConfig && e.Field != "":
		return Invalid(cmp.Or(e.Hint, settings), "%s (config %s)", e.Message, e.Field)
	}
	return Invalid(e.Hint, "%s", e.Message)
}
