package nodeagent

import (
	"context"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/nodeagent/launcher"
)

// runsStagesHere reports whether stages are processes of this machine. Otherwise a cluster runs them,
// and the machine's programs, GPUs and environment do not matter.
func (a *Agent) runsStagesHere() bool {
	_, elsewhere := a.launcher.(launcher.Queue)
	return !elsewhere
}

// elsewhere describes the attempt for a launcher that runs it on another machine.
func (r *runner) elsewhere(files []contract.File, checkpoints string) launcher.Elsewhere {
	if r.a.runsStagesHere() {
		return launcher.Elsewhere{}
	}
	sums := map[string]string{}
	for _, f := range files {
		sums[f.Stage+"/"+f.Name] = f.SHA256
	}
	var gpus []api.GPU
	for _, index := range r.as.Devices.GPUs {
		for _, g := range r.a.gpus() {
			if g.Index == index {
				gpus = append(gpus, g)
			}
		}
	}
	return launcher.Elsewhere{
		Job: r.as.JobID, Stage: r.as.Stage.Name, Attempt: r.as.Attempt, Fence: r.as.Fence, Program: r.a.cfg.Executable,
		Parts: []launcher.Part{
			{Name: filepath.Base(r.p.input()), Path: r.p.input(), Use: launcher.UseRead},
			{Name: "in", Path: r.p.in(), Use: launcher.UseRead, SHA256: sums},
			{Name: "checkpoints", Path: checkpoints, Use: launcher.UseCheckpoints},
			{Name: "scratch", Path: r.p.scratch(), Use: launcher.UseScratch},
			{Name: "out", Path: r.p.out(), Use: launcher.UseWrite},
			{Name: "result", Path: r.p.results(), Use: launcher.UseWrite}, // last: it says that the others are complete
		},
		CPUCores: r.as.Devices.CPUCores, MemoryBytes: r.as.Devices.MemoryBytes, GPUs: gpus, Priority: r.as.Priority,
		Patience: max(r.as.Stage.DisconnectGrace(), leastPatience),
	}
}

// leastPatience is how long a stage on another machine at least survives a restart of the agent.
const leastPatience = 3 * time.Minute

// waits returns why the attempt's process does not run yet, or "" if it does.
func (r *runner) waits() string {
	queue, ok := r.a.launcher.(launcher.Queue)
	rec := r.snapshot()
	if !ok || rec.Phase != phaseLaunched {
		return ""
	}
	return queue.Waits(*rec.Handle)
}

// startPoll is how often to ask whether the process runs.
const startPoll = 100 * time.Millisecond

// awaitStart waits until the process runs. The stage's time limit begins then. It returns false if
// the process or ctx ends first.
func (r *runner) awaitStart(ctx context.Context, ended <-chan struct{}) bool {
	tick := time.NewTicker(startPoll)
	defer tick.Stop()
	waited := false
	for r.waits() != "" {
		waited = true
		select {
		case <-ctx.Done():
			return false
		case <-ended:
			return false
		case <-tick.C:
		}
	}
	if waited && r.snapshot().Phase == phaseLaunched {
		if err := r.update(func(rec *record) { rec.LaunchedAt = time.Now().UTC() }); err != nil {
			r.log.Warn("cannot record when the stage started", "error", err)
		}
	}
	close(r.running)
	return true
}

// waiting returns the attempts whose processes do not run yet.
func (a *Agent) waiting() []api.AttemptWait {
	if a.runsStagesHere() {
		return nil
	}
	a.mu.Lock()
	runners := slices.Collect(maps.Values(a.runners))
	a.mu.Unlock()
	var out []api.AttemptWait
	for _, r := range runners {
		if why := r.waits(); why != "" {
			out = append(out, api.AttemptWait{Fence: r.as.Fence, Reason: cut(why, 300)})
		}
	}
	return out
}
