//go:build unix

package hub

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
)

// lock prevents a second process from downloading into the same folder. The system releases the
// lock when the process ends.
func lock(dir string) (unlock func(), err error) {
	f, err := os.OpenFile(filepath.Join(dir, ".lock"), os.O_CREATE|os.O_RDWR, 0o644)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		f.Close()
		return nil, &Error{Message: fmt.Sprintf("another process is downloading the same model to %s", dir),
			Hint: "wait for it, or set another --cache-dir"}
	}
	return func() { f.Close() }, nil
}
