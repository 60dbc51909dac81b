//go:build unix

package weights

import (
	"os"

	"golang.org/x/sys/unix"
)

// mapFile maps size bytes of f read-only. The mapping is shared, so several stages on
// one node use a single copy of a base model in memory.
func mapFile(f *os.File, size int) ([]byte, func() error, error) {
	b, err := unix.Mmap(int(f.Fd()), 0, size, unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return nil, nil, err
	}
	return b, func() error { return unix.Munmap(b) }, nil
}

// dropPages tells the system that mapped bytes, which start at a page boundary, are not
// needed for now. The next read loads them from the file again. An error is harmless:
// the process only keeps more memory.
func dropPages(b []byte) { _ = unix.Madvise(b, unix.MADV_DONTNEED) }
