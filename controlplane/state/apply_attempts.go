package state

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

const (
	// MaxPlacements is the largest number of attempts that one entry may place.
	MaxPlacements = 1 << fenceBits
	// The lowest fenceBits bits of a fence tell the placements of one entry apart. JavaScript and
	// many JSON readers represent integers exactly only up to 2^53, which leaves 2^45 entries.
	fenceBits = 8
	// MaxInterruptions is how often attempts of a stage may be interrupted before the stage becomes
	// a dead letter. It is high enough for machines that are switched off every evening, and stops
	// a stage that crashes its node each time.
	MaxInterruptions = 100
	// MaxCheckpoints is how many checkpoints of a stage are kept in the state.
	MaxCheckpoints = 16
	// minDiskNeed is the least free disk space that a stage needs after a full disk.
	minDiskNeed = 16 << 20

	classInterrupted = "interrupted"
)

// live returns the attempt with this fence, or nil if it has ended.
func (m *mutation) live(fence uint64) *attemptRow {
	a := tableAttempts.get(m, fence)
	if a == nil || a.State.Terminal() {
		return nil
	}
	return a
}

// end stores the terminal state of an attempt and marks its node's desired set as changed.
func (m *mutation) end(have *attemptRow, s api.AttemptState, e *api.StageError, at time.Time) *attemptRow {
	a := *have
	a.State, a.Error, a.FinishedAt, a.Index = s, e, &at, m.index
	tableAttempts.put(m, &a)
	m.changeDesired(a.NodeID)
	return &a
}

func (c PlaceAttempts) apply(m *mutation) (Result, error) {
	if len(c.Placements) > MaxPlacements {
		return Result{}, invalid("placements", "has %d items, at most %d are allowed", len(c.Placements), MaxPlacements)
	}
	result := Result{Errs: make([]error, len(c.Placements)), Placed: make([]Placed, len(c.Placements))}
	for i, p := range c.Placements {
		fence := m.index<<fenceBits | uint64(i)
		number, err := m.place(p, fence)
		if err != nil && !isDomain(err) {
			return Result{}, err
		}
		if result.Errs[i] = err; err == nil {
			result.Placed[i] = Placed{Fence: fence, Number: number}
		}
	}
	return result, nil
}

// place creates an attempt. It returns domain errors before it changes anything,
// so that the rest of the batch can still be applied.
func (m *mutation) place(c Placement, fence uint64) (number int, err error) {
	have := stagesByName.get(m, c.JobID, c.Stage)
	if have == nil {
		return 0, notFound("there is no stage %q in job %q", c.Stage, c.JobID)
	}
	if have.State != api.StageReady {
		return 0, conflict("stage %s of job %s is %s, not ready", c.Stage, c.JobID, have.State)
	}
	if have.NotBefore != nil && c.At.Before(*have.NotBefore) {
		return 0, conflict("stage %s of job %s waits until %s", c.Stage, c.JobID, have.NotBefore.Format(time.RFC3339))
	}
	if err := m.fits(c, have); err != nil {
		return 0, err
	}
	s := *have
	s.Attempt++
	s.Fence, s.NodeID = fence, c.NodeID
	s.NotBefore, s.StartedAt, s.FinishedAt, s.Error = nil, nil, nil, nil
	s.Artifacts = nil // of the failed attempt
	tableAttempts.put(m, &attemptRow{Slot: c.Slot, Attempt: api.Attempt{
		Fence: fence, JobID: c.JobID, Stage: c.Stage, Number: s.Attempt, NodeID: c.NodeID,
		State: api.AttemptPlaced, Devices: c.Devices, TraceParent: c.TraceParent, PlacedAt: c.At, Index: m.index,
	}})
	m.changeDesired(c.NodeID)
	if err := m.moveJob(c.JobID, api.JobRunning, "", c.At); err != nil {
		return 0, fmt.Errorf("job %s has a ready stage but cannot run: %s", c.JobID, err.Error())
	}
	return s.Attempt, m.move(&s, api.StageRunning, "", "", c.At)
}

// fits checks a placement against the current state, since the plan was based on an earlier one.
func (m *mutation) fits(c Placement, s *stageRow) error {
	n := tableNodes.get(m, c.NodeID)
	if n == nil {
		return notFound("there is no node %q", c.NodeID)
	}
	if n.Approval != "" {
		return conflict("node %q is %s: an administrator must approve it first", n.ID, n.Approval)
	}
	if j := tableJobs.get(m, c.JobID); j != nil && !mayRun(n, HomeOf(j.Workspace)) {
		return conflict("node %s runs only jobs of other workspaces", c.NodeID)
	}
	if n.Drain {
		return conflict("node %s is drained and accepts no new attempts", c.NodeID)
	}
	if e := s.Requires.Engine; e != "" && !n.Capability.HasEngine(e) {
		return conflict("node %s does not have the engine %s", c.NodeID, e)
	}
	used := Usage{NodeID: c.NodeID}
	for _, a := range liveAttempts.all(m, c.NodeID) {
		used.add(a)
	}
	d := c.Devices
	switch {
	case d.CPUCores < 0 || d.MemoryBytes < 0:
		return invalid("devices", "must not be negative")
	case d.CPUCores > n.Capability.CPU.Cores-used.CPUCores:
		return conflict("node %s has %d of %d cores free, want %d", c.NodeID, n.Capability.CPU.Cores-used.CPUCores, n.Capability.CPU.Cores, d.CPUCores)
	case d.MemoryBytes > n.Capability.MemoryBytes-used.MemoryBytes:
		return conflict("node %s has %d bytes of memory free, want %d", c.NodeID, n.Capability.MemoryBytes-used.MemoryBytes, d.MemoryBytes)
	case c.Slot != "" && slices.Contains(used.Slots, c.Slot):
		return conflict("the %s slot of node %s is in use", c.Slot, c.NodeID)
	}
	for i, g := range d.GPUs {
		at := slices.IndexFunc(n.Capability.GPUs, func(x api.GPU) bool { return x.Index == g })
		shared := used.sharedBytes(g)
		fits := shared == 0
		if d.SharedGPU && at >= 0 {
			fits = d.GPUMemoryBytes > 0 && shared+d.GPUMemoryBytes <= n.Capability.GPUs[at].MemoryBytes
		}
		if at < 0 || !fits || slices.Contains(used.GPUs, g) || slices.Contains(d.GPUs[:i], g) {
			return conflict("GPU %d of node %s is not free", g, c.NodeID)
		}
	}
	return nil
}

func (c ReportAttempts) apply(m *mutation) (Result, error) {
	errs := make([]error, len(c.Reports))
	for i, r := range c.Reports {
		err := m.report(r)
		if err != nil && !isDomain(err) {
			return Result{}, err
		}
		errs[i] = err
	}
	return Result{Errs: errs}, nil
}

func (m *mutation) report(r Report) error {
	switch r.Report.State {
	case api.AttemptRunning, api.AttemptSucceeded, api.AttemptFailed, api.AttemptCancelled:
	default:
		return invalid("state", "is %q, want running, succeeded, failed or cancelled", r.Report.State)
	}
	a := tableAttempts.get(m, r.Fence)
	if a == nil {
		return staleFence("there is no attempt with the fence %d", r.Fence)
	}
	sum := reportSum(r.Report)
	if a.State.Terminal() {
		if a.State == api.AttemptCancelled && r.Report.State == api.AttemptCancelled {
			return m.stopped(a, r.At)
		}
		if a.ReportSum == sum {
			return nil
		}
		return staleFence("the report is too late: attempt %d of stage %s of job %s already ended as %s", a.Number, a.Stage, a.JobID, a.State)
	}
	s := stagesByName.get(m, a.JobID, a.Stage)
	if s == nil || s.Fence != a.Fence || s.State != api.StageRunning {
		return staleFence("attempt %d of stage %s of job %s is not the current one", a.Number, a.Stage, a.JobID)
	}
	if r.Report.State == api.AttemptRunning {
		return m.start(a, s, r.At)
	}
	e := r.Report.Error
	if r.Report.State == api.AttemptFailed && e == nil {
		e = &api.StageError{Class: "internal", Code: "NO_ERROR", Message: "the stage failed without giving a reason", Retryable: true}
	}
	ended := *a
	ended.ReportSum, ended.Lines = sum, r.Report.Lines
	if ended.StartedAt == nil {
		ended.StartedAt = &ended.PlacedAt
	}
	a = m.end(&ended, r.Report.State, e, r.At)
	stage := *s
	if stage.StartedAt == nil {
		stage.StartedAt = a.StartedAt
	}
	if r.Report.State == api.AttemptFailed { // kept until the next attempt
		stage.Artifacts = r.Report.Artifacts
	}
	switch r.Report.State {
	case api.AttemptSucceeded:
		return m.succeed(&stage, r)
	case api.AttemptCancelled:
		// Nobody cancelled the job, so the agent stopped the attempt itself.
		return m.interrupt(&stage, a, "stopped by its node", e, r)
	}
	if e.Code == api.CodeDiskFull {
		// At least half as much again, so that a stage cannot fill disks for ever.
		stage.NeedsDiskBytes = max(e.DiskBytes/4*5, stage.NeedsDiskBytes/2*3, minDiskNeed)
	}
	if e.KeepsTries() {
		return m.interrupt(&stage, a, e.Message, e, r)
	}
	return m.fail(&stage, a, e, r)
}

// stopped records that the process of a cancelled attempt has ended.
func (m *mutation) stopped(have *attemptRow, at time.Time) error {
	if have.StoppedAt != nil {
		return nil
	}
	a := *have
	a.StoppedAt, a.Index = &at, m.index
	tableAttempts.put(m, &a)
	return nil
}

func reportSum(r api.AttemptReport) string {
	data, err := json.Marshal(r)
	if err != nil {
		return ""
	}
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}

func (m *mutation) start(have *attemptRow, s *stageRow, at time.Time) error {
	if have.State == api.AttemptRunning {
		return nil
	}
	a := *have
	a.State, a.UnknownAt, a.Index = api.AttemptRunning, nil, m.index
	if a.StartedAt == nil {
		a.StartedAt = &at
	}
	tableAttempts.put(m, &a)
	stage := *s
	stage.StartedAt, stage.Index = a.StartedAt, m.index
	tableStages.put(m, &stage)
	return nil
}

func (m *mutation) succeed(s *stageRow, r Report) error {
	s.Output, s.Metrics, s.Artifacts = r.Report.Output, r.Report.Metrics, r.Report.Artifacts
	s.FinishedAt, s.Error, s.NeedsDiskBytes = &r.At, nil, 0
	if err := m.move(s, api.StageSucceeded, "", "", r.At); err != nil {
		return err
	}
	if err := m.promote(s.JobID, r.At); err != nil {
		return err
	}
	return m.finishJob(s.JobID, r.At)
}

// fail uses up a try. The stage becomes ready again, or a dead letter if no tries are left.
func (m *mutation) fail(s *stageRow, a *attemptRow, e *api.StageError, r Report) error {
	s.Tries++
	if e.Retryable && s.Tries < s.MaxAttempts {
		reason := fmt.Sprintf("attempt %d failed (%d of %d tries): %s", a.Number, s.Tries, s.MaxAttempts, e.Message)
		return m.retry(s, reason, e, r.RetryAt, r.At)
	}
	return m.deadLetter(s, a, e, r.LastEvents, r.At)
}

// interrupt makes the stage ready again without using up a try, or a dead letter after
// MaxInterruptions.
func (m *mutation) interrupt(s *stageRow, a *attemptRow, why string, e *api.StageError, r Report) error {
	s.Interruptions++
	if s.Interruptions < MaxInterruptions {
		return m.retry(s, fmt.Sprintf("attempt %d was interrupted: %s", a.Number, why), e, r.RetryAt, r.At)
	}
	if e == nil {
		e = &api.StageError{Class: classInterrupted, Code: "INTERRUPTED", Message: why}
	}
	return m.deadLetter(s, a, e, r.LastEvents, r.At)
}

// retry makes a stage ready for its next attempt.
func (m *mutation) retry(s *stageRow, reason string, e *api.StageError, notBefore, at time.Time) error {
	s.Error, s.ReadyAt, s.FinishedAt, s.NotBefore = e, &at, nil, nil
	if notBefore.After(at) {
		s.NotBefore = &notBefore
	}
	code := ""
	if e != nil {
		code = e.Code
	}
	return m.move(s, api.StageReady, reason, code, at)
}

// deadLetter makes a stage a dead letter. The stages after it stay pending. Resuming the job
// continues here.
func (m *mutation) deadLetter(s *stageRow, a *attemptRow, e *api.StageError, events []api.Event, at time.Time) error {
	s.Error, s.FinishedAt, s.NotBefore = e, &at, nil
	tableDead.put(m, &api.DeadLetter{JobID: s.JobID, Stage: s.Name, Fence: a.Fence,
		Tries: s.Tries, NodeID: a.NodeID, Error: *e, Artifacts: s.Artifacts, Events: events, CreatedAt: at})
	if err := m.move(s, api.StageFailed, e.Message, e.Code, at); err != nil {
		return err
	}
	return m.finishJob(s.JobID, at)
}

func (c RecordCheckpoint) apply(m *mutation) (Result, error) {
	if c.Saved.Name == "" {
		return Result{}, invalid("name", "is required")
	}
	a := tableAttempts.get(m, c.Fence)
	if a == nil {
		return Result{}, staleFence("there is no attempt with the fence %d", c.Fence)
	}
	have := stagesByName.get(m, a.JobID, a.Stage)
	if !maySave(a, have) {
		return Result{}, staleFence("attempt %d of stage %s of job %s is no longer current and cannot save checkpoints", a.Number, a.Stage, a.JobID)
	}
	s := *have
	kept := slices.DeleteFunc(slices.Clone(s.Checkpoints), func(k api.Checkpoint) bool { return k.Name == c.Saved.Name })
	kept = append(kept, api.Checkpoint{Name: c.Saved.Name, Fence: c.Fence, Files: c.Saved.Files, CreatedAt: c.At})
	s.Checkpoints = kept[max(0, len(kept)-MaxCheckpoints):]
	s.Index = m.index
	tableStages.put(m, &s)
	return Result{Created: true}, nil
}

// maySave reports whether an attempt of a stage may store checkpoints: it is live, or
// it was cancelled and has not stopped yet. No later attempt may have been placed.
func maySave(a *attemptRow, s *stageRow) bool {
	if s == nil || s.Fence != a.Fence {
		return false
	}
	return !a.State.Terminal() || a.State == api.AttemptCancelled && a.StoppedAt == nil
}

func (c MarkUnknown) apply(m *mutation) (Result, error) {
	for _, fence := range c.Fences {
		have := m.live(fence)
		if have == nil || have.State == api.AttemptUnknown {
			continue
		}
		a := *have
		a.State, a.UnknownAt, a.Index = api.AttemptUnknown, &c.At, m.index
		tableAttempts.put(m, &a)
	}
	return Result{}, nil
}

func (c Reconnected) apply(m *mutation) (Result, error) {
	for _, fence := range c.Fences {
		have := m.live(fence)
		if have == nil || have.State != api.AttemptUnknown {
			continue
		}
		a := *have
		a.State, a.UnknownAt, a.Index = api.AttemptRunning, nil, m.index
		if a.StartedAt == nil {
			a.State = api.AttemptPlaced
		}
		tableAttempts.put(m, &a)
	}
	return Result{}, nil
}

func (c MarkLost) apply(m *mutation) (Result, error) {
	for _, l := range c.Losses {
		have := m.live(l.Fence)
		if have == nil {
			continue
		}
		a := m.end(have, api.AttemptLost, nil, c.At)
		s := stagesByName.get(m, a.JobID, a.Stage)
		if s == nil || s.Fence != a.Fence || s.State != api.StageRunning {
			continue
		}
		stage := *s
		if err := m.interrupt(&stage, a, l.Reason, nil, Report{At: c.At, RetryAt: l.RetryAt}); err != nil {
			return Result{}, err
		}
	}
	return Result{}, nil
}
