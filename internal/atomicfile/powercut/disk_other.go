//go:build !linux

package powercut

import "testing"

// Disk is a file system whose power can be cut.
type Disk struct{ Dir string }

// NewDisk skips the test.
func NewDisk(t testing.TB) *Disk {
	t.Helper()
	t.Skip("skipping power cut: it needs Linux")
	return nil
}

// Cut is never called here.
func (d *Disk) Cut() {}
