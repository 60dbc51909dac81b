//go:build linux || darwin

package stagefile

import (
	"errors"
	"io/fs"
	"math"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// NextData returns the first offset from at on that is not in a hole; at most the end of the file. All
// bytes in between are zeros. It moves the offset of f, so use it with ReadAt.
func NextData(f *os.File, at int64) int64 {
	// Take the size first: what is appended after the search must not be skipped.
	info, err := f.Stat()
	if err != nil {
		return at
	}
	next, err := f.Seek(at, unix.SEEK_DATA)
	if errors.Is(err, unix.ENXIO) {
		return max(at, info.Size())
	}
	if err != nil { // the file system does not tell
		return at
	}
	return max(at, next)
}

// nextHole returns the first offset from at on that is in a hole, or at the end of the file or beyond.
func nextHole(f *os.File, at int64) int64 {
	next, err := f.Seek(at, unix.SEEK_HOLE)
	if errors.Is(err, unix.ENXIO) { // the file has shrunk
		return at
	}
	if err != nil {
		return math.MaxInt64
	}
	return max(at, next)
}

// OnDisk returns a file's size in bytes, or the disk space that it takes if that is less.
func OnDisk(info fs.FileInfo) int64 {
	if st, ok := info.Sys().(*syscall.Stat_t); ok {
		return min(info.Size(), st.Blocks*512)
	}
	return info.Size()
}

func idOf(info fs.FileInfo) fileID {
	if st, ok := info.Sys().(*syscall.Stat_t); ok {
		return fileID{uint64(st.Dev), st.Ino}
	}
	return fileID{}
}

func isOwn(info fs.FileInfo) bool {
	st, ok := info.Sys().(*syscall.Stat_t)
	return ok && int(st.Uid) == os.Geteuid()
}
