package state

import (
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// gpuRow is the GPU time of attempts whose jobs were deleted. That of all others is computed from the
// attempts, so nothing is counted twice.
type gpuRow struct {
	Workspace string `json:"workspace"`
	Month     string `json:"month"` // such as 2026-12
	Seconds   int64  `json:"seconds"`
}

const monthFormat = "2006-01"

// monthOf returns the beginning of a month and of the next one.
func monthOf(t time.Time) (from, to time.Time) {
	t = t.UTC()
	from = time.Date(t.Year(), t.Month(), 1, 0, 0, 0, 0, time.UTC)
	return from, from.AddDate(0, 1, 0)
}

// gpuTime returns for how long an attempt held GPUs between two times, multiplied by their number.
func gpuTime(a *api.Attempt, from, to time.Time) time.Duration {
	if a.FinishedAt != nil && a.FinishedAt.Before(to) {
		to = *a.FinishedAt
	}
	if a.PlacedAt.After(from) {
		from = a.PlacedAt
	}
	return max(0, to.Sub(from)) * time.Duration(len(a.Devices.GPUs))
}

// keepGPUTime records the GPU time of a job that is being deleted.
func (m *mutation) keepGPUTime(workspace string, attempts []*attemptRow) {
	for _, a := range attempts {
		if len(a.Devices.GPUs) == 0 || a.FinishedAt == nil {
			continue
		}
		for from, to := monthOf(a.PlacedAt); from.Before(*a.FinishedAt); from, to = monthOf(to) {
			row := gpuRow{Workspace: workspace, Month: from.Format(monthFormat)}
			if have := tableGPUTime.get(m, row.Workspace, row.Month); have != nil {
				row = *have
			}
			row.Seconds += int64(gpuTime(&a.Attempt, from, to).Round(time.Second) / time.Second)
			tableGPUTime.put(m, &row)
		}
	}
}

// GPUTime returns the GPU time that the workspaces of a view have used in the month of now until then.
// Two GPUs for an hour are two hours.
func (v View) GPUTime(now time.Time) time.Duration {
	txn := v.begin()
	from, _ := monthOf(now)
	total := time.Duration(0)
	for row := range tableGPUTime.each(txn) {
		if row.Month == from.Format(monthFormat) {
			total += time.Duration(row.Seconds) * time.Second
		}
	}
	for a := range tableAttempts.each(txn) {
		if len(a.Devices.GPUs) > 0 {
			total += gpuTime(&a.Attempt, from, now)
		}
	}
	return total
}

// RunningJobs returns the number of jobs per workspace that have started and not ended.
func (v View) RunningJobs() map[string]int {
	running, known := map[string]int{}, map[string]bool{}
	txn := v.begin()
	add := func(id string) {
		if known[id] {
			return
		}
		known[id] = true
		if j := tableJobs.get(txn, id); j != nil && j.State == api.JobRunning {
			running[HomeOf(j.Workspace)]++
		}
	}
	v.EachLive(func(a *api.Attempt) { add(a.JobID) })
	v.EachReady(func(j *api.Job, _ *api.Stage) { add(j.ID) }) // between two stages, or before a retry
	return running
}
