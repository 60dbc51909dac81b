package summary

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/cli/table"
	"github.com/tunemesh/tunemesh/internal/human"
	"github.com/tunemesh/tunemesh/internal/results"
)

// Options configures the output. The zero value means texts of 100 columns, whole tables and no
// color.
type Options struct {
	Width      int // of texts
	TableWidth int // tables are cut to it; 0 means never
	Style      format.Style
	// Ending leaves out commands that use the job, because its mesh is about to end.
	Ending bool
}

// Write writes the summary of a job to w. If artifacts is nil, it lists those that the stages reported.
func Write(w io.Writer, job api.JobDetail, artifacts []api.StageArtifact, o Options) error {
	o.Width, o.TableWidth = cmp.Or(o.Width, table.DefaultWidth), cmp.Or(o.TableWidth, table.Unlimited)
	p := &printer{w: w, o: o}
	p.headline(job)
	p.verdict(job)
	p.data(job)
	p.training(job)
	p.metrics(job)
	p.answers(job)
	p.artifacts(job, artifacts)
	p.times(job)
	return p.err
}

// printer remembers the first write error and then prints nothing more.
type printer struct {
	w   io.Writer
	o   Options
	err error
}

func (p *printer) line(format string, args ...any) {
	if p.err == nil {
		_, p.err = fmt.Fprintf(p.w, format+"\n", args...)
	}
}

func (p *printer) title(text string) { p.line("\n%s", p.o.Style.Bold(text)) }

// table prints a table indented by two spaces.
func (p *printer) table(t *table.Table) {
	var b strings.Builder
	_ = t.Write(&b, p.o.TableWidth-2, p.o.Style) // a Builder cannot fail
	for line := range strings.Lines(b.String()) {
		p.line("  %s", strings.TrimRight(line, "\n"))
	}
}

func (p *printer) headline(job api.JobDetail) {
	name := ""
	if job.Name != "" {
		name = " (" + format.Clean(job.Name) + ")"
	}
	took := ""
	if job.StartedAt != nil && job.FinishedAt != nil {
		took = " in " + human.Duration(job.FinishedAt.Sub(*job.StartedAt))
	}
	p.line("%s", format.Indent("", "Job "+job.ID+name+" "+p.o.Style.State(string(job.State))+took, p.o.Width))
	if job.Reason != "" {
		p.line("%s", format.Indent("", format.Clean(job.Reason), p.o.Width))
	}
}

func (p *printer) data(job api.JobDetail) {
	d, ok := results.DataOf(job.Stages)
	if !ok || d.Rows == 0 {
		return
	}
	rows := human.Count(d.Rows) + " rows"
	if n := d.Train + d.Validation + d.Test; n > d.Rows {
		rows += ", divided into " + human.Count(n) + " samples"
	}
	text := fmt.Sprintf("%s: %s for training, %s for validation, %s for testing",
		rows, human.Count(d.Train), human.Count(d.Validation), human.Count(d.Test))
	if s := counts(d.Dropped); s != "" {
		text += "; dropped: " + s
	}
	if s := counts(d.Redacted); s != "" {
		text += "; redacted: " + s
	}
	p.line("%s", format.Indent("Data: ", text, p.o.Width))
}

// training prints how the training run went. For a custom stage it prints all numbers.
func (p *printer) training(job api.JobDetail) {
	t, ok := results.TrainingOf(job.Stages)
	if !ok || len(t) == 0 {
		return
	}
	var parts []string
	if _, ours := t["trainable_parameters"]; ours {
		epochs := human.Number(t["epochs"]) + " epochs"
		if t["epochs"] == 1 {
			epochs = "1 epoch"
		}
		parts = append(parts, human.Plural(int(t["steps"]), "step")+" in "+epochs)
		loss, first, last := "validation loss", t["first_eval_loss"], t["best_eval_loss"]
		if first == 0 {
			loss, first, last = "loss", t["first_loss"], t["final_loss"]
		}
		parts = append(parts, fmt.Sprintf("%s %s before and %s after", loss, human.Measure(first), human.Measure(last)),
			"learning rate "+human.Number(t["learning_rate"]),
			fmt.Sprintf("%s of %s parameters trained", human.Short(int64(t["trainable_parameters"])), human.Short(int64(t["base_parameters"]))))
	} else {
		for _, name := range slices.Sorted(maps.Keys(t)) {
			parts = append(parts, strings.ReplaceAll(format.Clean(name), "_", " ")+" "+human.Number(t[name]))
		}
	}
	p.line("%s", format.Indent("Training: ", strings.Join(parts, ", "), p.o.Width))
}

// counts formats {"duplicate": 12, "missing": 3} as "12 duplicate, 3 missing".
func counts(of map[string]int64) string {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(of)) {
		if of[name] > 0 {
			parts = append(parts, human.Count(of[name])+" "+strings.ReplaceAll(format.Clean(name), "_", " "))
		}
	}
	return strings.Join(parts, ", ")
}

func (p *printer) answers(job api.JobDetail) {
	e, ok := results.EvaluationOf(job.Stages)
	if !ok || len(e.Answers) == 0 {
		return
	}
	p.title("Sample answers before and after training")
	for i, a := range e.Answers {
		if i > 0 {
			p.line("")
		}
		p.answer("input", a.Input, "")
		p.answer("expected", a.Target, "")
		p.answer("base", withLabel(a.Base, a.BaseLabel), p.mark(a.Base, a.Target))
		p.answer("tuned", withLabel(a.Tuned, a.TunedLabel), p.mark(a.Tuned, a.Target))
	}
}

// withLabel adds the label that was counted, if the answer is another text.
func withLabel(answer, label string) string {
	if label == "" || same(answer, label) {
		return answer
	}
	return cmp.Or(strings.TrimSpace(answer), "(empty)") + " (most likely label: " + label + ")"
}

func same(a, b string) bool { return strings.EqualFold(strings.TrimSpace(a), strings.TrimSpace(b)) }

func (p *printer) mark(got, want string) string {
	if same(got, want) {
		return p.o.Style.Good("  ✓")
	}
	return ""
}

// answer prints one text of a sample, at most three lines long.
func (p *printer) answer(label, text, mark string) {
	const most = 3
	text = strings.TrimSpace(format.Clean(text))
	if text == "" {
		text = p.o.Style.Faint("(empty)")
	}
	room := p.o.Width - 16
	lines := format.Wrap(text, room)
	if len(lines) > most {
		lines = lines[:most]
		lines[most-1] = format.Cut(lines[most-1], room-2) + " …"
	}
	for i, line := range lines {
		if i > 0 {
			label = ""
		}
		if i == len(lines)-1 {
			line += mark
		}
		p.line("  %s  %s", p.o.Style.Faint(format.Fit(label, 8)), line)
	}
}

func (p *printer) times(job api.JobDetail) {
	if len(job.Stages) == 0 {
		return
	}
	longest, width := time.Duration(1), 0
	for _, s := range job.Stages {
		longest, width = max(longest, took(s)), max(width, format.Width(s.Name))
	}
	p.title("Time")
	for _, s := range job.Stages {
		text := human.Duration(took(s))
		if s.StartedAt == nil || s.FinishedAt == nil {
			text = "-"
		}
		line := fmt.Sprintf("  %s  %s  %s", format.Fit(s.Name, width), format.FitRight(text, 7), strings.Repeat("█", int(20*took(s)/longest)))
		if s.State != api.StageSucceeded {
			line += "  " + p.o.Style.State(string(s.State))
		}
		if s.Attempt > 1 {
			line += fmt.Sprintf("  %d attempts", s.Attempt)
		}
		p.line("%s", strings.TrimRight(line, " "))
	}
}

func took(s api.Stage) time.Duration {
	if s.StartedAt == nil || s.FinishedAt == nil {
		return 0
	}
	return max(s.FinishedAt.Sub(*s.StartedAt), 0)
}
