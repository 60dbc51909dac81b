package nodeagent

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/internal/failpoint"
	"github.com/tunemesh/tunemesh/internal/tracing"
	"github.com/tunemesh/tunemesh/internal/wait"
	"github.com/tunemesh/tunemesh/nodeagent/launcher"
	"github.com/tunemesh/tunemesh/nodeagent/stagefile"
)

// reason is why the agent stops an attempt.
type reason string

const (
	reasonCancelled    reason = "cancelled"    // the control plane no longer assigns it to this node
	reasonStale        reason = "stale"        // its fence is no longer valid
	reasonTimeout      reason = "timeout"      // the stage exceeded its timeout
	reasonDisconnected reason = "disconnected" // the stage may run on another node by now
	reasonShutdown     reason = "shutdown"     // the agent shuts down with its stages
)

// staleGrace is how long a process gets to exit when its results are no longer needed. That is
// enough to save a local checkpoint.
const staleGrace = 5 * time.Second

// confirmTime is how long to try to report the end of an attempt that the control plane has given up
// on. That is enough for the election of a new leader.
const confirmTime = 30 * time.Second

var errStale = errors.New("nodeagent: the control plane has given up on the attempt")

// runner takes one attempt through its phases. Its goroutine is run. All helpers end before run
// does.
type runner struct {
	a     *Agent
	as    api.Assignment
	links *api.Assignment // the assignment with URLs; nil after a restart of the agent
	p     paths
	log   *slog.Logger
	ship  *shipped
	sent  *sentFiles
	user  int // the stage's own user id, or 0

	// processEnded is closed when no process of the attempt is running any more.
	processEnded chan struct{}
	running      chan struct{} // closed when it runs: a cluster may let it wait
	stopping     chan struct{} // closed by the first stop
	cancelled    chan struct{} // closed when it is no longer assigned, even if it was stopped before
	stale        chan struct{} // closed when the control plane no longer accepts anything from it

	// replaced is set when a later attempt on this node waits for the process to end. It then
	// continues from the checkpoint that the process saves now.
	replaced atomic.Bool

	mu    sync.Mutex
	rec   record
	lines uint64 // number of output lines, once all are sent
}

func newRunner(a *Agent, rec record, links *api.Assignment) *runner {
	p := a.attemptPaths(rec.Assignment.Fence)
	as := rec.Assignment
	r := &runner{
		a: a, as: as, links: links, p: p, ship: loadShipped(p.shipped()), sent: loadSent(p.sent()), rec: rec, user: rec.User,
		log:          a.cfg.Logger.With("job", as.JobID, "stage", as.Stage.Name, "fence", as.Fence),
		processEnded: make(chan struct{}), running: make(chan struct{}), stopping: make(chan struct{}), stale: make(chan struct{}),
		cancelled: make(chan struct{}),
	}
	if rec.Reason != "" {
		close(r.stopping)
	}
	return r
}

// stop asks the attempt to stop. It does not block. Only the first reason counts, except for
// reasonStale, which overrides all others and prevents a report. After the report was made
// there is nothing to stop: the attempt is then no longer assigned because the control plane
// has accepted its report.
func (r *runner) stop(why reason) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.rec.Report != nil && why != reasonStale {
		return
	}
	first := r.rec.Reason == ""
	if first {
		r.rec.Reason = why
		close(r.stopping)
	}
	if why == reasonCancelled && !closed(r.cancelled) {
		close(r.cancelled)
	}
	if why == reasonStale && !closed(r.stale) {
		r.rec.Reason = why
		close(r.stale)
	}
	if first || why == reasonStale {
		r.log.Info("stopping attempt", "reason", why)
	}
}

func closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func (r *runner) reason() reason {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.rec.Reason
}

// update changes the record and saves it to disk before it returns.
func (r *runner) update(change func(*record)) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	change(&r.rec)
	return r.p.save(r.rec)
}

func (r *runner) setLines(n uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lines = n
}

func (r *runner) snapshot() record {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.rec
}

// run returns true when the attempt is over. It returns false if work ends first: the attempt's
// files and process then stay for the next agent.
func (r *runner) run(work context.Context) (over bool) {
	traced, span := tracing.Begin(tracing.Under(work, r.as.TraceParent), "attempt",
		"job", r.as.JobID, "stage", r.as.Stage.Name, "fence", strconv.FormatUint(r.as.Fence, 10), "node", r.a.id.NodeID)
	defer func() { span.End(r.fault()) }()
	work = traced
	// Once the attempt is stale, nobody needs the responses to its calls.
	ctx, cancel := context.WithCancelCause(work)
	defer cancel(nil)
	watch := make(chan struct{})
	go func() {
		defer close(watch)
		select {
		case <-r.stale:
			cancel(errStale)
		case <-ctx.Done():
		}
	}()
	defer func() { cancel(nil); <-watch }()

	err := r.advance(ctx, work)
	if closed(r.stale) {
		r.log.Info("the control plane has given up on the attempt; deleting its files")
		r.confirmStop(work)
		r.clear()
		return true
	}
	switch {
	case err == nil:
		r.clear()
		return true
	case work.Err() != nil:
		return false
	}
	// The agent's own disk or launcher failed. Kill the process and report the failure.
	r.log.Error("cannot continue attempt on this node", "error", err)
	r.kill()
	r.mu.Lock()
	fault := asStageError(err)
	r.rec.Report = &api.AttemptReport{State: api.AttemptFailed, Error: fault}
	r.mu.Unlock()
	r.handleFullDisk(fault)
	if err := r.report(ctx, true); work.Err() != nil && err != nil {
		return false
	}
	r.clear()
	return true
}

// kill kills the process, if it runs.
func (r *runner) kill() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if h := r.rec.Handle; h != nil && r.rec.Exit == nil {
		_ = r.a.launcher.Kill(*h)
	}
}

// fault returns why the attempt failed, or nil if it has not failed.
func (r *runner) fault() error {
	rec := r.snapshot()
	if rec.Report == nil || rec.Report.Error == nil {
		return nil
	}
	return errors.New(rec.Report.Error.Message)
}

// advance takes the attempt from its current phase to the report. ctx ends when the attempt is
// stale, work when the agent stops.
func (r *runner) advance(ctx, work context.Context) error {
	if r.snapshot().Phase == phasePrepare {
		if err := r.prepareAndLaunch(ctx); err != nil {
			close(r.processEnded)
			return err
		}
	}
	if p := r.snapshot().Phase; p == phaseLaunched || p == phaseExited {
		if err := r.supervise(ctx, work); err != nil {
			return err
		}
	} else {
		close(r.processEnded)
	}
	for again := 0; ; again++ {
		if r.snapshot().Phase != phaseUploaded {
			uploading, span := tracing.Begin(ctx, "upload")
			err := r.conclude(uploading)
			span.End(err)
			if err != nil {
				return err
			}
		}
		reporting, span := tracing.Begin(ctx, "report")
		err := r.report(reporting, again == maxResends)
		span.End(err)
		if !isNotStored(err) {
			return err
		}
		if err := r.sendAgain(); err != nil {
			return err
		}
	}
}

// sendAgain goes back to before conclude, because the object store lacks files that were sent.
func (r *runner) sendAgain() error {
	r.log.Warn("uploaded files are missing from the object store; uploading them again")
	if err := r.sent.forget(""); err != nil {
		return err
	}
	return r.update(func(rec *record) { rec.Phase, rec.Report = phaseExited, nil })
}

// prepareAndLaunch ends in phase launched, or in phase exited with a failure. It returns an
// error only if the agent itself cannot continue.
func (r *runner) prepareAndLaunch(ctx context.Context) error {
	prep, cancel := context.WithCancel(ctx)
	defer cancel()
	halt := make(chan struct{})
	go func() {
		defer close(halt)
		select {
		case <-r.stopping:
			cancel()
		case <-prep.Done():
		}
	}()
	fetching, span := tracing.Begin(prep, "prepare")
	spec, err := r.prepare(fetching, tracing.Parent(ctx))
	span.End(err)
	if err == nil {
		err = r.awaitPredecessors(prep)
	}
	if err == nil && r.user != 0 {
		if err = r.a.cfg.handOver(r.p, r.user); err == nil {
			err = r.a.cfg.handOverCheckpoints(prep, r.a.checkpointDir(r.as), r.user)
		}
	}
	if err == nil {
		err = failpoint.At(failpoint.BeforeStageStart)
	}
	if err == nil {
		var h launcher.Handle
		h, err = r.a.launcher.Start(prep, spec)
		if err == nil {
			cancel()
			<-halt
			_ = failpoint.At(failpoint.AfterStageStart)
			return r.update(func(rec *record) {
				rec.Phase, rec.Handle, rec.LaunchedAt = phaseLaunched, &h, time.Now().UTC()
			})
		}
		err = stageFault(contract.ClassResources, "LAUNCH_FAILED", "cannot start the stage on this node: %v", err)
	}
	cancel()
	<-halt
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	fault := asStageError(err)
	if closed(r.stopping) {
		fault = failure(contract.ClassInterrupted, "INTERRUPTED", "the stage was stopped before it started")
	}
	r.log.Warn("cannot prepare attempt", "error", err)
	return r.update(func(rec *record) { rec.Phase, rec.Failure = phaseExited, fault })
}

// awaitPredecessors waits until no older attempt of the stage runs on this node, because they
// share the checkpoint folder. It also waits for stages that are being stopped and still hold one of
// its GPUs.
func (r *runner) awaitPredecessors(ctx context.Context) error {
	r.a.mu.Lock()
	var older []*runner
	for fence, o := range r.a.runners {
		same := o.as.JobID == r.as.JobID && o.as.Stage.Name == r.as.Stage.Name
		sharesGPU := slices.ContainsFunc(o.as.Devices.GPUs, func(g int) bool { return slices.Contains(r.as.Devices.GPUs, g) })
		if fence >= r.as.Fence || !same && !(sharesGPU && closed(o.stopping)) {
			continue
		}
		older = append(older, o)
		if same {
			o.replaced.Store(true)
			o.stop(reasonStale)
		}
	}
	r.a.mu.Unlock()
	for _, o := range older {
		select {
		case <-o.processEnded:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// supervise sends events and checkpoints while the process runs. After it has ended, it
// continues until all are sent.
func (r *runner) supervise(ctx, work context.Context) error {
	rec := r.snapshot()
	if rec.Failure != nil {
		close(r.processEnded)
		return nil // it never ran, so there is nothing to send
	}
	ended, noMore := make(chan struct{}), make(chan struct{})
	var shipping, copying sync.WaitGroup
	var shipErr error
	shipping.Go(func() { shipErr = r.shipEvents(ctx, ended) })
	shipping.Go(func() { r.reportRunning(ctx, ended) })
	if r.as.Stage.Kind == api.KindInference {
		shipping.Go(func() { r.passRequests(ctx, ended) })
	}
	copying.Go(func() { r.copyCheckpoints(ctx, noMore) })

	_, span := tracing.Begin(work, "process")
	waitErr := r.awaitExit(work)
	span.End(waitErr)
	if waitErr == nil {
		close(r.processEnded)
	}
	close(ended) // also after an error: ctx has ended, or the launcher is broken
	shipping.Wait()
	close(noMore)
	copying.Wait()
	if waitErr != nil {
		return waitErr
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return shipErr
}

// awaitExit waits for the process, stops it when asked to, and records how it ended. It
// continues when the attempt is stale and returns when work ends.
func (r *runner) awaitExit(work context.Context) error {
	rec := r.snapshot()
	if rec.Exit != nil {
		return nil
	}
	limit := time.NewTimer(1 << 62)
	defer limit.Stop()
	type outcome struct {
		exit launcher.Exit
		err  error
	}
	waitCtx, cancel := context.WithCancel(work)
	defer cancel()
	done := make(chan outcome, 1)
	go func() {
		exit, err := r.a.launcher.Wait(waitCtx, *rec.Handle)
		done <- outcome{exit, err}
	}()
	running, stopping, stale := r.running, r.stopping, r.stale
	for {
		select {
		case <-running:
			running = nil
			if d := r.as.Stage.TimeLimit(); d > 0 {
				limit.Reset(time.Until(r.snapshot().LaunchedAt.Add(d)))
			}
		case o := <-done:
			if o.err != nil {
				return o.err
			}
			r.log.Info("process ended", "code", o.exit.Code, "signal", o.exit.Signal, "gone", o.exit.Gone)
			// Do this before the record, which lets the next attempt have the checkpoints.
			if err := r.a.cfg.takeBack(r.p, r.a.checkpointDir(r.as), r.user); err != nil {
				r.log.Warn("cannot close the files of a process that has ended", "error", err)
			}
			_ = failpoint.At(failpoint.AfterStageEnd)
			return r.update(func(rec *record) { rec.Phase, rec.Exit = phaseExited, &o.exit })
		case <-limit.C:
			r.stop(reasonTimeout)
		case <-stopping:
			stopping = nil
			r.stopProcess(rec.Handle)
		case <-stale:
			stale = nil
			r.stopProcess(rec.Handle)
		}
	}
}

func (r *runner) stopProcess(h *launcher.Handle) {
	grace := r.a.cfg.StopGrace
	switch r.reason() {
	case reasonStale:
		if !r.replaced.Load() {
			grace = min(grace, staleGrace)
		}
	case reasonShutdown:
		grace = min(grace, r.a.cfg.ExitGrace)
	}
	if err := r.a.launcher.Stop(*h, grace); err != nil {
		r.log.Error("cannot stop process", "error", err)
	}
}

// reportRunning reports that the stage has started, once it has. It retries until the report is
// accepted or the stage has ended.
func (r *runner) reportRunning(ctx context.Context, ended <-chan struct{}) {
	if !r.awaitStart(ctx, ended) || closed(r.stopping) { // too late: it would count as stale
		return
	}
	for n := 0; ; n++ {
		err := r.a.cp.ReportAttempt(ctx, r.as.Fence, api.AttemptReport{State: api.AttemptRunning})
		if isStale(err) {
			// A cancelled attempt gets this response too, and its last lines and checkpoint are still wanted.
			// If the attempt really is stale, the next call says so.
			r.stop(reasonCancelled)
		}
		if err == nil || isFinal(err) {
			return
		}
		select {
		case <-time.After(r.a.backoff(n)):
		case <-ended:
			return
		case <-ctx.Done():
			return
		}
	}
}

// report reports how the attempt ended and retries until the report is accepted or the attempt
// is stale. If the object store lacks files, it returns the *api.Problem, so that they can be
// sent again. With final set, it treats that like any other failure.
func (r *runner) report(ctx context.Context, final bool) error {
	rep := *r.snapshot().Report
	lacks := 0
	_ = failpoint.At(failpoint.BeforeReportSent)
	for n := 0; ; n++ {
		err := r.a.cp.ReportAttempt(ctx, r.as.Fence, rep)
		switch {
		case err == nil:
			r.log.Info("attempt reported", "state", rep.State)
			if rep.State == api.AttemptSucceeded {
				r.dropCheckpoints()
			}
			_ = failpoint.At(failpoint.BeforeAttemptDeleted)
			return nil
		case isStale(err):
			r.stop(reasonStale)
			return errStale
		case isNotStored(err) && !final:
			// Ask once more: the store may be slow to show new files.
			if lacks++; lacks > 1 {
				return err
			}
		case isRefused(err):
			r.log.Error("the control plane refused the report", "state", rep.State, "error", err)
			if rep.State == api.AttemptFailed && rep.Error.Code == "REPORT_REFUSED" {
				return nil // there is no simpler report; the control plane will give up on the attempt
			}
			rep = api.AttemptReport{State: api.AttemptFailed,
				Error: failure(contract.ClassInternal, "REPORT_REFUSED", "the control plane refused the stage's report: %v", err)}
		default:
			r.log.Debug("cannot send report; retrying", "error", err)
		}
		if wait.Sleep(ctx, r.a.backoff(n)) != nil {
			return context.Cause(ctx)
		}
	}
}

// confirmStop tells the control plane that an attempt that it has given up on has stopped. If its job
// was cancelled, somebody may be waiting for that. In all other cases the report is refused.
func (r *runner) confirmStop(work context.Context) {
	ctx, cancel := context.WithTimeout(work, confirmTime)
	defer cancel()
	_, _ = retry(ctx, r.a, isFinal, func() (any, error) {
		return nil, r.a.cp.ReportAttempt(ctx, r.as.Fence, api.AttemptReport{State: api.AttemptCancelled})
	})
}

// clear deletes the attempt's files but keeps its output.
func (r *runner) clear() {
	if err := r.keepSpool(); err != nil {
		r.log.Warn("cannot keep the attempt's output for the archive", "error", err)
	}
	_ = failpoint.At(failpoint.AfterSpoolKept)
	if err := stagefile.RemoveAll(r.p.root); err != nil {
		r.log.Warn("cannot delete the attempt's files", "error", err)
	}
}
