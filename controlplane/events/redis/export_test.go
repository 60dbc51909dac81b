package redis

import (
	"testing"
	"time"
)

// WaitForever takes away the timeouts of reads for one test. A call that relies on them then hangs,
// which a test notices without measuring time.
func WaitForever(t *testing.T) {
	oldBlock, oldTimeout := block, ioTimeout
	block, ioTimeout = 24*time.Hour, 24*time.Hour
	t.Cleanup(func() { block, ioTimeout = oldBlock, oldTimeout })
}
