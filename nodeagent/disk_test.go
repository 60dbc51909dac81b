//go:build linux

package nodeagent_test

import (
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/nodeagent"
)

// smallDisk returns the configuration of an agent whose disk has only a few bytes.
func smallDisk(t *testing.T, size string) nodeagent.Config {
	t.Helper()
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size="+size); err != nil {
		t.Skipf("cannot mount a small disk: %v (run as root)", err)
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(dir, syscall.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
	c := config(dir)
	c.MinFreeBytes = 1
	return c
}

// checkpoints lists the local checkpoints of an attempt's stage.
func checkpoints(t *testing.T, c nodeagent.Config, as api.Assignment) (names []string) {
	t.Helper()
	entries, err := os.ReadDir(filepath.Join(c.Dir, "jobs", as.JobID, "checkpoints", as.Stage.Name))
	if err != nil && !os.IsNotExist(err) {
		t.Fatal(err)
	}
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}

func TestANodeKeepsTwoUploadedCheckpointsAndWhatTheStageNeeds(t *testing.T) {
	p, c := newPlane(t), config(t.TempDir())
	c.StopGrace = 100 * time.Millisecond
	as := builtin(60, `{"lines":40,"every":5,"pause_ms":5,"best":"step_10","hang":true}`)
	p.assign(as)
	run(t, p, c)
	p.until("all checkpoints are known", func() bool { return len(p.checkpoints[60]) == 8 })
	want := []string{"step_10", "step_35", "step_40"}
	p.until("old ones are deleted", func() bool { return slices.Equal(checkpoints(t, c, as), want) })
	p.cancel(60)
	p.ended(60)

	// The next attempt knows what the first one has uploaded.
	as = builtin(61, `{"lines":45,"every":5,"hang":true}`)
	p.assign(as)
	p.until("its checkpoint is known", func() bool { return len(p.checkpoints[61]) == 1 })
	want = []string{"step_40", "step_45"}
	p.until("old ones are deleted", func() bool { return slices.Equal(checkpoints(t, c, as), want) })
	p.cancel(61)
	p.ended(61)

	as = builtin(62, `{"lines":46}`)
	p.assign(as)
	if r := p.ended(62); r.State != api.AttemptSucceeded {
		t.Errorf("%+v", r)
	}
	p.until("a finished stage leaves none", func() bool { return len(checkpoints(t, c, as)) == 0 })
}

func TestSixtyCheckpointsFitOnASmallDisk(t *testing.T) {
	p, c := newPlane(t), smallDisk(t, "20m")
	p.assign(builtin(63, `{"lines":60,"every":1,"most":20,"weights":500000}`))
	run(t, p, c)
	if r := p.ended(63); r.State != api.AttemptSucceeded {
		t.Errorf("%+v, %+v", r, r.Error)
	}
}

func TestAFullDiskIsReportedAndSurvived(t *testing.T) {
	p, c := newPlane(t), smallDisk(t, "20m")
	ballast := filepath.Join(c.Dir, "ballast")
	if err := os.WriteFile(ballast, make([]byte, 15<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	p.assign(builtin(64, `{"lines":40,"every":10,"pause_ms":5,"weights":2000000,"best":"step_10"}`))
	run(t, p, c)
	r := p.ended(64)
	if r.State != api.AttemptFailed || r.Error.Code != api.CodeDiskFull || !r.Error.KeepsTries() ||
		!r.Error.Retryable || r.Error.DiskBytes < 2_000_000 || r.Error.Hint == "" {
		t.Fatalf("%+v, %+v", r, r.Error)
	}
	if err := os.Remove(ballast); err != nil {
		t.Fatal(err)
	}
	p.assign(builtin(65, `{"lines":40,"every":10}`))
	if r := p.ended(65); r.State != api.AttemptSucceeded || string(r.Output) == "" {
		t.Errorf("with free space again: %+v, %+v", r, r.Error)
	}
}
