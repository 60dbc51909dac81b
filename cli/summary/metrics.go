package summary

import (
	"maps"
	"slices"
	"strings"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/cli/table"
	"github.com/tunemesh/tunemesh/internal/human"
	"github.com/tunemesh/tunemesh/internal/results"
)

// verdict prints the evaluation's conclusion.
func (p *printer) verdict(job api.JobDetail) {
	v := Verdict(job)
	if v.Text == "" {
		return
	}
	style := p.o.Style.Warn
	switch v.Outcome {
	case contract.OutcomeBetter:
		style = p.o.Style.Good
	case contract.OutcomeWorse, contract.OutcomeCollapsed:
		style = p.o.Style.Bad
	}
	for line := range strings.Lines(format.Indent("Result: ", format.Clean(v.Text), p.o.Width)) {
		p.line("%s", style(strings.TrimRight(line, "\n")))
	}
}

func (p *printer) metrics(job api.JobDetail) {
	e, ok := results.EvaluationOf(job.Stages)
	if !ok {
		return
	}
	rows, title := e.Table(), "Results on "+human.Plural(e.TestSamples, e.Sample())
	if len(e.Comparisons) == 0 {
		rows = plain(e)
	} else {
		title += ", with the 95 % intervals of the differences"
	}
	if len(rows) < 2 {
		return
	}
	p.title(title)
	var t table.Table
	for i, name := range rows[0] {
		c := table.Column{Title: strings.ToUpper(name), Right: i > 0}
		if i == 0 {
			c.Shrink = 8
		}
		t.Columns = append(t.Columns, c)
	}
	for _, row := range rows[1:] {
		t.Row(row...)
	}
	p.table(&t)
	notes := e.Notes
	if e.Baseline != "" {
		notes = append([]string{"Baseline: " + e.Baseline + "."}, notes...)
	}
	for _, note := range notes {
		p.line("%s", format.Indent("  ", format.Clean(note), p.o.Width))
	}
}

// plain returns the table for a custom evaluation that compares nothing.
func plain(e results.Evaluation) [][]string {
	rows := [][]string{{"metric", "base", "tuned"}}
	for _, key := range slices.Sorted(maps.Keys(e.Tuned)) {
		if base, ok := e.Base[key]; ok {
			m := contract.MetricOf(key)
			rows = append(rows, []string{m.Title, m.Value(base), m.Value(e.Tuned[key])})
		}
	}
	return rows
}

// Verdict returns the conclusion of the job's evaluation. It is empty if there is none.
func Verdict(job api.JobDetail) contract.Verdict {
	e, ok := results.EvaluationOf(job.Stages)
	if !ok {
		return contract.Verdict{}
	}
	return e.Verdict
}
