package spool

import (
	"bytes"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
)

// maxEvent is the largest size of an event's JSON in bytes. Escaping can make a line of control
// characters six times longer.
const maxEvent = 128 << 10

// Source describes the attempt that printed the lines.
type Source struct {
	JobID   string
	Stage   string
	Attempt int
	Fence   uint64
	NodeID  string
	Now     func() time.Time
}

var checkpointName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$`)

// Event converts a line to an event. A line that is not a JSON object becomes the message of an
// log event. Unknown keys of an object are kept in the event's fields.
func (s Source) Event(line Line) api.Event {
	if line.From > 0 {
		return s.gap(line)
	}
	ev := api.Event{Type: api.EventLog, Level: api.LevelInfo}
	text := bytes.TrimSpace(line.Text)
	if len(text) == 0 || text[0] != '{' || !decode(text, &ev) {
		ev = api.Event{Type: api.EventLog, Level: api.LevelInfo, Message: clean(line.Text)}
	}
	if line.Size > MaxLine {
		ev.Message += fmt.Sprintf(" [cut: the line was %d bytes long]", line.Size)
	}
	if ev.Timestamp.IsZero() {
		ev.Timestamp = s.Now().UTC()
	}
	ev.JobID, ev.Stage, ev.Attempt, ev.Fence, ev.NodeID, ev.SourceSeq = s.JobID, s.Stage, s.Attempt, s.Fence, s.NodeID, line.Seq
	if data, err := json.Marshal(ev); err != nil || len(data) > maxEvent {
		ev.Message = clean([]byte(ev.Message[:min(len(ev.Message), 8<<10)])) + fmt.Sprintf(" [cut: the event was %d bytes long]", len(data))
		ev.Fields = nil
		if ev.Progress != nil && len(ev.Progress.Unit) > 64 {
			ev.Progress = nil
		}
		ev.Agent, ev.ErrorCode = ev.Agent[:min(len(ev.Agent), 64)], ev.ErrorCode[:min(len(ev.ErrorCode), 64)]
	}
	return ev
}

// CodeLinesDropped is the error code of an event that replaces missing lines.
const CodeLinesDropped = "LINES_DROPPED"

// gap returns the event that replaces dropped lines.
func (s Source) gap(line Line) api.Event {
	g := &api.Gap{From: line.From, To: line.Seq, Bytes: line.Size, Why: "the node's spool exceeded its size limit"}
	return api.Event{
		Timestamp: s.Now().UTC(), Type: api.EventGap, Level: api.LevelWarn, ErrorCode: CodeLinesDropped, Gap: g,
		Message: fmt.Sprintf("%d lines of the stage's output are missing, lines %d to %d (%d bytes): %s",
			g.Count(), g.From, g.To, g.Bytes, g.Why),
		JobID: s.JobID, Stage: s.Stage, Attempt: s.Attempt, Fence: s.Fence, NodeID: s.NodeID, SourceSeq: line.Seq,
	}
}

func clean(b []byte) string { return strings.ToValidUTF8(string(b), "\uFFFD") }

// decode reads an object key by key, so that one invalid value does not affect the others. It
// returns false if text is not a JSON object.
func decode(text []byte, ev *api.Event) bool {
	var object map[string]json.RawMessage
	if json.Unmarshal(text, &object) != nil || object == nil {
		return false
	}
	rest := map[string]json.RawMessage{}
	known := map[string]any{
		"timestamp": &ev.Timestamp, "level": &ev.Level, "agent": &ev.Agent, "message": &ev.Message,
		"step": &ev.Step, "epoch": &ev.Epoch, "loss": &ev.Loss, "eval_loss": &ev.EvalLoss,
		"learning_rate": &ev.LearningRate, "samples_per_sec": &ev.SamplesPerSec, "tokens_per_sec": &ev.TokensPerSec, "grad_norm": &ev.GradNorm,
		"progress": &ev.Progress, "checkpoint": &ev.Checkpoint, "error_code": &ev.ErrorCode,
	}
	for key, value := range object {
		switch key {
		case "run_id", "job_id", "type", "stage", "attempt", "fence", "node", "node_id", "seq", "source_seq":
			// The agent sets these itself.
		case "fields":
			var fields map[string]json.RawMessage
			if json.Unmarshal(value, &fields) != nil {
				rest[key] = value
			}
			for k, v := range fields {
				rest[k] = v
			}
		default:
			if target, ok := known[key]; !ok || !into(value, target) {
				if _, taken := rest[key]; !taken {
					rest[key] = value
				}
			}
		}
	}
	if ev.Checkpoint != "" && !checkpointName.MatchString(ev.Checkpoint) {
		rest["checkpoint"], _ = json.Marshal(ev.Checkpoint)
		ev.Checkpoint = ""
	}
	ev.Type, ev.Level = level(ev.Level)
	if !ev.Timestamp.IsZero() {
		ev.Timestamp = ev.Timestamp.UTC()
	}
	if y := ev.Timestamp.Year(); y < 1 || y > 9999 {
		ev.Timestamp = time.Time{}
	}
	if len(rest) > 0 {
		ev.Fields, _ = json.Marshal(rest)
	}
	return true
}

// into decodes a value. If it does not fit, target stays empty.
func into(value json.RawMessage, target any) bool {
	if err := json.Unmarshal(value, target); err == nil {
		return true
	}
	// Unmarshal may have set a part of it.
	switch t := target.(type) {
	case *string:
		*t = ""
	case *time.Time:
		*t = time.Time{}
	case **int64:
		*t = nil
	case **float64:
		*t = nil
	case **api.Progress:
		*t = nil
	}
	return false
}

// level converts a level that a stage has written: one of the stage contract, or of a common
// logging library. Only the control plane reports state changes.
func level(s string) (api.EventType, string) {
	switch strings.ToUpper(s) {
	case "WARN", "WARNING":
		return api.EventLog, api.LevelWarn
	case "ERROR", "CRITICAL", "FATAL", "PANIC":
		return api.EventLog, api.LevelError
	case contract.LevelMetric:
		return api.EventMetric, api.LevelInfo
	}
	return api.EventLog, api.LevelInfo
}
