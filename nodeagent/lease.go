package nodeagent

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/internal/wait"
	"github.com/tunemesh/tunemesh/nodeagent/capability"
)

// Defaults until the control plane sends other values.
const (
	defaultHeartbeat = 5 * time.Second
	defaultTTL       = 20 * time.Second
	// selfStopMargin is how long before the control plane gives up on an attempt the agent stops
	// it.
	selfStopMargin = 30 * time.Second
)

// lease tracks how long the agent may run attempts. It counts from when a heartbeat was sent, so it
// always ends before the time that the leader has promised. The leader keeps that promise even if it
// considers the node disconnected earlier.
type lease struct {
	now func() time.Time

	mu    sync.Mutex
	acked time.Time // when the last acknowledged heartbeat was sent
	ttl   time.Duration
	every time.Duration // heartbeat interval
}

func newLease(now func() time.Time) *lease {
	return &lease{now: now, acked: now(), ttl: defaultTTL, every: defaultHeartbeat}
}

// renew records the response to a registration or a heartbeat. A duration of 0 changes nothing.
func (l *lease) renew(sent time.Time, ttl, every time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.acked, l.ttl, l.every = sent, cmp.Or(max(ttl, 0), l.ttl), cmp.Or(max(every, 0), l.every)
}

// pace returns the time between two heartbeats.
func (l *lease) pace() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.every
}

// age returns the time since the last acknowledged heartbeat.
func (l *lease) age() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.now().Sub(l.acked)
}

// lapsed reports whether an attempt with this disconnect grace must stop now.
func (l *lease) lapsed(grace time.Duration) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	limit := l.ttl + grace // the control plane does not place it again before then
	if grace >= 2*selfStopMargin {
		// Large meshes have longer leases and fewer heartbeats.
		limit = grace - selfStopMargin + max(0, l.ttl-defaultTTL)
	}
	return l.now().Sub(l.acked) > limit
}

// keepLease registers the node and sends heartbeats. It calls registered after each registration.
func (a *Agent) keepLease(ctx context.Context, registered func()) {
	a.detect(ctx)
	// Detection can take long with a broken driver. It must not delay heartbeats.
	changed := make(chan struct{}, 1)
	var detecting sync.WaitGroup
	defer detecting.Wait()
	detecting.Go(func() { a.redetect(ctx, changed) })
	known := false // this agent is registered with this capability
	for failures := 0; ctx.Err() == nil; {
		var err error
		capable := *a.detected.Load()
		if !known {
			if err = a.register(ctx, capable); err == nil {
				known = true
				registered()
			}
		}
		if known {
			known, err = a.heartbeat(ctx, capable, a.sampler.load())
		}
		pause := cmp.Or(a.cfg.HeartbeatInterval, a.lease.pace())
		if err != nil || !known {
			if failures == 0 && ctx.Err() == nil {
				if err == nil {
					a.cfg.Logger.Warn("the control plane no longer knows this node; registering again")
				} else {
					a.cfg.Logger.Warn("cannot register or send a heartbeat; retrying", "error", err)
				}
			}
			pause = min(a.backoff(failures), pause)
			failures++
		} else {
			if failures > 0 {
				a.cfg.Logger.Info("the control plane accepts this node again", "failures", failures)
			}
			failures = 0
		}
		select {
		case <-time.After(pause):
		case <-changed:
			known = false
		case <-ctx.Done():
		}
	}
}

// redetect detects the capability again when a GPU appears or disappears, and regularly for
// everything else, such as a new engine.
func (a *Agent) redetect(ctx context.Context, changed chan<- struct{}) {
	for {
		select {
		case <-time.After(a.cfg.DetectInterval):
		case <-a.sampler.gpusChanged:
		case <-ctx.Done():
			return
		}
		before := capability.Digest(*a.detected.Load())
		if c := a.detect(ctx); capability.Digest(c) != before && ctx.Err() == nil {
			a.cfg.Logger.Info("the capability of this node has changed", "gpus", len(c.GPUs))
			poke(changed)
		}
	}
}

// poke wakes the reader of a channel with a buffer of one. Several pokes before it wakes count as one.
func poke(ch chan<- struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}

func (a *Agent) detect(ctx context.Context) api.Capability {
	c := a.cfg.Detect(ctx, a.cfg.Dir)
	c.Launchers = []string{a.launcher.Name()}
	c.MetricsAddr = a.cfg.MetricsAddr
	c.Isolation = &a.isolation.report
	if cluster, ok := a.launcher.(isolated); ok { // its administrator may have changed it
		now := cluster.Isolation()
		c.Isolation = &now
	}
	a.detected.Store(&c)
	return c
}

// gpus returns the GPUs that were detected last.
func (a *Agent) gpus() []api.GPU {
	if c := a.detected.Load(); c != nil {
		return c.GPUs
	}
	return nil
}

func (a *Agent) register(ctx context.Context, c api.Capability) error {
	sent := time.Now()
	reply, err := a.cp.Register(ctx, a.id.NodeID, api.Registration{
		Name: a.cfg.Name, PublicKey: a.id.Public(), Labels: a.cfg.Labels, Capability: c, Digest: capability.Digest(c),
		Version: a.cfg.Version, Protocol: api.ProtocolVersion,
	})
	if err != nil {
		return err
	}
	a.lease.renew(sent, reply.LeaseTTL, reply.HeartbeatInterval)
	if a.cfg.OnRegistered != nil {
		a.cfg.OnRegistered(reply)
	}
	return nil
}

// heartbeat sends one heartbeat. It returns known=false if the node must register again.
func (a *Agent) heartbeat(ctx context.Context, c api.Capability, load api.NodeLoad) (known bool, err error) {
	sent := time.Now()
	fences := a.fences()
	slices.Sort(fences)
	h := api.Heartbeat{SentAt: sent.UTC(), Fences: fences, Digest: capability.Digest(c),
		Load: load, Version: a.cfg.Version, Waits: a.waiting()}
	if a.cfg.GossipKeys != nil {
		h.GossipKeys = a.cfg.GossipKeys()
	}
	reply, err := a.cp.Heartbeat(ctx, a.id.NodeID, h)
	if err != nil {
		return problemOf(err).Type != api.ProblemNotFound, err
	}
	a.lease.renew(sent, reply.LeaseTTL, reply.HeartbeatInterval)
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, f := range reply.Stale {
		if r := a.runners[f]; r != nil {
			r.stop(reasonStale)
		}
	}
	return reply.Registered, nil
}

// watchLease stops attempts when the lease ends by the agent's own clock. It has its own
// goroutine, because a heartbeat may hang at that time.
func (a *Agent) watchLease(ctx context.Context) {
	for wait.Sleep(ctx, time.Second) == nil {
		a.mu.Lock()
		for _, r := range a.runners {
			if a.lease.lapsed(r.as.Stage.DisconnectGrace()) {
				r.stop(reasonDisconnected)
			}
		}
		a.mu.Unlock()
	}
}
