package validation

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/internal/atomicfile"
	"github.com/tunemesh/tunemesh/internal/human"
	"github.com/tunemesh/tunemesh/trainer/data/clean"
	"github.com/tunemesh/tunemesh/trainer/data/profile"
	"github.com/tunemesh/tunemesh/trainer/data/records"
)

// Limits for the classes in the output: their number and the total size of their labels.
// The contract allows 64 KiB for the whole output. The artifact has all classes.
const (
	shownClasses = 100
	shownBytes   = 24 << 10
)

// Run runs the stage.
func Run(ctx context.Context, in contract.Input, emit *contract.Emitter) (contract.Result, error) {
	s, err := records.New(in)
	if err != nil {
		return contract.Result{}, err
	}
	roles := s.Profile.Roles
	c := &counter{config: s.Config, classes: records.Classes{Exact: s.Config.Preprocessing.ExactLabels},
		whole: roles.Input.Column == "" && roles.Messages.Column == "" && s.Config.Task != profile.Preference, seen: map[clean.Sum]first{}}
	c.report.Task = s.Config.Task
	seconds, err := c.run(ctx, s, emit)
	if err != nil {
		return contract.Result{}, placed(err, s.Profile)
	}
	c.judge(s.Profile)
	report := &c.report
	failure := announce(report, s.Profile.File, emit)
	report.Passed = failure == nil
	if err := atomicfile.WriteJSON(filepath.Join(in.OutputDir, ReportFile), report); err != nil {
		return contract.Result{}, fmt.Errorf("write validation report: %w", err)
	}
	result := contract.Result{
		Artifacts: map[string]contract.Artifact{ReportFile: {Path: ReportFile}},
		Metrics: map[string]float64{
			"rows": float64(report.Rows), "usable_rows": float64(report.Usable),
			"rows_per_second": float64(report.Rows) / seconds, "mb_per_second": float64(s.Profile.Bytes) / 1e6 / seconds,
		},
	}
	if failure != nil {
		return result, failure
	}
	short := *report
	short.Classes = shown(short.Classes)
	result.Output = map[string]any{OutputKey: short}
	return result, nil
}

func shown(classes []ClassReport) []ClassReport {
	size := 0
	for i, k := range classes {
		size += len(k.Label)
		for _, v := range k.Variants {
			size += len(v)
		}
		if i == shownClasses || size > shownBytes {
			return classes[:i]
		}
	}
	return classes
}

// placed adds the file and the column to the error about too many classes.
func placed(err error, p profile.Profile) error {
	var fault *contract.Error
	if errors.As(err, &fault) && fault.Code == CodeManyClasses {
		fault.File, fault.Column = p.File, p.Roles.Target.Column
	}
	return err
}

// announce logs the warnings. It returns the errors as one, with the place of the first.
func announce(r *Report, file string, emit *contract.Emitter) error {
	var failure *contract.Error
	for _, f := range r.Findings {
		if !f.Error {
			fields := map[string]any{"count": f.Count, "column": f.Column}
			if len(f.Rows) > 0 {
				fields["rows"] = f.Rows
			}
			if f.Hint != "" {
				fields["hint"] = f.Hint
			}
			emit.Warn(f.Code, f.Message, fields)
			continue
		}
		if failure != nil {
			failure.Message += "; " + f.Code + ": " + f.Message
			continue
		}
		failure = &contract.Error{Class: contract.ClassBadInput, Code: f.Code, Message: f.Message, File: file, Column: f.Column, Hint: f.Hint}
		if len(f.Rows) > 0 {
			failure.Row = f.Rows[0]
		}
		if len(f.Rows) > 1 {
			failure.Message += " (first rows: " + strings.Join(strings.Fields(strings.Trim(fmt.Sprint(f.Rows), "[]")), ", ") + ")"
		}
	}
	if failure != nil {
		return failure
	}
	emit.Info(fmt.Sprintf("%s of %s usable, %s",
		human.Count(r.Usable), human.Many(r.Rows, "row is", "rows are"), human.Plural(len(r.Findings), "finding")), nil)
	return nil
}
