package dispatch_test

import (
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// withSilentNode runs a test in which n1 runs the stage a of job j, without a grace period. It has just
// sent its last heartbeat, and its poll is waiting.
func withSilentNode(t *testing.T, test func(r *rig, fence uint64, poll <-chan struct{})) {
	inBubble(t, func(r *rig) {
		r.beating("n1", 4)
		r.job("j", stage("a", "custom"))
		fence := r.running("j", "a")
		r.beat("n1")
		delete(r.beats, "n1")
		test(r, fence, r.d.Polling("n1"))
	})
}

func (r *rig) wantNode(status api.NodeStatus, fence uint64, attempt api.AttemptState) {
	r.t.Helper()
	n := api.Node{ID: "n1"}
	r.d.FillNode(&n)
	if a := r.attempt(fence); n.Status != status || a.State != attempt {
		r.t.Fatalf("the node is %s and its attempt %s, want %s and %s", n.Status, a.State, status, attempt)
	}
}

func closed(ch <-chan struct{}) bool {
	select {
	case <-ch:
		return true
	default:
		return false
	}
}

func TestASuspectThatDoesNotAnswerLosesItsLeaseWithinFiveSeconds(t *testing.T) {
	withSilentNode(t, func(r *rig, fence uint64, poll <-chan struct{}) {
		r.d.Suspect("n1")
		if !closed(poll) {
			t.Error("the node was not asked")
		}
		r.pass(3 * time.Second)
		r.wantNode(api.NodeAlive, fence, api.AttemptRunning)
		r.pass(time.Second)
		r.wantNode(api.NodeDisconnected, fence, api.AttemptUnknown)
		r.job("k", stage("a", "custom"))
		r.wantStage("k", "a", api.StageReady)

		// The agent may be running the stage until the 20 s that it was promised are over.
		r.pass(13 * time.Second)
		r.wantNode(api.NodeDisconnected, fence, api.AttemptUnknown)
		r.pass(2 * time.Second)
		r.wantNode(api.NodeDisconnected, fence, api.AttemptLost)
	})
}

func TestASuspectThatAnswersKeepsItsWork(t *testing.T) {
	for name, answer := range map[string]func(*rig, uint64){
		"poll": func(r *rig, _ uint64) { r.d.Polling("n1") },
		"heartbeat": func(r *rig, fence uint64) {
			_, _ = r.d.Heartbeat("n1", api.Heartbeat{Fences: []uint64{fence}, Digest: "d1"})
		},
	} {
		for after, marks := range map[time.Duration]int{3 * time.Second: 0, 10 * time.Second: 1} {
			t.Run(name+" after "+after.String(), func(t *testing.T) {
				withSilentNode(t, func(r *rig, fence uint64, _ <-chan struct{}) {
					r.d.Suspect("n1")
					r.pass(after)
					answer(r, fence)
					r.pass(5 * time.Second)
					r.wantNode(api.NodeAlive, fence, api.AttemptRunning)
					if got := r.count("mark_unknown"); got != marks {
						t.Errorf("the attempt was unknown %d times, want %d", got, marks)
					}
				})
			})
		}
	}
}

func TestAHostileMemberCannotKeepANodePolling(t *testing.T) {
	withSilentNode(t, func(r *rig, fence uint64, poll <-chan struct{}) {
		polls := 0
		for range 1200 {
			r.d.Suspect("n1")
			r.d.Suspect("nobody")
			if closed(poll) {
				poll = r.d.Polling("n1")
				polls++
			}
			time.Sleep(10 * time.Millisecond)
		}
		if polls != 3 {
			t.Errorf("%d polls in 12 s, want one per heartbeat interval", polls)
		}
		r.wantNode(api.NodeAlive, fence, api.AttemptRunning)
	})
}

func TestPollsDoNotExtendALease(t *testing.T) {
	withSilentNode(t, func(r *rig, fence uint64, _ <-chan struct{}) {
		for range 4 {
			r.d.Suspect("n1")
			r.d.Polling("n1")
			r.pass(5 * time.Second)
		}
		r.wantNode(api.NodeDisconnected, fence, api.AttemptLost)
	})
}

func TestANewLeaderDoesNotSuspectNodesThatHaveNotFoundIt(t *testing.T) {
	withSilentNode(t, func(r *rig, fence uint64, _ <-chan struct{}) {
		r.elect()
		r.d.Suspect("n1")
		r.pass(30 * time.Second)
		r.wantNode(api.NodeUnseen, fence, api.AttemptRunning)
	})
}
