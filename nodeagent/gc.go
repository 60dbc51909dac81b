package nodeagent

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/shirou/gopsutil/v4/disk"

	"github.com/tunemesh/tunemesh/internal/wait"
	"github.com/tunemesh/tunemesh/nodeagent/stagefile"
)

// gcInterval is how often old jobs are deleted. gcMinAge is how long a job is always kept,
// however full the disk is: its next attempt may be about to start.
const (
	gcInterval = 10 * time.Minute
	gcMinAge   = time.Hour
)

// touchJob marks a job's folder as used now.
func (a *Agent) touchJob(job string, now time.Time) { _ = os.Chtimes(a.jobDir(job), now, now) }

// collectGarbage deletes the files of jobs without assignments, by age and earlier if the disk
// is nearly full.
func (a *Agent) collectGarbage(ctx context.Context) {
	for {
		free := int64(-1)
		if usage, err := disk.UsageWithContext(ctx, a.cfg.Dir); err == nil {
			free = int64(usage.Free)
		}
		a.collect(time.Now(), free >= 0 && free < a.cfg.MinFreeBytes)
		if wait.Sleep(ctx, gcInterval) != nil {
			return
		}
	}
}

// clearBroken deletes checkpoints that an agent was downloading when it was killed, and folders in
// which it was trying limits. It runs before this agent downloads any.
func (a *Agent) clearBroken() {
	left, _ := filepath.Glob(filepath.Join(a.cfg.Dir, "jobs", "*", "checkpoints", restorePattern))
	tried, _ := filepath.Glob(filepath.Join(a.cfg.Dir, "attempts", tryPattern))
	for _, dir := range append(left, tried...) {
		if err := stagefile.RemoveAll(dir); err != nil {
			a.cfg.Logger.Warn("cannot delete what an earlier agent left", "dir", dir, "error", err)
		}
	}
}

func (a *Agent) collect(now time.Time, diskLow bool) {
	busy := map[string]bool{}
	a.mu.Lock()
	for _, r := range a.runners {
		busy[r.as.JobID] = true
	}
	a.mu.Unlock()
	keep := a.cfg.KeepJobs
	if diskLow {
		keep = min(keep, gcMinAge)
		a.cfg.Logger.Warn("low on disk space; deleting cached inputs and old jobs", "dir", a.cfg.Dir)
		if err := a.cache.Trim(0); err != nil {
			a.cfg.Logger.Warn("cannot trim the cache", "error", err)
		}
	}
	entries, err := os.ReadDir(filepath.Join(a.cfg.Dir, "jobs"))
	if err != nil {
		a.cfg.Logger.Warn("cannot list old jobs", "error", err)
		return
	}
	entries = slices.DeleteFunc(entries, func(e os.DirEntry) bool { return !e.IsDir() || busy[e.Name()] })
	for _, e := range entries {
		info, err := e.Info()
		if err != nil || now.Sub(info.ModTime()) < keep {
			continue
		}
		a.cfg.Logger.Info("deleting old job", "job", e.Name())
		if err := stagefile.RemoveAll(a.jobDir(e.Name())); err != nil {
			a.cfg.Logger.Warn("cannot delete old job", "job", e.Name(), "error", err)
		}
	}
}
