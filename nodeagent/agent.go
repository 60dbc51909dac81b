package nodeagent

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/transfer"
	"github.com/tunemesh/tunemesh/internal/failpoint"
	"github.com/tunemesh/tunemesh/nodeagent/cache"
	"github.com/tunemesh/tunemesh/nodeagent/launcher"
	"github.com/tunemesh/tunemesh/nodeagent/stagefile"
)

// Agent is the agent of one node. Run may be called once.
type Agent struct {
	cfg      Config
	cp       ControlPlane
	id       Identity
	cache    *cache.Cache
	transfer transfer.Client
	launcher launcher.Launcher
	lease    *lease
	sampler  sampler
	// isolation is set by Run before anything else.
	isolation isolation

	mu      sync.Mutex
	runners map[uint64]*runner
	// finished are attempts that are over. A list of assignments that was sent before their
	// report may still contain them.
	finished map[uint64]bool
	running  sync.WaitGroup // runners
	detach   func()         // ends the runners; nil until Run

	toUpload atomic.Int64 // bytes left to upload
	detected atomic.Pointer[api.Capability]
}

// New creates an agent that works in cfg.Dir.
func New(cfg Config, cp ControlPlane) (*Agent, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	for _, sub := range []string{"attempts", "jobs", "cache", "spools"} {
		if err := os.MkdirAll(filepath.Join(cfg.Dir, sub), 0o750); err != nil {
			return nil, fmt.Errorf("nodeagent: %w", err)
		}
	}
	id, err := LoadIdentity(cfg.Dir)
	if err != nil {
		return nil, err
	}
	if cfg.HTTP == nil {
		cfg.HTTP = &http.Client{Transport: &http.Transport{
			Proxy: http.ProxyFromEnvironment, MaxIdleConnsPerHost: 8, IdleConnTimeout: 60 * time.Second,
			TLSHandshakeTimeout: 10 * time.Second,
		}}
	}
	a := &Agent{cfg: cfg, cp: cp, id: id, launcher: cfg.Launcher, runners: map[uint64]*runner{}, finished: map[uint64]bool{}}
	a.transfer = transfer.Client{HTTP: cfg.HTTP, Stall: cfg.StallTimeout, Backoff: a.backoff}
	a.cache, err = cache.Open(filepath.Join(cfg.Dir, "cache"), cfg.CacheBytes, a.transfer)
	if err != nil {
		return nil, err
	}
	if a.launcher == nil {
		a.launcher = launcher.NewLocal(cfg.Executable)
	}
	a.cfg.Logger = cfg.Logger.With("node", id.NodeID)
	a.lease = newLease(time.Now)
	a.sampler.gpusChanged = make(chan struct{}, 1)
	return a, nil
}

// NodeID returns the node's ID, which is derived from its key.
func (a *Agent) NodeID() string { return a.id.NodeID }

// finalReportTime is how long reports may take after the stages were stopped.
const finalReportTime = 4 * time.Second

// Run keeps the lease, follows the assignments and runs the attempts until ctx ends. It returns
// when all its goroutines have ended. Whether the stages keep running depends on
// Config.StopStagesOnExit.
func (a *Agent) Run(ctx context.Context) error {
	release, err := lockDir(a.cfg.Dir)
	if err != nil {
		return err
	}
	defer release()
	defer a.cfg.HTTP.CloseIdleConnections()
	// Runners may continue for finalReportTime after ctx has ended, so they have their own
	// context.
	work, detach := context.WithCancel(context.WithoutCancel(ctx))
	defer detach()
	a.mu.Lock()
	a.detach = detach
	a.mu.Unlock()
	a.isolation = findIsolation(ctx, a.cfg, a.launcher)
	a.cfg.Logger.Info("isolation of stages", "level", a.isolation.report.Level, "detail", a.isolation.report.Detail)
	if err := a.recover(work); err != nil {
		return err
	}
	loops, end := context.WithCancel(ctx)
	defer end()
	registered := make(chan struct{})
	var group sync.WaitGroup
	group.Go(func() { a.keepLease(loops, sync.OnceFunc(func() { close(registered) })) })
	group.Go(func() { a.followAssignments(loops, work, registered) })
	group.Go(func() { a.watchLease(loops) })
	group.Go(func() { a.collectGarbage(loops) })
	group.Go(func() { a.keepSpools(loops) })
	group.Go(func() { launcher.ReapOrphans(loops, 5*time.Second) })
	group.Go(func() { a.sampler.run(loops, a.cfg.Dir, a.cfg.GPULoads) })
	<-ctx.Done()
	end()
	group.Wait()
	if a.cfg.StopStagesOnExit {
		a.stopAll(reasonShutdown)
		timer := time.AfterFunc(a.cfg.ExitGrace+finalReportTime, detach)
		defer timer.Stop()
	} else {
		detach()
	}
	a.running.Wait()
	return nil
}

// StopNow makes Run return without waiting for stages to save a checkpoint. It kills them. Call it
// after the context of Run has ended, if Config.StopStagesOnExit is set.
func (a *Agent) StopNow() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, r := range a.runners {
		r.kill()
	}
	if a.detach != nil {
		a.detach()
	}
}

// recover continues the attempts of an earlier agent. It does not start anything: attempts that
// were not launched yet come again with the assignments if they are still wanted.
func (a *Agent) recover(work context.Context) error {
	a.clearBroken()
	entries, err := os.ReadDir(filepath.Join(a.cfg.Dir, "attempts"))
	if err != nil {
		return fmt.Errorf("nodeagent: recover: %w", err)
	}
	for _, e := range entries {
		fence, err := strconv.ParseUint(e.Name(), 10, 64)
		if err != nil {
			continue
		}
		p := a.attemptPaths(fence)
		log := a.cfg.Logger.With("fence", fence)
		rec, err := p.load()
		if err != nil { // the agent died before it wrote the first record, or the disk lost it
			log.Warn("deleting an attempt without a usable record", "error", err)
			if h, err := a.launcher.Find(p.launch()); err == nil {
				_ = a.launcher.Kill(h)
			}
			_ = stagefile.RemoveAll(p.root)
			continue
		}
		if rec.Phase == phasePrepare {
			h, err := a.launcher.Find(p.launch())
			if err != nil {
				log.Info("attempt was not launched before the restart", "job", rec.Assignment.JobID, "stage", rec.Assignment.Stage.Name, "error", err)
				_ = stagefile.RemoveAll(p.root)
				continue
			}
			_ = failpoint.At(failpoint.AfterStageFound)
			rec.Phase, rec.Handle, rec.LaunchedAt = phaseLaunched, &h, time.Now().UTC()
			if err := p.save(rec); err != nil {
				return err
			}
		}
		log.Info("resuming attempt", "job", rec.Assignment.JobID, "stage", rec.Assignment.Stage.Name, "phase", rec.Phase)
		_ = failpoint.At(failpoint.AfterStageAdopted)
		a.begin(work, rec, nil)
	}
	return nil
}

// begin starts the runner of an attempt. links is the assignment with its URLs, which the
// record does not contain.
func (a *Agent) begin(work context.Context, rec record, links *api.Assignment) {
	r := newRunner(a, rec, links)
	a.mu.Lock()
	a.runners[rec.Assignment.Fence] = r
	a.mu.Unlock()
	a.running.Go(func() {
		over := r.run(work)
		a.mu.Lock()
		defer a.mu.Unlock()
		delete(a.runners, rec.Assignment.Fence)
		if over {
			a.finished[rec.Assignment.Fence] = true
		}
	})
}

func (a *Agent) stopAll(why reason) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, r := range a.runners {
		r.stop(why)
	}
}

// fences returns the attempts on this node that are not reported as ended yet.
func (a *Agent) fences() []uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	out := make([]uint64, 0, len(a.runners))
	for f := range a.runners {
		out = append(out, f)
	}
	return out
}
