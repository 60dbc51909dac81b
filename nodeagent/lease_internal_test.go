package nodeagent

import (
	"testing"
	"time"
)

// In a large mesh, heartbeats are less frequent and leases longer. An attempt must survive one
// lost heartbeat. It must still stop before the control plane may start it elsewhere, which is
// one lease and the grace after the last heartbeat.
func TestALongerLeaseLetsAnAttemptRunLonger(t *testing.T) {
	now := time.Now()
	for _, ttl := range []time.Duration{20 * time.Second, 48 * time.Second, 80 * time.Second} {
		for _, grace := range []time.Duration{0, 59 * time.Second, time.Minute, 10 * time.Minute} {
			l := newLease(func() time.Time { return now })
			l.renew(now, ttl, ttl/4)
			l.renew(now, 0, 0) // the response to an unregistered node
			if every := l.pace(); every != ttl/4 {
				t.Errorf("a heartbeat is due every %v, want %v", every, ttl/4)
			}
			sent := now
			now = sent.Add(ttl/4 + time.Second)
			if l.lapsed(grace) {
				t.Errorf("lease %v, grace %v: stops after one lost heartbeat", ttl, grace)
			}
			now = sent.Add(ttl + grace + time.Second)
			if !l.lapsed(grace) {
				t.Errorf("lease %v, grace %v: still runs when another node may run it", ttl, grace)
			}
			now = sent.Add(ttl + grace - 20*time.Second)
			if grace >= 2*selfStopMargin && !l.lapsed(grace) {
				t.Errorf("lease %v, grace %v: no margin before another node may run it", ttl, grace)
			}
		}
	}
}
