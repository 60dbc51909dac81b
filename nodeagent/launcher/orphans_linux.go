package launcher

import (
	"context"
	"os"
	"strconv"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/tunemesh/tunemesh/internal/wait"
)

// ReapOrphans reaps orphaned processes until ctx ends, if the kernel hands them to this process:
// because it is the first process of a container, or a child subreaper (prctl(2)). Otherwise it
// returns at once.
//
// The program waits for its own children as soon as it has started them. So a zombie that is there
// in two rounds is an orphan that nobody else waits for.
func ReapOrphans(ctx context.Context, every time.Duration) {
	if !adopts() {
		return
	}
	before := map[int]string{}
	for wait.Sleep(ctx, every) == nil {
		now := zombies()
		for pid, start := range now {
			if before[pid] == start {
				_, _ = unix.Wait4(pid, nil, unix.WNOHANG, nil)
			}
		}
		before = now
	}
}

// adopts reports whether the kernel makes orphans the children of this process.
func adopts() bool {
	var subreaper int32
	err := unix.Prctl(unix.PR_GET_CHILD_SUBREAPER, uintptr(unsafe.Pointer(&subreaper)), 0, 0, 0)
	return os.Getpid() == 1 || err == nil && subreaper != 0
}

// zombies returns the start times of this process's children that have exited, by PID.
func zombies() map[int]string {
	found := map[int]string{}
	parent := strconv.Itoa(os.Getpid())
	for _, pid := range allPIDs() {
		if fields, err := statFields(pid); err == nil && fields[0] == "Z" && fields[1] == parent {
			found[pid] = fields[19]
		}
	}
	return found
}
