//go:build unix

package worker

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tunemesh/tunemesh/internal/wait"
)

// lockFolder waits until no other worker on this machine fills the cache: two that download the same
// file would damage it. The kernel releases the lock when the process exits.
func lockFolder(ctx context.Context, dir string) (release func(), err error) {
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(filepath.Join(dir, "cache.lock"), os.O_RDWR|os.O_CREATE, 0o640)
	if err != nil {
		return nil, err
	}
	for {
		err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
		if err == nil {
			return func() { _ = f.Close() }, nil
		}
		if ctx.Err() != nil || !errors.Is(err, unix.EWOULDBLOCK) {
			return nil, errors.Join(context.Cause(ctx), err, f.Close())
		}
		_ = wait.Sleep(ctx, 200*time.Millisecond)
	}
}
