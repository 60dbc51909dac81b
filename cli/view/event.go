package view

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/internal/human"
)

// LogLine formats an event as one line: time, level, stage, text and fields.
func LogLine(e api.Event, style format.Style, where *time.Location) string {
	return logPrefix(e, style, where) + format.Clean(text(e, true))
}

// LogLines is like LogLine, but wraps the text to lines of at most width cells. fields
// selects whether the event's fields are included.
func LogLines(e api.Event, style format.Style, where *time.Location, width int, fields bool) []string {
	prefix := logPrefix(e, style, where)
	if width-format.Width(prefix) < 20 { // a very long stage name or a narrow screen
		return []string{format.Cut(prefix+format.Clean(text(e, fields)), width)}
	}
	return strings.Split(format.Indent(prefix, format.Clean(text(e, fields)), width), "\n")
}

// logPrefix returns time, level and stage, which precede an event's text.
func logPrefix(e api.Event, style format.Style, where *time.Location) string {
	level := format.Fit(format.Clean(strings.ToUpper(label(e))), 6)
	switch {
	case e.Type == api.EventState:
		level = style.Busy(level)
	case e.Type == api.EventMetric:
		level = style.Faint(level)
	case e.Level == api.LevelError:
		level = style.Bad(level)
	case e.Level == api.LevelWarn:
		level = style.Warn(level)
	}
	stage := format.Clean(cmp.Or(e.Stage, "job"))
	return fmt.Sprintf("%s  %s  %s  ",
		style.Faint(e.Timestamp.In(where).Format(time.TimeOnly)), level, format.Fit(stage, max(format.Width(stage), 13)))
}

// label returns an event's level or, if that says less, its type.
func label(e api.Event) string {
	if e.Type == api.EventLog || e.Type == api.EventGap || e.Type == "" {
		return e.Level
	}
	return string(e.Type)
}

// text returns an event's text without time, level and stage. fields selects whether
// the event's fields are included.
func text(e api.Event, fields bool) string {
	var parts []string
	switch {
	case e.Type == api.EventState && e.To != "":
		parts = append(parts, stateText(e))
	case e.Type == api.EventMetric:
		parts = append(parts, Measured(e), e.Message)
	default:
		if e.ErrorCode != "" && !strings.Contains(e.Message, e.ErrorCode) {
			parts = append(parts, e.ErrorCode+":")
		}
		parts = append(parts, e.Message, Measured(e))
	}
	if e.Checkpoint != "" && !strings.Contains(e.Message, e.Checkpoint) {
		parts = append(parts, "checkpoint "+e.Checkpoint)
	}
	if fields {
		parts = append(parts, fieldText(e))
	}
	return strings.TrimSpace(strings.Join(slices.DeleteFunc(parts, func(p string) bool { return p == "" }), " "))
}

// stateText describes a state change. It uses the control plane's message if there is
// one, without the stage's name, which is already in the prefix.
func stateText(e api.Event) string {
	if e.Message != "" {
		s := strings.TrimPrefix(strings.TrimPrefix(e.Message, "stage "+e.Stage+" "), "job ")
		if e.ErrorCode != "" && !strings.Contains(s, e.ErrorCode) {
			s += " (" + e.ErrorCode + ")"
		}
		return s
	}
	s := e.To
	if e.Stage != "" && e.NodeID != "" && e.To == string(api.StageRunning) {
		s += " on " + e.NodeID
	}
	if e.Attempt > 1 {
		s += fmt.Sprintf(" (attempt %d)", e.Attempt)
	}
	if e.ErrorCode != "" {
		s += ": " + e.ErrorCode
	}
	return s
}

// Measured formats an event's metrics: "120/240 steps, loss 0.412, 310
// samples/s, ETA 58s".
func Measured(e api.Event) string {
	var parts []string
	if p := e.Progress; p != nil {
		parts = append(parts, unitText(p.Done, p.Total, p.Unit))
	} else if e.Step != nil {
		parts = append(parts, "step "+human.Count(*e.Step))
	}
	number := func(name string, v *float64) {
		if v != nil {
			parts = append(parts, name+" "+human.Number(*v))
		}
	}
	number("epoch", e.Epoch)
	if e.Loss != nil {
		parts = append(parts, "loss "+human.Measure(*e.Loss))
	}
	if e.EvalLoss != nil && e.Step != nil {
		parts = append(parts, "validation loss "+human.Measure(*e.EvalLoss))
	} else if e.EvalLoss != nil { // from the evaluation stage, on the test set
		parts = append(parts, "loss "+human.Measure(*e.EvalLoss))
	}
	number("learning rate", e.LearningRate)
	number("gradient norm", e.GradNorm)
	if e.SamplesPerSec != nil {
		parts = append(parts, human.Number(round3(*e.SamplesPerSec))+" samples/s")
	}
	if e.TokensPerSec != nil {
		parts = append(parts, human.Number(round3(*e.TokensPerSec))+" tokens/s")
	}
	if e.Progress != nil && e.Progress.ETASeconds > 0 {
		parts = append(parts, "ETA "+human.Seconds(e.Progress.ETASeconds))
	}
	return strings.Join(parts, ", ")
}

// fieldText formats an event's fields as key=value, sorted by key.
func fieldText(e api.Event) string {
	var fields map[string]json.RawMessage
	if json.Unmarshal(e.Fields, &fields) != nil {
		return ""
	}
	if fields["field"] != nil && fields["value"] != nil { // the message about a chosen setting gives the reason already
		delete(fields, "reason")
	}
	var parts []string
	for _, key := range slices.Sorted(maps.Keys(fields)) {
		parts = append(parts, key+"="+string(fields[key]))
	}
	return strings.Join(parts, " ")
}

// errorText formats a stage's error with its location on one line.
func errorText(e api.StageError) string {
	s := e.Code + ": " + e.Message
	var place []string
	if e.File != "" && !strings.Contains(e.Message, e.File) {
		place = append(place, e.File)
	}
	if e.Row > 0 {
		place = append(place, fmt.Sprintf("row %d", e.Row))
	}
	if e.Column != "" {
		place = append(place, "column "+e.Column)
	}
	if e.Field != "" {
		place = append(place, "config "+e.Field)
	}
	if len(place) > 0 {
		s += " (" + strings.Join(place, ", ") + ")"
	}
	return s
}

// ErrorLines formats a stage's error with its location and hint.
func ErrorLines(e api.StageError, width int, style format.Style) []string {
	out := strings.Split(format.Indent("", format.Clean(errorText(e)), width), "\n")
	for i := range out {
		out[i] = style.Bad(out[i])
	}
	if e.Hint != "" {
		out = append(out, strings.Split(format.Indent("Hint: ", format.Clean(e.Hint), width), "\n")...)
	}
	return out
}
