package nodeagent

import (
	"os"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/nodeagent/cache"
)

// Figures are an agent's metrics.
type Figures struct {
	NodeID string
	Load   api.NodeLoad
	// Running counts the attempts that are not reported as ended yet, by kind of stage.
	Running map[string]int
	// HeartbeatAge is the time since the last acknowledged heartbeat.
	HeartbeatAge time.Duration
	// SpoolBytes is the size of the running attempts' output on disk. SpoolPending is the part that
	// the control plane has not acknowledged yet, and SpoolPendingMax the largest such part of one
	// attempt. Lines are lost if it exceeds SpoolLimit.
	SpoolBytes, SpoolPending, SpoolPendingMax int64
	SpoolLimit                                int64 // of one attempt
	Cache                                     cache.Stats
	// GossipMembers counts the known gossip members by role; nil without gossip. The agent does
	// not know them: the caller of Figures adds them.
	GossipMembers map[string]int
	// UploadBytes is the number of bytes left to upload to the object store.
	UploadBytes int64
}

// Figures returns the agent's current metrics.
func (a *Agent) Figures() Figures {
	f := Figures{NodeID: a.id.NodeID, Load: a.sampler.load(), Running: map[string]int{}, HeartbeatAge: a.lease.age(),
		SpoolLimit: a.cfg.SpoolBytes, Cache: a.cache.Stats(), UploadBytes: a.toUpload.Load()}
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, r := range a.runners {
		f.Running[r.as.Stage.Kind]++
		info, err := os.Stat(r.p.events())
		if err != nil {
			continue // nothing printed yet
		}
		dropped := r.ship.base().Offset // no longer on disk
		pending := max(0, info.Size()-max(dropped, r.ship.position().Offset))
		f.SpoolBytes += max(0, info.Size()-dropped)
		f.SpoolPending += pending
		f.SpoolPendingMax = max(f.SpoolPendingMax, pending)
	}
	return f
}
