package nodeagent

import (
	"io/fs"
	"path/filepath"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/nodeagent/stagefile"
)

// fullDiskTexts are what programs print when a disk or a quota is full.
var fullDiskTexts = []string{"no space left on device", "No space left on device", "disk quota exceeded", "Disk quota exceeded"}

// diskFull returns the error for a full disk.
func diskFull(format string, args ...any) *api.StageError {
	e := failure(contract.ClassResources, contract.CodeDiskFull, format, args...)
	e.Hint = "free disk space on the node, or run the stage elsewhere"
	return e
}

// handleFullDisk makes room for the agent's own files after a full disk has ended an attempt, and
// records how much space the attempt had used. The scheduler looks for a node with more.
func (r *runner) handleFullDisk(e *api.StageError) {
	if e == nil || e.Code != contract.CodeDiskFull {
		return
	}
	if e.DiskBytes == 0 {
		e.DiskBytes = diskUsage(r.p.root) + diskUsage(r.a.checkpointDir(r.as))
	}
	for _, dir := range []string{r.p.scratch(), r.p.out(), r.p.in()} {
		if err := stagefile.RemoveAll(dir); err != nil {
			r.log.Warn("cannot delete files of an attempt that filled the disk", "error", err)
		}
	}
	r.a.collect(time.Now(), true)
}

// diskUsage returns the total size of the files in a folder.
func diskUsage(dir string) (bytes int64) {
	_ = filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return nil // files may vanish meanwhile
		}
		if info, err := d.Info(); err == nil {
			bytes += info.Size()
		}
		return nil
	})
	return bytes
}
