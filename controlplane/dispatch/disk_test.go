package dispatch_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

func TestAStageThatFilledADiskWaitsForMoreSpace(t *testing.T) {
	inBubble(t, func(r *rig) {
		r.register("n1", 4)
		free := int64(95 << 20)
		heartbeats := func(n int) {
			for range n {
				var fences []uint64
				for _, a := range r.store.AttemptsOnNode("n1") {
					fences = append(fences, a.Fence)
				}
				if _, err := r.d.Heartbeat("n1", api.Heartbeat{Fences: fences, Digest: "d1", Load: api.NodeLoad{DiskFreeBytes: free}}); err != nil {
					t.Fatal(err)
				}
				time.Sleep(5 * time.Second)
			}
			r.waitForLoops()
		}
		r.job("j", stage("a", "custom"))
		heartbeats(1)
		s := r.wantStage("j", "a", api.StageRunning)
		free = 90 << 20
		heartbeats(1)
		full := &api.StageError{Class: "resources", Code: api.CodeDiskFull,
			Message: "no space left on device", DiskBytes: 80 << 20, Retryable: true}
		if err := r.d.Report(context.Background(), s.Fence, api.AttemptReport{State: api.AttemptFailed, Error: full}); err != nil {
			t.Fatal(err)
		}
		heartbeats(12)
		s = r.wantStage("j", "a", api.StageReady)
		if why := r.d.WaitReason("j", "a"); s.Tries != 0 || s.Attempt != 1 ||
			!strings.Contains(why, "100 MiB of free disk space; closest: n1 (90 MiB free)") {
			t.Errorf("after %d tries and %d attempts it waits because %s", s.Tries, s.Attempt, why)
		}
		free = 200 << 20
		heartbeats(1)
		s = r.wantStage("j", "a", api.StageRunning)

		// It needed more than anybody knew, so it asks for more than before.
		full.DiskBytes = 1
		if err := r.d.Report(context.Background(), s.Fence, api.AttemptReport{State: api.AttemptFailed, Error: full}); err != nil {
			t.Fatal(err)
		}
		if s := r.stage("j", "a"); s.NeedsDiskBytes != 150<<20 || s.Tries != 0 {
			t.Errorf("needs %d bytes after %d tries", s.NeedsDiskBytes, s.Tries)
		}
	})
}
