package dataset

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/internal/atomicfile"
	"github.com/tunemesh/tunemesh/trainer/data/profile"
	"github.com/tunemesh/tunemesh/trainer/stage/progress"
)

// ProfileFile is the name of the artifact with the profile.
const ProfileFile = "profile.json"

// shownColumns limits the columns in the output; the artifact has all.
const shownColumns = 64

// Run runs the stage.
func Run(ctx context.Context, in contract.Input, emit *contract.Emitter) (contract.Result, error) {
	c, err := in.JobConfig()
	if err != nil {
		return contract.Result{}, err
	}
	source, err := in.Source()
	if err != nil {
		return contract.Result{}, err
	}
	report := progress.New(emit, "bytes", source.Size, time.Now)
	p, err := profile.Read(ctx, source, c, report.At)
	if err != nil {
		return contract.Result{}, err
	}
	seconds := report.End(p.Bytes)
	announce(p, emit)
	if err := atomicfile.WriteJSON(filepath.Join(in.OutputDir, ProfileFile), p); err != nil {
		return contract.Result{}, fmt.Errorf("write profile: %w", err)
	}
	p.Columns = append([]profile.Column(nil), p.Columns[:min(len(p.Columns), shownColumns)]...)
	for i := range p.Columns {
		p.Columns[i].Examples = nil
	}
	return contract.Result{
		Output:    map[string]any{profile.OutputKey: p},
		Artifacts: map[string]contract.Artifact{ProfileFile: {Path: ProfileFile}},
		Metrics: map[string]float64{
			"rows": float64(p.Rows), "bytes": float64(p.Bytes),
			"rows_per_second": float64(p.Rows) / seconds, "mb_per_second": float64(p.Bytes) / 1e6 / seconds,
		},
	}, nil
}

// announce logs the format, the task and its columns, and the warnings.
func announce(p profile.Profile, emit *contract.Emitter) {
	emit.Info(fmt.Sprintf("%s: %s, %d rows, %d columns", p.File, p.Format, p.Rows, len(p.Columns)),
		map[string]any{"sha256": p.SHA256, "bytes": p.Bytes})
	emit.Info(fmt.Sprintf("task %s: %s", p.Task, p.TaskWhy), map[string]any{"task": p.Task})
	for _, r := range p.Roles.All() {
		emit.Info(r.Describe(), map[string]any{"column": r.Column, "confidence": r.Confidence})
	}
	for _, w := range p.Warnings {
		fields := map[string]any{}
		if w.Column != "" {
			fields["column"] = w.Column
		}
		if w.Hint != "" {
			fields["hint"] = w.Hint
		}
		emit.Warn(w.Code, w.Message, fields)
	}
}
