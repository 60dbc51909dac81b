//go:build !linux

package sandbox

import "errors"

// Enter returns an error: only Linux can limit a process.
func (l Limits) Enter(int) error { return errors.New("sandbox: not supported on this platform") }

// DieWith does nothing: only Linux has a parent-death signal.
func DieWith(int) error { return nil }
