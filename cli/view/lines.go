package view

import (
	"fmt"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/internal/human"
)

// Frame holds the parameters for drawing the live view once.
type Frame struct {
	Width int
	// Height is the maximum number of lines; 0 for no limit.
	Height int
	Style  format.Style
	Now    time.Time // times are shown in its location
	// Tick counts the frames and animates the symbol of running stages.
	Tick int
	// Hint is the last line while the job runs.
	Hint string
}

// Lines draws the live view: at most Width cells wide, one line per stage.
func (s *State) Lines(f Frame) []string {
	f.Width = max(f.Width, 20)
	lines := []string{s.headline(f), ""}
	nameWidth := 0
	for _, stage := range s.Job.Stages {
		nameWidth = max(nameWidth, format.Width(stage.Name))
	}
	nameWidth = min(nameWidth, max(f.Width/4, 8))
	shown, before, after := window(s.Job.Stages, f.Height)
	if before > 0 {
		lines = append(lines, f.Style.Faint(fmt.Sprintf(" … %d above", before)))
	}
	for _, stage := range shown {
		lines = append(lines, s.stageLine(stage, nameWidth, f))
	}
	if after > 0 {
		lines = append(lines, f.Style.Faint(fmt.Sprintf(" … %d below", after)))
	}
	lines = append(lines, "")
	if losses := s.Losses(); len(losses) > 1 {
		lines = append(lines, lossLine(losses, f))
	}
	if loads := s.loadLines(f); f.Height <= 0 || len(lines)+len(loads)+2 <= f.Height {
		lines = append(lines, loads...)
	}
	if s.last != nil {
		lines = append(lines, format.Cut(logPrefix(*s.last, f.Style, f.Now.Location())+format.Clean(text(*s.last, false)), f.Width))
	}
	switch {
	case s.Trouble != "":
		lines = append(lines, f.Style.Warn(format.Cut(s.Trouble, f.Width)))
	case f.Hint != "" && !s.Job.State.Terminal():
		lines = append(lines, f.Style.Faint(format.Cut(f.Hint, f.Width)))
	}
	return lines
}

// window selects as many stages as fit into height lines, around the first unfinished
// one. before and after are the numbers of omitted stages.
func window(stages []api.Stage, height int) (shown []api.Stage, before, after int) {
	const others = 6 // lines of the view besides the stages
	if height <= 0 || len(stages)+others <= height {
		return stages, 0, 0
	}
	n := max(height-others-2, 1) // two lines count the omitted stages
	first := 0
	for first < len(stages)-1 && (stages[first].State.Done() || stages[first].State == api.StageCancelled) {
		first++
	}
	from := min(max(first-n/2, 0), len(stages)-n)
	return stages[from : from+n], from, len(stages) - from - n
}

func (s *State) headline(f Frame) string {
	left := "job " + f.Style.Bold(s.Job.ID)
	if s.Job.Name != "" {
		left += "  " + format.Clean(s.Job.Name)
	}
	right := f.Style.State(string(s.Job.State)) + "  " + human.Span(s.Job.StartedAt, s.Job.FinishedAt, f.Now)
	return spread(left, right, f.Width)
}

// spread aligns right at the right edge and cuts left if necessary.
func spread(left, right string, width int) string {
	right = format.Cut(right, width)
	return format.Fit(left, max(width-format.Width(right)-2, 0)) + strings.Repeat(" ", min(2, max(width-format.Width(right), 0))) + right
}

func (s *State) stageLine(stage api.Stage, nameWidth int, f Frame) string {
	left := " " + glyph(stage.State, f) + " " + format.Fit(stage.Name, nameWidth)
	right := format.FitRight(human.Span(stage.StartedAt, stage.FinishedAt, f.Now), 6)
	if stage.StartedAt == nil {
		right = ""
	}
	room := f.Width - format.Width(left) - max(format.Width(right), 6) - 3
	middle := s.stageMiddle(stage, room, f)
	return strings.TrimRight(left+" "+format.Fit(middle, room)+"  "+right, " ")
}

// stageMiddle returns the text between a stage's name and its time.
func (s *State) stageMiddle(stage api.Stage, room int, f Frame) string {
	v := s.stages[stage.Name]
	stage.NodeID = s.nodeName(stage.NodeID)
	switch stage.State {
	case api.StageRunning:
		if v == nil || v.progress == nil {
			where := "starting"
			if stage.NodeID != "" {
				where = "on " + stage.NodeID
			}
			return f.Style.Faint(format.Cut(tries(stage)+where, room))
		}
		return v.line(stage, room, f)
	case api.StageSucceeded:
		if v != nil && v.progress != nil && v.progress.Done > 0 {
			return f.Style.Faint(format.Cut(unitText(v.progress.Done, 0, v.progress.Unit), room))
		}
		return ""
	case api.StageSkipped:
		return f.Style.Faint("reused an earlier result")
	case api.StageFailed:
		if stage.Error != nil {
			return f.Style.Bad(format.Cut(format.Clean(errorText(*stage.Error)), room))
		}
		return ""
	case api.StageCancelled:
		return ""
	}
	return f.Style.Faint(format.Cut(format.Clean(tries(stage)+Waiting(s.Job, stage, f.Now)), room))
}

// tries returns the number of the attempt, starting with the second.
func tries(stage api.Stage) string {
	if stage.Tries == 0 {
		return ""
	}
	return fmt.Sprintf("attempt %d/%d, ", stage.Tries+1, max(stage.MaxAttempts, stage.Tries+1))
}

// line draws a running stage: bar, progress, loss, remaining time and rate. If the room
// is too small, it shrinks the bar first and then omits facts from the end.
func (v *stageView) line(stage api.Stage, room int, f Frame) string {
	p := v.progress
	facts := []string{unitText(p.Done, p.Total, p.Unit)}
	if p.Total > 0 && p.Done >= p.Total {
		facts = append(facts, "finishing and storing its files") // gigabytes of a large model
	}
	if stage.Tries > 0 {
		facts = append(facts, f.Style.Warn(strings.TrimSuffix(tries(stage), ", ")))
	}
	if v.loss != nil {
		facts = append(facts, "loss "+human.Measure(*v.loss))
	}
	if eta := v.eta(f.Now); eta > 0 {
		facts = append(facts, "ETA "+human.Duration(eta))
	}
	if v.rate != nil {
		facts = append(facts, human.Number(round3(*v.rate))+" samples/s")
	}
	const least, most = 6, 24
	text := strings.Join(facts, "  ")
	for len(facts) > 1 && format.Width(text)+least+2 > room {
		facts = facts[:len(facts)-1]
		text = strings.Join(facts, "  ")
	}
	width := min(room-format.Width(text)-2, most)
	if width < least || p.Total <= 0 {
		return format.Cut(text, room)
	}
	return f.Style.Busy(bar(p.Done, p.Total, width)) + "  " + text
}

// eta returns the remaining time: the stage's last estimate minus the time since then.
func (v *stageView) eta(now time.Time) time.Duration {
	if v.progress == nil || v.progress.ETASeconds <= 0 || v.progress.ETASeconds > 1e9 {
		return 0
	}
	eta := time.Duration(v.progress.ETASeconds * float64(time.Second))
	return max(eta-max(now.Sub(v.measured), 0), 0)
}

func unitText(done, total int64, unit string) string {
	unit = format.Clean(unit)
	if unit == "bytes" {
		if total > 0 {
			return human.Bytes(done) + " of " + human.Bytes(total)
		}
		return human.Bytes(done)
	}
	if total > 0 {
		return strings.TrimSpace(human.Count(done) + "/" + human.Count(total) + " " + unit)
	}
	return strings.TrimSpace(human.Count(done) + " " + unit)
}

func lossLine(losses []float64, f Frame) string {
	ends := fmt.Sprintf("%s -> %s", human.Measure(losses[0]), human.Measure(losses[len(losses)-1]))
	width := min(f.Width-len(" loss ")-format.Width(ends)-2, 60)
	return " loss " + f.Style.Busy(Sparkline(losses, width)) + "  " + ends
}

func glyph(state api.StageState, f Frame) string {
	switch state {
	case api.StageSucceeded:
		return f.Style.Good("✓")
	case api.StageSkipped:
		return f.Style.Good("»")
	case api.StageRunning:
		frames := []string{"◐", "◓", "◑", "◒"}
		return f.Style.Busy(frames[f.Tick%len(frames)])
	case api.StageFailed:
		return f.Style.Bad("✗")
	case api.StageCancelled:
		return f.Style.Warn("■")
	case api.StageReady:
		return f.Style.Warn("○")
	}
	return f.Style.Faint("·")
}

// round3 rounds a rate to three digits to avoid flicker.
func round3(v float64) float64 {
	switch {
	case v >= 100:
		return float64(int64(v + 0.5))
	case v >= 10:
		return float64(int64(v*10+0.5)) / 10
	}
	return v
}

// SetNodes sets the nodes that run the job's stages. Their load is shown.
func (s *State) SetNodes(nodes []api.Node) { s.nodes = nodes }

// nodeName returns the name of a node, or its id if the name is not known.
func (s *State) nodeName(id string) string {
	for _, n := range s.nodes {
		if n.ID == id && n.Name != "" {
			return n.Name
		}
	}
	return id
}

// loadLines returns one line per node that reports its load.
func (s *State) loadLines(f Frame) []string {
	var out []string
	for _, n := range s.nodes {
		if n.Load == nil || s.Job.State.Terminal() {
			continue
		}
		parts := []string{fmt.Sprintf("CPU %.0f %%", n.Load.CPUPercent)}
		for _, g := range n.Load.GPUs {
			var gpu []string
			if g.UtilPercent != nil {
				gpu = append(gpu, fmt.Sprintf("%.0f %%", *g.UtilPercent))
			}
			if g.MemoryUsedBytes != nil {
				gpu = append(gpu, human.Memory(*g.MemoryUsedBytes))
			}
			if g.TemperatureC != nil {
				gpu = append(gpu, fmt.Sprintf("%.0f °C", *g.TemperatureC))
			}
			if len(gpu) > 0 {
				parts = append(parts, fmt.Sprintf("GPU %d ", g.Index)+strings.Join(gpu, " "))
			}
		}
		out = append(out, f.Style.Faint(format.Cut(format.Clean(n.Name)+": "+strings.Join(parts, ", "), f.Width)))
	}
	return out
}
