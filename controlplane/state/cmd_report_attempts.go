package state

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// ReportAttempts records the starts and ends of attempts, several in one entry. A
// report is accepted only if its fence is the current one of the stage and the
// attempt has not ended. Repeating an accepted report succeeds; any other report
// gets ErrStaleFence in Result.Errs.
type ReportAttempts struct {
	Reports []Report `json:"reports"`
}

// Report is an attempt's report with the fields that the proposer adds.
type Report struct {
	Fence  uint64            `json:"fence"`
	Report api.AttemptReport `json:"report"`
	At     time.Time         `json:"at"`
	// RetryAt is the earliest start of the next attempt, if there is one.
	RetryAt time.Time `json:"retry_at,omitzero"`
	// LastEvents are copied into the dead letter, if there is one.
	LastEvents []api.Event `json:"last_events,omitempty"`
}

func init() { register[ReportAttempts](protocol{version: 1, since: 1}) }

func (ReportAttempts) Kind() string { return "report_attempts" }

func (ReportAttempts) object() string { return "" }

func (ReportAttempts) within(View) error { return nil }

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

// minDiskNeed is the least free disk space that a stage needs after a full disk.
const minDiskNeed = 16 << 20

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
		return staleFence("the report is too late: attempt %d of stage %s of job %s already ended as %s",
			a.Number, a.Stage, a.JobID, a.State)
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
