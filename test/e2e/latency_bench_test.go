package e2e

import (
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// BenchmarkSubmitToRunning measures the time from submitting a job to the agent's report that its
// first stage runs: two Raft entries with fsync, a placement, a long poll and two process starts.
// It submits one job at a time; TUNEMESH_JOBS is their number (default 20, and 200 for the
// published figure).
func BenchmarkSubmitToRunning(b *testing.B) {
	if os.Getenv("TUNEMESH_E2E") == "" {
		b.Skip("starts the real binary: run make build and set TUNEMESH_E2E=1")
	}
	jobs := 20
	if n, err := strconv.Atoi(os.Getenv("TUNEMESH_JOBS")); err == nil {
		jobs = n
	}
	m := newMesh(b)
	ds := m.upload("small.csv", []byte(smallCSV))
	spec := api.JobSpec{DatasetID: ds.ID,
		Pipeline: &api.Pipeline{Stages: []api.StageSpec{{Name: "only", Command: []string{"true"}, MaxAttempts: 1}}}}
	var waits []time.Duration
	for range b.N {
		for range jobs {
			before := time.Now()
			id := m.submit(spec).ID
			job := m.await(id, time.Minute)
			only := stage(b, job, "only")
			if only.StartedAt == nil {
				b.Fatalf("the stage never ran: %s", pretty(job))
			}
			waits = append(waits, only.StartedAt.Sub(before))
		}
	}
	slices.Sort(waits)
	ms := func(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
	b.ReportMetric(ms(waits[len(waits)/2]), "p50-ms")
	b.ReportMetric(ms(waits[len(waits)*99/100]), "p99-ms")
}
