//go:build !linux && !darwin

package stagefile

import (
	"io/fs"
	"math"
	"os"
)

// NextData returns at: stages do not run on this platform, so nothing looks for holes.
func NextData(_ *os.File, at int64) int64 { return at }

// OnDisk returns a file's size in bytes.
func OnDisk(info fs.FileInfo) int64 { return info.Size() }

func nextHole(*os.File, int64) int64 { return math.MaxInt64 }
func idOf(fs.FileInfo) fileID        { return fileID{} }
func isOwn(fs.FileInfo) bool         { return false }
