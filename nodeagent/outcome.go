package nodeagent

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/internal/failpoint"
	"github.com/tunemesh/tunemesh/internal/human"
	"github.com/tunemesh/tunemesh/nodeagent/launcher"
	"github.com/tunemesh/tunemesh/nodeagent/stagefile"
)

// maxOutput limits the JSON size of a stage's output, because it goes into Raft.
const maxOutput = 64 << 10

// maxArtifacts limits the number of an attempt's files, because their list goes into Raft too.
const maxArtifacts = 1000

// conclude uploads the artifacts of an attempt that has ended, and saves its report to disk.
func (r *runner) conclude(ctx context.Context) error {
	rec := r.snapshot()
	report, err := r.outcome(ctx, rec)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if err != nil {
		report = api.AttemptReport{State: api.AttemptFailed, Error: asStageError(err)}
		if errors.Is(err, errStale) {
			return err
		}
	}
	r.handleFullDisk(report.Error)
	_ = failpoint.At(failpoint.AfterArtifactsUploaded)
	return r.update(func(rec *record) {
		report.Lines = r.lines
		rec.Phase, rec.Report = phaseUploaded, &report
	})
}

func (r *runner) outcome(ctx context.Context, rec record) (api.AttemptReport, error) {
	var report api.AttemptReport
	failed := func(e *api.StageError) (api.AttemptReport, error) {
		report.State, report.Error = api.AttemptFailed, e
		if rec.Reason == reasonCancelled {
			report.State = api.AttemptCancelled
		}
		return report, nil
	}
	if rec.Failure != nil {
		return failed(rec.Failure)
	}
	exit := *rec.Exit
	if exit.StartError != "" {
		return failed(startFailure(exit.StartError))
	}
	result, err := r.readResult()
	if err == nil && exit.Gone && !exit.SameBoot {
		err = fs.ErrNotExist // after a power cut its files may be incomplete
	}
	if err != nil {
		e := r.crash(exit, rec.Reason)
		if !errors.Is(err, fs.ErrNotExist) && !exit.Gone {
			e = failure(contract.ClassInternal, "BAD_RESULT", "cannot read the stage's result: %v", err)
		}
		return failed(e)
	}
	failedWith := func(e *api.StageError) (api.AttemptReport, error) {
		left, err := r.leftovers(ctx, rec, result)
		if err != nil {
			return report, err
		}
		report.Artifacts = left
		return failed(e)
	}
	report.Metrics = result.Metrics
	if len(result.Output) > 0 {
		if report.Output, err = json.Marshal(result.Output); err != nil {
			return report, fmt.Errorf("nodeagent: output: %w", err)
		}
	}
	if result.Status == contract.StatusError {
		e := fromContract(result.Error)
		if stopped := interruption(rec.Reason); stopped != nil && result.Error.Class == contract.ClassInterrupted {
			e = stopped
		} else if containsAny(e.Message, fullDiskTexts...) {
			e = diskFull("%s", e.Message)
		} else if e.Hint == "" {
			e.Hint = r.quotaHint(e.Message)
		}
		return failedWith(e)
	}
	if !exit.Gone && (exit.Code != 0 || exit.Signal != "") {
		return failedWith(failure(contract.ClassCrashed, "BAD_EXIT", "the stage reported success but ended with %s", ending(exit)))
	}
	if n := len(report.Output); n > maxOutput {
		report.Output = nil
		return failedWith(failure(contract.ClassUnsupported, "OUTPUT_TOO_LARGE",
			"the stage's output has %d bytes, the limit is %d: write large data to artifacts", n, maxOutput))
	}
	report.Artifacts, err = r.uploadArtifacts(ctx, result)
	report.State = api.AttemptSucceeded
	return report, err
}

func (r *runner) readResult() (contract.Result, error) {
	result, err := contract.ReadResult(r.p.result())
	if errors.Is(err, fs.ErrNotExist) {
		// An older agent started the stage.
		return contract.ReadResult(filepath.Join(r.p.root, filepath.Base(r.p.result())))
	}
	return result, err
}

// leftovers uploads the artifacts that a failed attempt lists in its result, such as a report
// on refused data. The failure itself matters more, so failed uploads are given up early with a
// log entry. Artifacts of an attempt that was stopped from outside are not uploaded.
func (r *runner) leftovers(ctx context.Context, rec record, result contract.Result) ([]api.Artifact, error) {
	if rec.Reason != "" || len(result.Artifacts) == 0 {
		return nil, nil
	}
	bounded, cancel := context.WithTimeout(ctx, r.a.cfg.LeftoverTimeout)
	defer cancel()
	left, err := r.uploadArtifacts(bounded, result)
	switch {
	case err == nil:
		return left, nil
	case ctx.Err() != nil || errors.Is(err, errStale):
		return nil, err
	}
	r.log.Warn("cannot upload the artifacts of the failed attempt", "error", err)
	return nil, nil
}

func (r *runner) uploadArtifacts(ctx context.Context, result contract.Result) ([]api.Artifact, error) {
	if len(result.Artifacts) == 0 {
		return nil, nil
	}
	// The control plane takes no artifacts from a cancelled attempt, and reading them may take long.
	done := make(chan struct{})
	var watching sync.WaitGroup
	defer watching.Wait()
	defer close(done)
	watching.Go(func() {
		select {
		case <-r.cancelled:
			r.stop(reasonStale)
		case <-done:
		}
	})
	root, err := stagefile.OpenFolder(r.p.out())
	if err != nil {
		return nil, err
	}
	defer root.Close()
	names := make([]string, 0, len(result.Artifacts))
	for name := range result.Artifacts {
		names = append(names, name)
	}
	slices.Sort(names)
	var files []localFile
	list := &stagefile.Listing{Root: root}
	for _, name := range names {
		a := result.Artifacts[name]
		found, err := listFiles(ctx, list, a.Path, name, a.Place)
		if err != nil {
			return nil, unreadable(fmt.Sprintf("artifact %q at %q", name, a.Path), err)
		}
		files = append(files, found...)
	}
	if len(files) > maxArtifacts {
		return nil, stageFault(contract.ClassUnsupported, "TOO_MANY_ARTIFACTS",
			"the stage made %d files, the limit is %d: pack them into an archive", len(files), maxArtifacts)
	}
	if err := r.hashFiles(ctx, list, files); err != nil {
		return nil, unreadable("the artifacts", err)
	}
	stored, err := r.upload(ctx, "", files)
	if err != nil && ctx.Err() == nil && !errors.Is(err, errStale) {
		return nil, stageFault(contract.ClassTransient, "UPLOAD_FAILED", "cannot upload the stage's artifacts: %v", err)
	}
	return stored, err
}

// unreadable returns the error for artifacts that the agent cannot read, or refuses to.
func unreadable(what string, err error) error {
	if errors.Is(err, stagefile.ErrExcessive) {
		return stageFault(contract.ClassUnsupported, stagefile.CodeExcessive, "%v", err)
	}
	return stageFault(contract.ClassInternal, "MISSING_ARTIFACT", "cannot read %s in the stage's output folder: %v", what, err)
}

// interruption returns the error for an attempt that the agent stopped, or nil if it did not.
func interruption(why reason) *api.StageError {
	switch why {
	case reasonTimeout:
		e := failure(contract.ClassInterrupted, "TIMEOUT", "the stage exceeded its timeout")
		e.Hint = "raise the stage's timeout; another attempt continues from the last checkpoint"
		return e
	case reasonDisconnected:
		return failure(contract.ClassInterrupted, "DISCONNECTED", "the node lost the control plane for so long that the stage may run on another node")
	case reasonShutdown:
		return failure(contract.ClassInterrupted, "INTERRUPTED", "the node's agent was shut down")
	case reasonCancelled:
		return failure(contract.ClassInterrupted, "CANCELLED", "the attempt was cancelled")
	}
	return nil
}

// crash returns the error for a process that ended without a result.
func (r *runner) crash(exit launcher.Exit, why reason) *api.StageError {
	if e := interruption(why); e != nil {
		return e
	}
	if exit.Fault != nil {
		return fromContract(exit.Fault)
	}
	if exit.Gone {
		e := failure(contract.ClassInterrupted, "VANISHED", "the stage and its supervisor process disappeared: they were killed, or the machine was restarted")
		e.Hint = "another attempt continues from the last checkpoint"
		return e
	}
	lines := lastLines(r.p.events())
	detail := contract.LastLines(lines)
	switch {
	case exit.OOMKilled || containsAny(lines, "out of memory", "Cannot allocate memory", "memory exhausted", "MemoryError"):
		e := failure(contract.ClassResources, "OUT_OF_MEMORY", "the stage ran out of memory after using %s and ended with %s%s",
			human.Memory(exit.MaxRSS), ending(exit), detail)
		e.Hint = "use a smaller batch or model, or raise the memory in the stage's requirements"
		return e
	case containsAny(lines, fullDiskTexts...):
		return diskFull("the node's disk is full; the stage ended with %s%s", ending(exit), detail)
	case exit.Signal == "SIGXFSZ" || containsAny(lines, largeFileTexts...):
		e := failure(contract.ClassUnsupported, "FILE_TOO_LARGE", "the stage tried to write too large a file and ended with %s%s",
			ending(exit), detail)
		e.Hint = r.largeFileHint()
		return e
	}
	e := failure(contract.ClassCrashed, "CRASHED", "the stage ended with %s and wrote no result%s", ending(exit), detail)
	e.Hint = r.quotaHint(lines)
	if r.a.isolation.limits && isDenied(lines) {
		e.Hint = hintDenied
	}
	return e
}

// hintDenied explains what a stage cannot know: why a file is closed that the user can read.
const hintDenied = "a stage can only open its own files and programs in system folders such as /opt; to open more, start the node's agent with --stage-read FOLDER or --stage-write FOLDER"

func startFailure(message string) *api.StageError {
	e := failure(contract.ClassResources, "START_FAILED", "cannot start the stage's command: %s", message)
	if containsAny(message, "not found", "no such file", "permission denied", "exec format error") {
		e = failure(contract.ClassConfig, "COMMAND_NOT_FOUND", "cannot start the stage's command: %s", message)
		e.Hint = "install the program on the node's PATH, or require a label that only nodes with the program have"
		if isDenied(message) {
			e.Hint = hintDenied
		}
	}
	return e
}

func ending(exit launcher.Exit) string {
	if exit.Signal != "" {
		return "signal " + exit.Signal
	}
	return fmt.Sprintf("exit code %d", exit.Code)
}

func containsAny(s string, parts ...string) bool {
	return slices.ContainsFunc(parts, func(p string) bool { return strings.Contains(s, p) })
}

// lastLines returns the last lines of a stage's output that are not events, because a crash
// prints such lines. It returns at most 20 lines and 2 KiB.
func lastLines(path string) string {
	f, err := stagefile.Open(path)
	if err != nil {
		return ""
	}
	defer f.Close()
	const window = 64 << 10
	info, err := f.Stat()
	if err != nil {
		return ""
	}
	from := max(0, info.Size()-window)
	data := make([]byte, info.Size()-from)
	n, _ := f.ReadAt(data, from)
	lines := bytes.Split(bytes.TrimRight(data[:n], "\n"), []byte("\n"))
	if from > 0 && len(lines) > 1 {
		lines = lines[1:] // the first line is incomplete
	}
	lines = slices.DeleteFunc(lines, func(l []byte) bool {
		l = bytes.TrimSpace(l)
		return len(l) == 0 || l[0] == '{' && json.Valid(l)
	})
	lines = lines[max(0, len(lines)-20):]
	text := bytes.Join(lines, []byte("\n"))
	return strings.ToValidUTF8(string(text[max(0, len(text)-2<<10):]), "\uFFFD")
}
